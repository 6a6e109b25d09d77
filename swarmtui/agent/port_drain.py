"""Gives a task time to finish its requests before it is stopped.

The host process forwards the connections to published ports, so only it knows which are open. It responds at once if
the task has none. If the host is unreachable, the task is stopped without waiting.
"""

from swarmtui.agent.host_link import HostLink
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.records import Task
from swarmtui.wire.host_calls import CONNECTION_DRAIN_S, DrainTask
from swarmtui.wire.node_calls import Done


async def drain_ports(host: HostLink, task: Task) -> bool:
    """Have the host stop routing to the task, and wait up to CONNECTION_DRAIN_S for its connections to close.

    Return whether the task should next be removed from its service's DNS names (`containers.discovery`). That
    reconnects the container, which closes any connections that the host still forwards to it. So the answer is False
    if some may remain. It is also False if the whole cluster is stopping, or if the task has neither forwarded ports
    nor names that follow its health.
    """
    is_forwarded = not all(map(is_bound_directly, task.ports))
    if not is_forwarded and (not task.spec.is_container or is_compose_container(task.spec)):
        return False
    answer = await host.ask(DrainTask(task.id), CONNECTION_DRAIN_S)
    if answer is None:
        return not is_forwarded
    return isinstance(answer, Done) and not answer.refused
