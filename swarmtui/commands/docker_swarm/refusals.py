"""Refuses the commands that are not available with `--docker`, each with a way to do the job."""

from swarmtui.commands.docker_swarm.docker_advice import advised_command, find_answering_context
from swarmtui.commands.framework.command import Arguments, Command
from swarmtui.commands.framework.context import Context
from swarmtui.objects.secret_references import KINDS

DOCKER_CLI_COMMANDS = {
    "service create",
    "node rm",
    "swarm init",
    *(f"{kind} {verb}" for kind in KINDS for verb in ("create", "inspect", "rm")),
}
"""Commands that exist in the docker CLI under the same name."""
NODE_LOCAL_COMMANDS = {"attach", "cp", "top", "images"}
"""Commands that Docker offers only on the node that runs the task."""
ALTERNATIVES = {
    "up": "stack deploy STACK",
    "watch": "stack deploy STACK",
    "pull": "stack deploy STACK",
    "config": "stack config",
    "down": "stack rm STACK",
    "rm": "service rm SERVICE",
    "start": "service scale SERVICE=1",
    "stop": "service scale SERVICE=0",
    "service rebalance": "restart SERVICE",
    "explain": "service ps --no-trunc SERVICE",
    "port": "service ls",
    "ls": "stack ls",
    "raft state": "status",
}
"""The command to advise instead."""
OTHER_WAYS = {
    **{
        f"{kind} update": f"Docker cannot change a {kind}, so give the stack's file the new value, "
        "and roll it out under a new name with: swarmtui stack deploy STACK"
        for kind in KINDS
    },
    **dict.fromkeys(("build", "push"), "it works on the images of this machine, so leave out --docker"),
    **{
        verb: f"Docker has no API for faults; for a task, run docker {verb} on its node, "
        "which you can find with: swarmtui ps"
        for verb in ("kill", "pause", "unpause")
    },
    "swarm join": "run docker swarm join on the new machine; docker swarm join-token on a manager prints that command",
    "swarm leave": "run docker swarm leave on that machine, once you have emptied it with: "
    "swarmtui drain --detach=false NODE",
    "raft snapshot save": "to back it up, stop Docker on one of several managers, and copy its /var/lib/docker/swarm",
    "docker": "run docker itself, with --context",
}
LOCAL_WAY = "to use it on a local cluster, leave out --docker"
"""For the faults, `kv`, the lessons and all else for which Docker has no counterpart."""


async def describe_refusal(command: Command, context: Context, arguments: Arguments, name: str) -> str:
    """Return the error for a command without `on_docker`. `name` is the value of `--docker`."""
    words = command.words
    if arguments.if_declared("force_new_cluster"):  # it needs the right manager, and that manager's address
        return f"{words} is not available with --docker; for the command that recovers a quorum, see: swarmtui status"
    if words in DOCKER_CLI_COMMANDS:
        swarm = context.connected_swarm
        context_name = swarm.context if swarm else await find_answering_context(name)
        advice = advised_command(context_name, (*command.name, *arguments.words))
        return f"{words} is not available with --docker; use: {advice}"
    if words in NODE_LOCAL_COMMANDS:
        way = f"run docker {words} on the task's node, which you can find with: swarmtui ps"
    elif words in ALTERNATIVES:
        way = f"use: swarmtui {ALTERNATIVES[words]}"
    else:
        way = OTHER_WAYS.get(words, LOCAL_WAY)
    return f"{words} is not available on a Docker swarm; {way}"
