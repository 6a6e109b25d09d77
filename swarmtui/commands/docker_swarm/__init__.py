"""Runs commands on a real Docker swarm (`--docker CONTEXT`).

dispatch                          refuses what cannot run, connects, and calls `Command.on_docker`
reader                            presents the swarm to the listing and waiting code of local clusters
status, inspection, logs, events  the reading commands that need a handler of their own
services, nodes, removal, deploy  the changes
confirmation, docker_cli          the question before a change; changes that the docker command makes
"""
