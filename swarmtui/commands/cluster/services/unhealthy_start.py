"""What `start` does about tasks that run but are unhealthy. They may have been repaired since their last check."""

from collections.abc import Iterator, Sequence

from swarmtui.commands.cluster.query.targets import ServiceTarget, TaskTarget, current_tasks, resolve
from swarmtui.commands.cluster.query.views import fetch_view
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.health.obstacles import unmet_services
from swarmtui.objects.causes import why_unhealthy
from swarmtui.objects.dependencies import make_lookup
from swarmtui.objects.health import fails_health_check
from swarmtui.objects.records import Task
from swarmtui.util.errors import ExpectedError


async def recheck_before_start(context: Context, view: TargetView, words: Sequence[str]) -> TargetView:
    """Check the unhealthy tasks of these targets, and of the services that they wait for. Return a view with that."""
    if not any(map(fails_health_check, view.tasks)):
        return view
    tasks = {task.id: task for word in words for task in _tasks_needed_by(word, view, context.wall())}
    if not await context.cluster.recheck_unhealthy(tasks.values()):
        return view
    return await fetch_view(context, "node", "service", "task")


def _tasks_needed_by(word: str, view: TargetView, now: float) -> Iterator[Task]:
    try:
        target = resolve(word, view)
    except ExpectedError:  # it is reported when its turn comes
        return
    if isinstance(target, TaskTarget):
        yield target.task
    elif isinstance(target, ServiceTarget):
        lookup = make_lookup(view.services, view.tasks, view.nodes, now)
        for service in (target.service, *unmet_services(target.service, lookup)):
            yield from current_tasks(view, service)


def fail_if_unhealthy(target: TaskTarget) -> None:
    task = target.task
    if fails_health_check(task):
        problem = f"{target.name} is unhealthy: {why_unhealthy(task.status)}"
        raise CommandFailed(problem, advice=f"see: swarmtui logs {target.name}")
