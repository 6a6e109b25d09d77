"""Asks before every change to a Docker swarm, naming the context and the effect on the quorum."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.framework.command import YES, Arguments, Context, QuorumEffect
from swarmtui.commands.framework.effects import PredictedEffect, TargetView, describe_quorum
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.util.screen_text import one_line


def describe_unchanged_quorum(view: TargetView) -> list[str]:
    return [f"quorum is not affected: {describe_quorum(view)}"]


def needs_confirmation(context: Context, arguments: Arguments) -> bool:
    return context.confirm is not None and not arguments.get(YES)


def format_announcement(context: Context, action: str, details: Sequence[str]) -> str:
    lines = (f"Docker swarm {context.swarm.context}: {action}", *details)
    return "\n  ".join(one_line(line) for line in lines if line)


async def confirm(
    context: Context,
    arguments: Arguments,
    action: str,
    details: Sequence[str] = (),
    effects: Callable[[TargetView], Sequence[str]] = describe_unchanged_quorum,
) -> None:
    """Ask the user to confirm `action`. Raises CommandFailed if the user declines.

    `effects` describes the consequences for the swarm's current state. It is called again after the answer, and if its
    lines have changed, the user is asked again.

    Call this once per command, before the first write: after a "yes", the console runs the whole command again.
    """
    if context.confirm is None or not needs_confirmation(context, arguments):
        return
    interrupted = context.interrupted
    context.interrupted = "nothing was changed"
    confirmed_question = ""
    needs_tasks = effects is not describe_unchanged_quorum  # the default looks only at the managers
    while True:
        view = await read_view(context.swarm, tasks=needs_tasks)
        question = format_announcement(context, action, [*details, *effects(view)])
        if question == confirmed_question:
            break
        if not context.confirm(f"{question}\nContinue?"):
            raise CommandFailed("nothing was changed")
        confirmed_question = question
    context.interrupted = interrupted


def make_effects_callback(effect: QuorumEffect, arguments: Arguments) -> Callable[[TargetView], list[str]]:
    """Return an `effects` callback for a change that may stop a service but does not affect the managers."""

    def effects(view: TargetView) -> list[str]:
        return [describe_stopped_services(effect(view, arguments)), *describe_unchanged_quorum(view)]

    return effects


def describe_stopped_services(effect: PredictedEffect) -> str:
    """Name the services that the change stops.

    Task counts are omitted: they may change while the user decides, and `confirm` would then ask again.
    """
    return f"this stops every running task of {', '.join(effect.last_replicas)}" if effect.last_replicas else ""
