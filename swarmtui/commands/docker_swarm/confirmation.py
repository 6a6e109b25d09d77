"""Asks before every change to a Docker swarm, naming the context and the effect on the quorum.

If no question is asked, its warnings are printed instead.
"""

from collections.abc import Awaitable, Callable, Sequence

from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.framework.command import YES, Arguments, QuorumEffect
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import PredictedEffect, TargetView, describe_quorum
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.util.screen_text import one_line
lazy from swarmtui.docker_swarm.client import DockerSwarm


def needs_confirmation(context: Context, arguments: Arguments) -> bool:
    return context.confirm is not None and not arguments.get(YES)


def format_announcement(swarm: DockerSwarm, action: str, details: Sequence[str]) -> str:
    lines = (f"Docker swarm {swarm.context}: {action}", *details)
    return "\n  ".join(one_line(line) for line in lines if line)


async def confirm(
    context: Context,
    arguments: Arguments,
    action: str,
    details: Sequence[str] = (),
    *,
    warnings: Sequence[str] = (),
    effects: Callable[[TargetView], Sequence[str]] | None = None,
    quorum_effect: Callable[[TargetView], str] = lambda _: "",
) -> None:
    """Ask the user to confirm `action`, which `details` describe. Raises CommandFailed if the user declines.

    `effects` returns the warnings that depend on the swarm's current state, and `quorum_effect`, which needs `effects`,
    any change to the quorum. Both are called again after the answer, and if their lines have changed, the user is asked
    again. With --yes or without a terminal, their lines and `warnings` are printed.

    Call this once per command, before the first write: after a "yes", the console runs the whole command again.
    """
    interrupted = context.interrupted
    context.interrupted = "nothing was changed"

    async def make_question() -> str:
        view = await read_view(context.swarm, tasks=effects is not None)
        effect_lines = effects(view) if effects else ()
        quorum = quorum_effect(view) or f"quorum is not affected: {describe_quorum(view)}"
        return format_announcement(context.swarm, action, [*details, *warnings, *effect_lines, quorum])

    if needs_confirmation(context, arguments):
        await _ask_until_unchanged(context, make_question)
        if not context.stays_connected:  # the console has checked just now, when it ran the command again
            await context.swarm.check_for_split()
            context.swarm.require_one_side()
    else:
        lines = list(warnings)
        if effects is not None:
            view = await read_view(context.swarm, tasks=True)
            lines += [*effects(view), quorum_effect(view)]
        for line in filter(None, lines):
            context.out.show(Note(one_line(line)))
    context.interrupted = interrupted


async def _ask_until_unchanged(context: Context, make_question: Callable[[], Awaitable[str]]) -> None:
    assert context.confirm is not None
    confirmed_question = ""
    while True:
        question = await make_question()
        if question == confirmed_question:
            break
        if not context.confirm(f"{question}\nContinue?"):
            raise CommandFailed("nothing was changed")
        confirmed_question = question


def make_effects_callback(effect: QuorumEffect, arguments: Arguments) -> Callable[[TargetView], list[str]]:
    """Return an `effects` callback for a change that may stop a service but does not affect the managers."""

    def effects(view: TargetView) -> list[str]:
        return [describe_stopped_services(effect(view, arguments))]

    return effects


def describe_stopped_services(effect: PredictedEffect) -> str:
    """Name the services that the change stops.

    Task counts are omitted: they may change while the user decides, and `confirm` would then ask again.
    """
    return f"this stops every running task of {', '.join(effect.last_replicas)}" if effect.last_replicas else ""
