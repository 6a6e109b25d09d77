"""Keeps a service on the node that has its local volume.

Docker places a task without regard to its volumes, and creates an empty one on a node that lacks it. So that node gets
a label, and each service that mounts the volume gets a *pin*, which is the constraint that asks for the label
(`objects.volume_pins`). Every command that could move a service pins it first.

mounts      which mounts hold data that only one node has
homes       which nodes have each volume; `new_volumes` chooses one for a volume without data
pins        the labels and pins of a change, and what is wrong with the result
node_moves  the same for a change of nodes
losses      the data that a pin cannot protect
options     the settings of a volume that Docker would ignore
survey      reads what those rules need
writing     writes the labels and the pins

The commands apply them in `service_pins`, `node_pins`, `removal` and `deploy.volumes`, beside this package.
"""
