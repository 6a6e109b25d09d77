"""Runs commands on a real Docker swarm (`--docker CONTEXT`).

dispatch                          refuses what cannot run, connects, and calls `Command.on_docker`
reader                            presents the swarm to the listing and waiting code of local clusters
status, inspection, logs, events  the read-only commands that need a handler of their own
services, nodes, removal, deploy  the commands that change the swarm
deploy_plan, deploy_images        what a deploy checks first
deploy_checks                     the settings that Docker would silently ignore
deploy_secrets                    the secrets and configs that a deploy creates
deploy_ports                      the label that makes Docker apply new ports
deploy_preview, deploy_diff       the specs that a deploy would post, and how they differ from the swarm's
deploy_report                     that diff as text and JSON
deploy_wait, deploy_health        the wait after a deploy
moves                             the tasks that a change moves, and the volumes that stay behind
confirmation, waiting             the prompt before a change, and the wait after it
patching, docker_cli              write a change through the API, or through the docker command
"""
