"""Adds label options to a change of a service or node, and writes the change to a Docker swarm."""

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.docker_swarm.changes import SwarmChange, apply_change


def with_labels(change: SwarmChange, arguments: Arguments) -> SwarmChange:
    """Add --label-add and --label-rm to the change. Raises CommandFailed if a label to remove does not exist."""
    removed: tuple[str, ...] = arguments.if_declared("label_rm") or ()
    added: tuple[tuple[str, str], ...] = arguments.if_declared("label_add") or ()
    for key in removed:
        if change.old_value(("Labels", key)) is None:
            raise CommandFailed(f"{change.name} has no label {key!r} to remove")
    labels = dict.fromkeys(removed) | dict(added)  # the value None removes a label
    return change.with_values({("Labels", key): value for key, value in labels.items()})


async def write_change(context: Context, change: SwarmChange) -> None:
    for warning in await apply_change(context.swarm, change):
        context.out.show(Note(warning))
