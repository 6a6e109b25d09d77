"""A client for the container engine (Docker or Podman), and the engine objects that belong to a cluster.

address, registry_login             settings from the environment and Docker's config.json
api                                 the endpoints of the Engine API
transport, responses                sending its requests over HTTP, and reading its responses
oom_events                          the event that reports an out-of-memory kill
virtual_machine                     what differs for an engine in a VM
image_platform, image_pull          an image's platform, and the progress of a pull
pin_tags                            the tags that keep a cluster's pinned images
labels                              the labels and names of a cluster's containers, networks and volumes
networks, named_volumes             finding or creating a project's networks and volumes
one_writer, database_signs          whether a container may start on data that another one uses
edit_signs                          whether a mounted file was edited, or written by a program
anonymous_volumes                   where a container gets one
compose_mounts                      the data that Compose's containers have there
adopted_volumes                     keeping the anonymous volumes of 0.5.0
synced_archive                      the files that `watch` copies into a container
hosts_file, blocked_peers           the processes that a container can reach, and the peers that it cannot
leftovers, removal                  removing the containers of stopped nodes
"""
