"""`up`, from a project's files to a healthy cluster. Start with `plan`, which says what it does and when it refuses.

facts, engine_facts    gather what the plan depends on, and change nothing
file_options           applies --scale and --timing to the file, and checks the services that options name
checkouts              decides which checkout of a project gets Docker Compose's volumes
compose_data           checks that the services can get the anonymous volumes of Compose's containers
bring_up               gathers, decides, and carries the plan out: detached, in the foreground or behind the console
create, apply          the steps before the host starts, and the call of `local.apply` once there is a leader
own_ports              tells the host the project's ports, at which other checkouts are to refuse its tasks
edits                  scans for edited files, and finds the services that --wait has not restarted for them
verdict, status_wait   the end of `up --wait`, and `status --wait`; both wait through `client.verdict`
result                 the problems and the last line that `up` prints
last_lines             the last output of the services that have failed
upgrade                restarts a cluster that runs an older version
take_back, taken_names,
demo_port              the longer of those steps
foreground, hints      `up --foreground`, and an inactive virtual environment
followed_host          tells `up --foreground` that its cluster has stopped
differences            reports the settings and nodes in the file that `up` does not apply

The steps of an `up`:

1. On Linux, `cli/start.py` first starts the host's interpreter (`commands/machine/early_host.py`), because most of a
   start goes to imports. `commands/verbs/up.py` then calls `commands/local/up/bring_up.py`, which drives the remaining
   steps.
2. `commands/workspace/selection/` finds the project, and `commands/workspace/loading/project.py` reads its files into
   service specs, with `project/`.
3. `commands/local/up/facts.py` looks at the directory, the host and the container engine. `commands/local/up/plan.py`
   turns these facts into steps, or into a refusal that changes nothing. If `commands/local/images/provide.py` has to
   build or pull, the plan is made again afterwards.
4. `commands/local/up/create.py` creates `.swarmtui/` if there is none (`host/provision/create.py`), and writes the
   markers of `datadir/markers/left_out.py` if the cluster is stopped.
5. `commands/machine/start_host.py` sends the directory to the host, which locks it and forks the nodes
   (`host/forking/fork_server.py`). On macOS the host starts only now (`host/forking/early_nodes.py`). A running host is
   kept, or restarted if it is of an older release.
6. The agents do not register while the marker `hold-services` exists: they would report their lost tasks, and the
   leader would replace those at once. Once there is a leader, the host (`host/startup.py`) stops the services that were
   left out. It holds the others, withdraws the tasks that have yet to start, and deletes `hold-services`. The agents
   now register, and report the tasks that they have lost.
7. If the last `down` has set the cluster's `shutting_down` flag in the store, the host clears it.
   `commands/cluster/waiting/startup.py` waits for this and the previous step.
8. `commands/local/apply/plan.py` reads one snapshot of the store, and decides what happens to each service, or refuses.
   If the cluster was already running, `up` writes the markers only now, so that a refusal changes nothing.
9. `commands/local/up/own_ports.py` declares the ports to the host. `commands/local/apply/carry_out.py` then writes the
   planned changes to the store. It releases the held services (`objects/run_state.py`), and their tasks start.
10. `commands/cluster/waiting/cluster.py` waits until the tasks have started or part of the project has failed, and
    `commands/cluster/waiting/up_progress.py` shows the progress. With --wait, `commands/local/up/verdict.py` follows.
"""
