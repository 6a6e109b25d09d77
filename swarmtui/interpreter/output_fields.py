"""Lists the fields of the lines that a command prints while it works, and of its result.

A template is checked against them before the command starts, so that a misspelt field cannot stop it halfway. A command
that is not listed here has its template checked when it prints.
"""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from swarmtui.commands.framework.command import Arguments, Command
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.interpreter.formats import Field, render_template
lazy from swarmtui.commands.framework.options.up import UpOptions

FAILURES_FIELD = "Failures"  # the terminal fills it with the errors that it has printed

_NAME = ("Name",)
_CLUSTER = (*_NAME, "Cluster", "State")
_HEALTH = ("Healthy", "Headline", "Problems", "Notes")
_UP = (*_CLUSTER, *_HEALTH, "RejectedChanges", "Nodes", "ReadyNodes", "RunningTasks", "NotRestarted", FAILURES_FIELD)
_TASK_OUTPUT = ("time", "task", "task_id", "node", "stream", "text", "partial")

_COMMANDS_WITH_NAMES_ONLY = frozenset(
    {
        "config update",
        "kill",
        "restart",
        "rm",
        "scale",
        "secret update",
        "service rollback",
        "service scale",
        "service update",
        "stack rm",
        "start",
        "stop",
        "watch",
    }
)


class OutputFields(NamedTuple):
    """The fields of a command's result, and those of each other kind of line that it may print."""

    result: tuple[str, ...]
    others: tuple[tuple[str, ...], ...] = ()

    def check(self, template: Sequence[str | Field]) -> None:
        """Raise WrongUsage unless some kind of line has all the fields of the template."""
        kinds = (self.result, *self.others)
        render_template(template, dict.fromkeys(name for kind in kinds for name in kind))
        names = field_names(template)
        if not any(names.issubset(kind) for kind in kinds):
            listed = ", ".join(f".{name}" for name in sorted(names))
            raise WrongUsage(f"--format: no line has all of the fields {listed}")

    def lists_failures(self, value: Mapping[str, Any]) -> bool:
        """Whether the value is the result, and is to get the field for the failures."""
        return FAILURES_FIELD in self.result and value.keys() >= set(self.result) - {FAILURES_FIELD}


NO_FIELDS = OutputFields(())
"""For a command that only copies a program's output, and refuses --format."""


def field_names(template: Sequence[str | Field]) -> set[str]:
    """Return the top-level fields that the template reads."""
    return {part.path[0] for part in template if isinstance(part, Field) and part.path}


def output_fields(command: Command, arguments: Arguments, *, on_docker: bool) -> OutputFields | None:
    """Return the fields that the command prints with these arguments, or None if they are not listed."""
    match command.words:
        case "up":
            if UpOptions.from_arguments(arguments).in_foreground:
                return OutputFields(_UP, (_NAME, _TASK_OUTPUT, (*_CLUSTER, FAILURES_FIELD)))
            return OutputFields(_UP, (_NAME,))
        case "down":
            return OutputFields(_NAME if arguments.get_texts("names") else _CLUSTER, (_NAME,))
        case "stack deploy" if arguments.get_flag("dry_run"):
            return None
        case "stack deploy" if on_docker and not arguments.get_flag("detach"):
            return OutputFields((*_NAME, *_HEALTH, "Updated", "NotUpdated"), (_NAME,))
        case "stack deploy":
            return OutputFields(_NAME, (_NAME,))
        case "run" if on_docker:
            return NO_FIELDS
        case "service create":
            return OutputFields(("ID",))
        case "service rebalance":
            return OutputFields(("Name", "ID", "From", "To", "Why"))
    return OutputFields(_NAME) if command.words in _COMMANDS_WITH_NAMES_ONLY else None
