"""The launcher: a small process on each node that is the parent of all its tasks and kills them when the node dies."""
