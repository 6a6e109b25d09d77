"""Runs the commands of the `:` line that the console implements itself, such as `theme` and `logs`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.console.arrangement import NODES
from swarmtui.console.layouts import EVENTS, SERVICES, TASKS
from swarmtui.console.output_follower import EVERYTHING

if TYPE_CHECKING:
    from swarmtui.console.app import ConsoleApp

QUIT_COMMANDS = ("q", "quit", "exit", "leave")
# As in k9s, the name of a kind of object opens its pane.
PANE_NAMES = {
    **dict.fromkeys(("nodes", "no"), NODES),
    **dict.fromkeys(("services", "svc"), SERVICES),
    **dict.fromkeys(("tasks", "pods", "po"), TASKS),
    **dict.fromkeys(("events", "ev"), EVENTS),
}


def run_console_command(app: ConsoleApp, words: Sequence[str]) -> bool:
    """Run the command if the console implements it itself, and return whether it did."""
    match words:
        case [name] if name in QUIT_COMMANDS:
            app.action_leave()
        case ["theme", name]:
            app.theme_switcher.switch_to(name)
        case ["theme"]:
            app.action_theme()
        case ["save" | "sd", *names] if len(names) <= 1:
            app.call_after_refresh(app.action_save, *names)  # wait until the input line is gone
        case ["record", *names] if len(names) <= 1 and not "".join(names).startswith("-"):
            app.action_record(*names)
        case ["help"]:
            app.action_help()
        case [name] if name in PANE_NAMES:
            app.action_show_pane(PANE_NAMES[name])
        case ["logs" | "log", *rest] if all(word in ("-f", "--follow") for word in rest if word.startswith("-")):
            _show_named_output(app, [word for word in rest if not word.startswith("-")])
        case _:
            return False
    return True


def _show_named_output(app: ConsoleApp, words: list[str]) -> None:
    from swarmtui.console.actions.risk import resolve_log_targets  # keeps start-up fast

    try:
        targets = resolve_log_targets(words, app.state.model, app.state.live_snapshot()) or [EVERYTHING]
        app.show_output(*targets)
    except CommandFailed as error:
        app.notify(str(error), severity="error")
