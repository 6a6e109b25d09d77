"""`run` on a Docker swarm. Docker has no one-off task, so the command gets a service of its own, which is then removed.

command         the steps
standard_input  notices input, which the command could not get
options         reads the options, and refuses those that cannot apply
place           chooses the node
spec            derives the service's spec from the deployed one, whose `templates` it fills in
service         creates, follows and removes that service
ending          what an ended task says about the command
output          copies the command's output

The command never runs twice: it gets a container once, and Docker never replaces its task.
"""
