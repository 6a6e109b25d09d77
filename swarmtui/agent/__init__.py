"""The agent: runs on every node, receives assignments from the leader and executes them as processes or containers.

Each node has a *launcher*, a small single-threaded child process that is the parent of all its tasks. No task outlives its node:

- When a task exits or is stopped, the launcher kills its remaining processes. It finds them by ancestry, by session and by
  `SWARMTUI_TASK=<cluster id>/<node id>/<task id>` in their environment (`launcher.trees`).
- When the node dies, the launcher reads end-of-file and kills all its descendants. It is a child subreaper, so this includes
  processes that called setsid or forked twice.
- When the launcher dies, the kernel kills its direct children. (PR_SET_PDEATHSIG fires when the forking *thread* exits, so trio's
  worker threads must not fork tasks.) The node, also a subreaper, kills the rest and starts a new launcher (`launcher.client`).
- When both die at once, the host, `up`, `down` or the node's next start kills what remains (`task.sweep`).

    agent, order_fence       apply assignments and reject stale ones
    leader_session, reports  the session with the leader, and status reports
    task_runner, health      one task's states and health
    port_drain               lets a task finish its requests before it is stopped
    task_secrets             fetches secrets and configs
    task_executor            chooses between `processes/` and `containers/`
    task/                    what both share: directory, environment, ports, output and claims on volumes
    launcher/                the launcher and the node's client for it

Tasks keep running without a leader or a quorum. This package never decides what should run where.
"""
