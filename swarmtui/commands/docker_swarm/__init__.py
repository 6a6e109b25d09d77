"""Runs commands on a real Docker swarm (`--docker CONTEXT`).

dispatch                          refuses what cannot run, connects, and calls `Command.on_docker`
refusals, docker_advice           what to do, or which docker command to run, in place of a refused one
reader                            presents the swarm to the listing and waiting code of local clusters
status, inspection, logs, events  the read-only commands that need a handler of their own
values                            `secret ls` and `config ls`
services, nodes, removal          the commands that change the swarm
stats                             measures each task through its node's context
containers                        finds the container and the context for `exec`
run/                              `run`, with a service for the one command
deploy/                           `stack deploy`
moves                             the tasks that a change of nodes moves
volumes/                          the rules that keep a service on the node that has its local volume
service_pins, node_pins           apply them to a change of services, and of nodes
hazards                           the refusals that --accept-risk turns into warnings
paused_updates                    the failed updates that a change would resume
confirmation, waiting             the prompt before a change, and the wait after it
patching, docker_cli              write a change through the API, or through the docker command
"""
