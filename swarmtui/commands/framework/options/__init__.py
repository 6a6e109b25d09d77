"""Defines groups of command options and applies them.

service                        the options of `service create` and `service update`
health, mode, secrets, update  parts of those options
scale, node                    the options that scale a service or change a node
project, compose               the options that select a project, and others that Compose's commands share
up                             the options of `up` as one typed object
one_off                        the options of `run` and `exec`
risk                           the option that overrules a refusal on a Docker swarm
share                          the options that share the screen with browsers
"""
