"""Runs the commands of the `:` line that the console implements itself, such as `theme` and `logs`."""

from collections.abc import Sequence
from typing import Protocol

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.console.actions.context import KeyContext
from swarmtui.console.arrangement import NODES
from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.layouts import EVENTS, SERVICES, TASKS
from swarmtui.console.output_follower import EVERYTHING
from swarmtui.console.theme_switcher import ThemeSwitcher
lazy from swarmtui.console.actions.risk import resolve_log_targets

QUIT_COMMANDS = ("q", "quit", "exit", "leave")
# As in k9s, the name of a kind of object opens its pane.
PANE_NAMES = {
    **dict.fromkeys(("nodes", "no"), NODES),
    **dict.fromkeys(("services", "svc"), SERVICES),
    **dict.fromkeys(("tasks", "pods", "po"), TASKS),
    **dict.fromkeys(("events", "ev"), EVENTS),
}


class ConsoleActions(Protocol):
    """The actions of the application that have a command."""

    theme_switcher: ThemeSwitcher

    def action_leave(self) -> None: ...
    def action_help(self) -> None: ...
    def action_save(self, name: str = "") -> None: ...
    def action_record(self, name: str = "") -> None: ...
    def action_show_pane(self, number: int) -> None: ...
    def show_output(self, target: KeyTarget | None, *more: KeyTarget) -> None: ...


def names_recording(words: Sequence[str]) -> bool:
    return len(words) > 1 and words[0] == "record"


def shows_its_arguments(words: Sequence[str]) -> bool:
    """Whether the console implements the command itself, and may quote an argument in its answer."""
    return len(words) > 1 and words[0] in ("theme", "save", "sd", "logs", "log")


def run_console_command(app: ConsoleActions, context: KeyContext, words: Sequence[str]) -> bool:
    """Run the command if the console implements it itself, and return whether it did."""
    match words:
        case [name] if name in QUIT_COMMANDS:
            app.action_leave()
        case ["theme", name]:
            app.theme_switcher.switch_to(name)
        case ["theme"]:
            app.theme_switcher.switch_to_next()
        case ["save" | "sd", *names] if len(names) <= 1:
            context.app.call_after_refresh(app.action_save, *names)  # wait until the input line is gone
        case ["record", *names] if len(names) <= 1 and not "".join(names).startswith("-"):
            app.action_record(*names)
        case ["help"]:
            app.action_help()
        case [name] if name in PANE_NAMES:
            app.action_show_pane(PANE_NAMES[name])
        case ["logs" | "log", *rest] if all(word in ("-f", "--follow") for word in rest if word.startswith("-")):
            _show_named_output(app, context, [word for word in rest if not word.startswith("-")])
        case _:
            return False
    return True


def _show_named_output(app: ConsoleActions, context: KeyContext, words: list[str]) -> None:
    try:
        targets = resolve_log_targets(words, context.state.model, context.state.live_snapshot()) or [EVERYTHING]
        app.show_output(*targets)
    except CommandFailed as error:
        context.app.notify(str(error), severity="error")
