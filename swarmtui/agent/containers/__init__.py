"""Runs tasks as containers.

executor, images     prepare a task, and pull its images
request, options     build and send the engine's `containers/create` request
lifecycle            starts, watches, stops and removes the container
state, streams       read its state, and carry its output and signals
outages              waits for an unreachable engine
synced_files         copies the files that `watch` has synced into the container
networks, volumes    create and attach networks and volumes, serialized by `cluster_lock`
compose_volumes      takes over the anonymous volumes of Compose's containers
data_uses            finds other containers that write to the same volumes and directories
shared_directories   tells which of those directories hold source code or no data
hidden_state         hides `.swarmtui/` from the container
reuse, naming        pass a stopped container, and its name, on to the slot's next task
reuse_labels         let a restarted node recognize such a container
probe, output_check  run health checks
hooks                runs lifecycle commands
pre_start            runs a service's steps once for all replicas, each in a `step_container`
discovery            lets a service's names lead only to its healthy tasks
cleanup              has containers ended when their node dies
"""
