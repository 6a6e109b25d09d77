"""Warns about the tasks that a drain stops without replacing them."""

from collections import Counter

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import RestartCondition, TaskState
from swarmtui.util.errors import ErrorWithAdvice


async def drain_warnings(context: Context, node_id: str) -> list[ErrorWithAdvice]:
    """Warn about each service whose tasks on this node would not be replaced (restart condition `none`)."""
    tables = await fetch(context, "service", "task", node_id=node_id)
    replicated_ids = {service.id for service in tables.services if isinstance(service.mode, ReplicatedMode)}
    on_node = (task for task in tables.tasks if task.node_id == node_id and task.service_id in replicated_ids)
    live_tasks = (task for task in on_node if task.desired_state is TaskState.RUNNING)
    lost_counts = Counter(
        task.service_name for task in live_tasks if task.spec.restart_policy.condition is RestartCondition.NONE
    )
    one_offs = {service.name for service in tables.services if is_one_off(service)}
    return [_describe_loss(name, count, name in one_offs) for name, count in sorted(lost_counts.items())]


def _describe_loss(name: str, count: int, is_one_off_command: bool) -> ErrorWithAdvice:
    if is_one_off_command:
        return ErrorWithAdvice(
            f"this stops the one-off command {name}", advice="check what it has done before you run it again"
        )
    return ErrorWithAdvice(
        f"{name} loses {counted(count, 'task')} because it is set not to restart",
        advice=f"start it again with: swarmtui restart {name}",
    )
