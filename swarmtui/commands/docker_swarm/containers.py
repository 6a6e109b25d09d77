"""Finds a task's container for `exec`. Only the engine that runs a container can enter it."""

import shlex

from swarmtui.commands.cluster.query.running_task import enterable_tasks
from swarmtui.commands.cluster.query.targets import NodeTarget, TargetKind, TaskTarget, has_process, node_names, resolve
from swarmtui.commands.docker_swarm.docker_cli import docker_command_line
from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import NoSwarmLeader


async def locate_container(swarm: DockerSwarm, word: str) -> tuple[str, str]:
    """Return the Docker context and the container ID of a task, or of a service's first task that can be reached."""
    if not swarm.cluster_id:  # it had no leader a moment ago, and Docker may take 20 s to say so again
        raise _no_leader_error(swarm, word)
    try:
        view = await read_view(swarm, tasks=True)
    except NoSwarmLeader:
        raise _no_leader_error(swarm, word) from None
    target = resolve(word, view, (TargetKind.TASK, TargetKind.SERVICE))
    assert not isinstance(target, NodeTarget)
    tasks = [task for task in enterable_tasks(view, target) if has_process(task) and task.status.container_id]
    if not tasks:
        service_name = target.task.service_name if isinstance(target, TaskTarget) else target.service.name
        raise CommandFailed(
            f"{word} is not running; see: swarmtui ps; "
            f"to run a command in a new container, use: swarmtui run {service_name} COMMAND"
        )
    contexts = await swarm.find_contexts({task.node_id for task in tasks})
    for task in tasks:
        if task.node_id in contexts:
            return contexts[task.node_id], task.status.container_id
    node = node_names(view).get(tasks[0].node_id, tasks[0].node_id)
    advice = swarm.advise_contexts([node])
    raise CommandFailed(f"{word} runs on {node}, which no named context reaches; {advice}")


def _no_leader_error(swarm: DockerSwarm, word: str) -> NoSwarmLeader:
    """Return an error with the docker commands that need no leader, because each engine knows its own containers."""
    # A container's name has the service, then the slot or the node's ID, and then the task's ID.
    service_or_id = word.partition(".")[0]
    listing = shlex.join(["ps", "--filter", f"name={service_or_id}"])
    contexts = [name for name in dict.fromkeys(swarm.name.split(",")) if name not in swarm.silent_contexts]
    entered_context = contexts[0] if len(contexts) == 1 else "CONTEXT"
    lines = [
        f"the swarm at {swarm.context} has no leader, so it cannot say where {word} runs",
        "containers keep running; find this one on its node:",
        *(f"  {docker_command_line(name, listing)}" for name in contexts),
        "and enter it with:",
        f"  {docker_command_line(entered_context, 'exec -it CONTAINER sh')}",
    ]
    return NoSwarmLeader("\n".join(lines))
