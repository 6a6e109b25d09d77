"""The agent: runs on every node, receives assignments from the leader and executes them as processes or containers.

An assignment arrives in `leader_session` and is applied in `agent`, which creates a `task_runner` for each new task.
The runner prepares the task with an executor, then starts it. A process is forked by the node's *launcher*, a small
single-threaded child process that is the parent of all tasks. Each state change goes back through `reports`.

    agent, assignment_fence  apply assignments and reject stale ones
    leader_session, session  the session with the leader, and the interface of its transport
    reports                  task statuses that the leader has not acknowledged yet
    task_runner              one task's states, which `status_reporter` reports
    health_watcher, health   run a task's health checks, and judge their results
    volume_wait              lets a task wait until its predecessor has left its volumes
    start_check              lets a process wait while another program holds the port of a dependency
    port_drain               lets a task finish its requests before it is stopped
    host_link                the connection to the host, for those two
    task_secrets             fetches secrets and configs
    task_executor            chooses between the executors in `processes/` and `containers/`
    task/                    what both executors share: directory, environment, ports, output and volume claims
    launcher/                the launcher and the node's client for it

Tasks keep running without a leader or a quorum, but no task outlives its node:
- When a task exits or is stopped, the launcher kills its remaining processes (`launcher.trees`).
- When the node dies, the launcher reads end-of-file and kills all its descendants. It is a child subreaper, so this
  includes processes that called setsid or forked twice.
- When the launcher dies, the kernel kills its direct children. (PR_SET_PDEATHSIG fires when the forking *thread* exits,
  so trio's worker threads must not fork tasks.) The node, also a subreaper, kills the rest and starts a new launcher
  (`launcher.client`).
- When both die at once, the host, `up`, `down` or the node's next start kills what remains (`task.sweep`).

This package never decides which task runs on which node.
"""
