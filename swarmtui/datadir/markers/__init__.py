"""The files in `.swarmtui/` that carry a decision from one process to another, outside Raft.

They hold what is true only on this machine, or what must be known while there is no leader. Their names and contents
are part of the data format. `marker` reads and writes them, and `sealed_marker` encrypts those that may quote a
password. `down --volumes` deletes all of them, with the directory.
The last column says when a file is deleted or replaced before that.

module           file                  written by             read by                 deleted or replaced
---------------  --------------------  ---------------------  ----------------------  -----------------------------
given            given.json            up, run, stack deploy  commands, host, agents  at each of these
failed_tasks     failed-tasks.json     up and status --wait   up                      at the next verdict
seen_files       seen-files.json       up                     up                      at the next up
watch_states     watching/PID.json     watch                  the verdict             when that watch ends
left_out         left-out, in-project  up                     the starting host, up   at the next up
                 hold-services         up                     the host, agents        once services are held
for_run          for-run               run                    run                     at the next up
exited           exited                a foreground up        host, agents, ps, logs  at down, or the next start
kept_containers  keep-containers       up, run                host, agents            at down
filled_volumes   filled-volumes/KEY    agents                 agents                  at its next container
moved_ports      moved-ports.json      up, run                host, agents, commands  never
own_ports        own-ports.json        the host               all hosts, up, run      at each change
manual_counts    manual-counts.json    the host               up, run                 at each change
value_files      value-files/SERVICE   up, deploy, a restart  a restart, deploy       never
synced_files     synced/SERVICE.json   watch                  agents, watch           when the cluster stops
step_runs        pre-start/SERVICE/    agents                 agents                  when the cluster stops
forced_kills     killed/SERVICE        agents                 stop, restart, down     at its next forced kill
recreate         recreate/SERVICE      agents, --force        agents                  at the next forced update
                 renewed-volumes/…     agents, after up -V    agents                  at the next up -V
kept_volumes     kept-volumes/VOLUME   up, run, agents        down --volumes          never
shared_volumes   shared-volumes/STACK  up, run, stack deploy  agents, run             at the next up
home             home.json             the host, up, down     every command           at a start elsewhere
volume_engines   volume-engines        agents                 down --volumes          never
image_engines    image-engines         the host, up           down -v and --rmi       never
adopted_volumes  adopted-volumes/KEY   up, agents, the host   agents, down --volumes  never
                 compose-volumes/NAME  agents                 down --volumes          never
"""
