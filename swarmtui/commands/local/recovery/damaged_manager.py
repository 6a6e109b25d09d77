"""The steps of `swarm init --force-new-cluster` for a cluster whose only manager has a damaged log.

The cluster is left stopped. Its services may be outdated, and must not run before `up` has applied the project.
"""

from collections.abc import Callable
from pathlib import Path

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.run.dependencies import StderrOutput
from swarmtui.commands.local.up.take_back import take_back_volumes
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.datadir.cluster_records import describe_cluster
from swarmtui.datadir.markers.recreate import forget_volumes_tokens
from swarmtui.host.provision.recovery import Epoch, RecoveryRefused
from swarmtui.host.provision.salvage import preview_salvage, salvage_manager
from swarmtui.host.provision.survey import ManagerSurvey
from swarmtui.storage.salvage import ReadableLog
from swarmtui.util.threads import run_in_thread

CONTENTS = "keys, secrets, configs, services and nodes, and which jobs have finished"


def describe_salvage(survey: ManagerSurvey, log: ReadableLog) -> list[str]:
    """Return the lines that say what the recovery keeps and loses."""
    lines = [f"{survey.name} is the only manager, and cannot start: {survey.text}", "  kept: all volumes"]
    if log.last_index:
        extent = f", of at least {log.highest_index}" if log.highest_index > log.last_index else ""
        lines.append(f"  kept: its log up to index {log.last_index}{extent}")
        lines.append(f"  may be lost: later changes to {CONTENTS}")
    else:
        lines.append(f"  lost: its whole log, with {CONTENTS}")
    return [*lines, "  then: the cluster stays stopped, and the next up applies the project again"]


async def recover_damaged_manager(
    context: Context, directory: Path, survey: ManagerSurvey, confirm: Callable[[], None]
) -> Epoch:
    """Show what is kept, call `confirm`, stop the cluster and replace the log. Raises CommandFailed."""
    try:
        for line in describe_salvage(survey, await run_in_thread(preview_salvage, directory)):
            context.out.show(Note(line))
        confirm()
        if await context.machine.wake_host(directory):
            name = context.machine.manifest(directory).name
            await shut_down(context, directory, name, out=StderrOutput(context.out))
        await _keep_anonymous_volumes(context, directory)
        epoch, copy = await run_in_thread(salvage_manager, directory)
    except RecoveryRefused as error:
        raise CommandFailed(str(error)) from None
    if copy is not None:
        context.out.show(Note(f"the damaged files are now in {copy}"))
    return epoch


async def _keep_anonymous_volumes(context: Context, directory: Path) -> None:
    """Record the volumes of each slot. They are named after their service's ID, which may be lost with the log."""
    record = describe_cluster(directory, context.machine.manifest(directory))
    record = await take_back_volumes(context, record, has_containers=True)
    try:
        record.restore_markers(directory)
        forget_volumes_tokens(directory)
    except OSError as error:
        raise CommandFailed(f"cannot write to {directory}: {error.strerror}") from None
