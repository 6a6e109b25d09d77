"""Writes a project as a `cluster.toml` or as a Docker stack file.

cluster_toml, declared_volumes          the cluster.toml
stack_file, translation                 the stack file, and the state of making one
stack_service, stack_environment        one service of it
stack_schema, supported_keys, mounts    what Docker accepts
wider_access                            what must not be left out
docker_readings, docker_templates       how Docker reads a value
docker_merge, comparison, conversions   how Docker merges files, and where our result differs
earlier_readings                        what a service keeps from swarmtui 0.6
"""
