"""Serves the swarm part of the Docker Engine API for `swarmtui docker`, as an ordinary client of the cluster.

listener                      the socket; `swarmtui.docker_swarm.api_server` speaks HTTP on it
routes                        which handler answers a request, and the status of each error
reads                         reading, finding and filtering objects
system, swarm, nodes, services, tasks, logs, secrets, networks, events    the handlers
engine_routes                 passes requests for containers, images and volumes to the engine
network_json                  a network as clients see it
posted_volumes, volume_choice whose volume a posted mount means
fields                        the fields that swarmtui applies, with their types
service_json, posted_spec     a service as Docker's clients see it, and the spec that they post
spec_patch                    applies what a client changed to the stored spec
"""
