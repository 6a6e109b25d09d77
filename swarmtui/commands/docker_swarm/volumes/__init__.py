"""Keeps a service on the node that has its local volume.

Docker places a task without regard to its volumes, and creates an empty one on a node that lacks it. So that node gets
a label, and each service that mounts the volume gets a *pin*, which is the constraint that asks for the label
(`objects.volume_pins`). Every command that could move a service pins it first. A label records only what a task, a
context, the constraints or the operator has shown. `health.swarm_volumes` reports a service that has left its label.

homes         which nodes have each volume (`objects.local_volumes`); `new_volumes` chooses one for a new volume
false_labels  the labels that a file's constraints overrule
pins          the labels and pins of a change, and what is wrong with the result
consequences  what those mean for a service
node_moves    the services that a change of nodes could move
losses        the data that a pin cannot protect; `images` reads the images for that
options       the settings of a volume that Docker would ignore
survey        reads what those rules need
writing       writes the labels and the pins

The commands apply them in `service_pins`, `node_pins`, `removal` and `deploy.volumes`, beside this package.
"""
