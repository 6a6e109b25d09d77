"""Runs commands on a real Docker swarm (`--docker CONTEXT`).

dispatch                          refuses what cannot run, connects, and calls `Command.on_docker`
reader                            presents the swarm to the listing and waiting code of local clusters
status, inspection, logs, events  the reading commands that need a handler of their own
services, nodes, removal, deploy  the changes
confirmation, waiting             the question before a change, and the wait after it
patching, docker_cli              writing a change ourselves, or through the docker command
"""
