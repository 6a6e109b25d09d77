"""Chooses the services and tasks whose last output a failed `up` shows."""

from collections.abc import Collection, Iterable, Sequence

from swarmtui.commands.cluster.waiting.last_lines import OUTSIDE_KINDS, declares_secrets, show_last_lines
from swarmtui.commands.framework.context import Context
from swarmtui.commands.local.up.create import Deployment
from swarmtui.health.quoted_tasks import has_failed
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState

_UPDATE_KINDS = (TroubleKind.ROLLED_BACK, TroubleKind.PAUSED)


async def show_output_of_failed(context: Context, deployment: Deployment, troubles: Sequence[Trouble]) -> list[str]:
    """Show the output of the services with these troubles, and return its lines."""
    names = {trouble.service for trouble in troubles if trouble.kind not in OUTSIDE_KINDS}
    silent = {trouble.service for trouble in troubles if trouble.kind is TroubleKind.NOT_ANSWERING}
    failed_updates = {trouble.service for trouble in troubles if trouble.kind in _UPDATE_KINDS}

    def is_cause(task: Task) -> bool:
        if task.service_name in silent:  # it runs, so a task that failed earlier is not the cause
            return task.status.state is TaskState.RUNNING
        return True

    return await show_last_lines(context, _quotable(deployment, names), is_cause, failed_updates)


async def show_output_of_unready(context: Context, deployment: Deployment, incomplete: Collection[str]) -> list[str]:
    """After a timeout, show the output of the tasks that have not passed their health check.

    Tasks that have ended count only for the `incomplete` services, which lack a running one.
    """

    def is_unready(task: Task) -> bool:
        if task.status.state.is_terminal:
            return task.service_name in incomplete and has_failed(task)
        is_wanted = task.desired_state is TaskState.RUNNING
        return is_wanted and (task.status.state is TaskState.STARTING or has_failed(task))

    return await show_last_lines(context, _quotable(deployment, deployment.project.services), is_unready)


def _quotable(deployment: Deployment, names: Iterable[str]) -> list[str]:
    file = deployment.project.file
    return [name for name in names if not _is_shown_elsewhere(deployment, name) and not declares_secrets(file, name)]


def _is_shown_elsewhere(deployment: Deployment, name: str) -> bool:
    """The error of `swarmtui.start` has the output, and a foreground `up` follows that of the attached services."""
    options = deployment.options
    is_followed = options.in_foreground and (not options.attach or name in options.attach)
    return is_followed or deployment.manifest.is_temporary
