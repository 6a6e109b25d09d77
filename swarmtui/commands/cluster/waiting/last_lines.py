"""Shows the last output of the services that have failed a wait, from both streams: many programs say why on stdout.

A service with secrets is left out, because its output may have them, and that of a wait often goes to a log of CI.
"""

import re
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

import trio

from swarmtui.client.health import OUTPUT_TIMEOUT_S, last_output
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.health.quoted_tasks import applied_task_ids
from swarmtui.health.troubles import TroubleKind
from swarmtui.objects.records import Task
from swarmtui.util.errors import ExpectedError

if TYPE_CHECKING:
    from swarmtui.project.cluster_file import ClusterFile

# No program has caused these, so its output would only mislead.
OUTSIDE_KINDS = (TroubleKind.UNREACHABLE, TroubleKind.WAITING, TroubleKind.STUCK, TroubleKind.TASK_PAUSED)


async def show_last_lines(
    context: Context, names: Collection[str], where: Callable[[Task], bool], failed_updates: Collection[str] = ()
) -> list[str]:
    """Quote the services' tasks for which `where` is true, and return the lines.

    The caller leaves out the services for which `declares_secrets` is true.
    """
    if not names:
        return []
    lines = []
    # Shielded, because the time limit of the wait must not replace a failure that is already known.
    with trio.move_on_after(2 * OUTPUT_TIMEOUT_S, shield=True), suppress(ExpectedError):
        records = (await context.cluster.records("service", "task", "node")).records
        applied_ids = applied_task_ids(records, failed_updates)
        tasks = [record for record in records if isinstance(record, Task)]
        with_secrets = {task.service_name for task in tasks if task.spec.container_spec.secrets}
        shown = [name for name in names if name not in with_secrets]
        lines = await last_output(
            context.cluster.tasks, shown, where=lambda task: task.id in applied_ids and where(task)
        )
    for line in lines:
        context.out.show(Note(line, is_task_output=True))
    return lines


def without_quoted_lines(error: str, quoted_lines: Iterable[str]) -> str:
    """A task's error ends with the last line of its output. Drop that if it has just been shown."""
    for line in quoted_lines:
        error = re.sub(rf": {re.escape(line.strip())}(?=; |$)", "", error, flags=re.MULTILINE)
    return error


def declares_secrets(file: ClusterFile | None, name: str) -> bool:
    """Ask the file, because a secret that is a directory becomes a read-only mount in the task's spec."""
    return file is not None and bool(file.tables.get("services", {}).get(name, {}).get("secrets"))
