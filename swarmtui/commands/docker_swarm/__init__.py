"""Runs commands on a real Docker swarm (`--docker CONTEXT`).

dispatch                          refuses what cannot run, connects, and calls `Command.on_docker`
reader                            presents the swarm to the listing and waiting code of local clusters
status, inspection, logs, events  the reading commands that need a handler of their own
services, nodes, removal, deploy  the changes
deploy_plan, deploy_images        what a deploy checks first
deploy_checks                     the settings that Docker would silently ignore
deploy_secrets                    the secrets and configs that it creates
deploy_preview, deploy_diff       the specs that it would post, and how they differ from the swarm's
deploy_report                     that diff as text and JSON
deploy_wait, deploy_health        the wait after a deploy
confirmation, waiting             the question before a change, and the wait after it
patching, docker_cli              writing a change ourselves, or through the docker command
"""
