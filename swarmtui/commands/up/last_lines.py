"""Shows the last output of the services that have failed `up`, from both streams: many programs say why on stdout.

A service with secrets is left out, because its output may have them, and that of `up` often goes to a log of CI.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress

import trio

from swarmtui.client.health import OUTPUT_TIMEOUT_S, last_output
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note
from swarmtui.commands.up.create import Deployment
from swarmtui.health.quoted_tasks import applied_task_ids, has_failed
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError

# No program has caused these, so its output would only mislead.
_OUTSIDE_KINDS = (TroubleKind.UNREACHABLE, TroubleKind.WAITING, TroubleKind.STUCK, TroubleKind.TASK_PAUSED)
_UPDATE_KINDS = (TroubleKind.ROLLED_BACK, TroubleKind.PAUSED)


async def show_output_of_failed(context: Context, deployment: Deployment, troubles: Sequence[Trouble]) -> None:
    """Show the output of the services with these troubles."""
    names = {trouble.service for trouble in troubles if trouble.kind not in _OUTSIDE_KINDS}
    silent = {trouble.service for trouble in troubles if trouble.kind is TroubleKind.NOT_ANSWERING}
    failed_updates = {trouble.service for trouble in troubles if trouble.kind in _UPDATE_KINDS}

    def is_cause(task: Task) -> bool:
        if task.service_name in silent:  # it runs, so a task that failed earlier is not the cause
            return task.status.state is TaskState.RUNNING
        return True

    await _show_output(context, deployment, names, is_cause, failed_updates)


async def show_output_of_unready(context: Context, deployment: Deployment) -> None:
    """After a timeout, show the output of the tasks that have not passed their health check."""

    def is_unready(task: Task) -> bool:
        is_wanted = task.desired_state is TaskState.RUNNING and not task.status.state.is_terminal
        return is_wanted and (task.status.state is TaskState.STARTING or has_failed(task))

    await _show_output(context, deployment, deployment.project.services, is_unready)


async def _show_output(
    context: Context,
    deployment: Deployment,
    names: Collection[str],
    where: Callable[[Task], bool],
    failed_updates: Collection[str] = (),
) -> None:
    names = [name for name in names if not _is_shown_elsewhere(deployment, name)]
    if not names:
        return
    lines = []
    # Shielded, because the time limit of `up` must not replace a failure that is already known.
    with trio.move_on_after(2 * OUTPUT_TIMEOUT_S, shield=True), suppress(ExpectedError):
        records = (await context.cluster.records("service", "task", "node")).records
        applied_ids = applied_task_ids(records, failed_updates)
        tasks = [record for record in records if isinstance(record, Task)]
        with_secrets = {task.service_name for task in tasks if task.spec.container_spec.secrets}
        shown = [name for name in names if name not in with_secrets and not _declares_secrets(deployment, name)]
        lines = await last_output(
            context.cluster.tasks, shown, where=lambda task: task.id in applied_ids and where(task)
        )
    for line in lines:
        context.out.show(Note(line, is_task_output=True))


def _is_shown_elsewhere(deployment: Deployment, name: str) -> bool:
    """The error of `swarmtui.start` has the output, and a foreground `up` follows that of the attached services."""
    options = deployment.options
    is_followed = options.in_foreground and (not options.attach or name in options.attach)
    return is_followed or deployment.manifest.is_temporary


def _declares_secrets(deployment: Deployment, name: str) -> bool:
    """Ask the file, because a secret that is a directory becomes a mount in the task's spec."""
    file = deployment.project.file
    return file is not None and bool(file.tables.get("services", {}).get(name, {}).get("secrets"))
