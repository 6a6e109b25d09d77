"""Asks for confirmation before a command loses the quorum or stops a service's last task.

Nobody is asked where no person can answer, or where a script gives the order: its author has decided. So it takes a terminal
on both ends, and a process that leads the terminal's foreground group, as the shell makes it for what is typed.
"""

from __future__ import annotations

import os
import sys

import attrs
import trio

from swarmtui.commands.framework.command import YES, Arguments, Command, Context
from swarmtui.commands.framework.effects import Effect
from swarmtui.commands.framework.errors import CommandFailed, exit_code_of
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.target_effects import effect_of
from swarmtui.commands.query.views import fetch_view
from swarmtui.wire.host_calls import HostReport

LOOK_LIMIT_S = 3.0  # for what the order would do to be known; nodes can be switched whatever answers


async def obey(context: Context, command: Command, arguments: Arguments) -> None:
    """Runs the command, once the person who typed it agrees. Raises CommandFailed if not."""
    if command.effect is not None and not arguments.flag(YES.name) and context.confirm is not None and is_typed():
        await _agree(context, command, arguments)
    await command.run(context, arguments)


def is_typed() -> bool:
    """A person typed this order into a shell: no script runs it."""
    try:
        return os.getpgrp() == os.getpid() == os.tcgetpgrp(sys.stdin.fileno())
    except (OSError, ValueError):  # no terminal, or closed
        return False


async def _agree(context: Context, command: Command, arguments: Arguments) -> None:
    """Whoever thinks it over may answer another question than the one that it is by then, and is asked again."""
    assert context.confirm is not None
    answered = ""
    while True:
        effect = await _effect_now(context, command, arguments)
        if not effect.needs_confirmation or effect.text == answered:
            return
        context.out.show(Note(effect.text))
        if not context.confirm("Continue?"):
            raise CommandFailed("nothing was changed")
        answered = effect.text


async def _effect_now(context: Context, command: Command, arguments: Arguments) -> Effect:
    """Nothing where nobody can tell: the order itself says what is wrong."""
    with trio.move_on_after(LOOK_LIMIT_S):
        try:
            view = await fetch_view(context, "node", "service", "task")
            view = attrs.evolve(view, cuts=cuts_of(await context.cluster.host.report(), context.wall()))
        except Exception as error:
            if exit_code_of(error) is None:
                raise
            return Effect()
        return effect_of(command, view, arguments)
    return Effect()


def cuts_of(report: HostReport, now: float) -> frozenset[frozenset[str]]:
    """The pairs of nodes (names) between which no answer is possible: one direction that is cut is enough."""
    names = {node.node_id: node.name for node in report.nodes}
    return frozenset(
        frozenset((names[id], names[fault.peer_id]))
        for id, faults in report.links.items()
        for fault in faults
        if (fault.cut_in or fault.cut_out) and (fault.until is None or fault.until > now)
    )
