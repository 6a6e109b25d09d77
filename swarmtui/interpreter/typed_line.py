"""Splits the console's `:` line into commands. It has a shell's quotes, `;` and `&&`, but no pipes or expansion."""

from typing import NamedTuple

from swarmtui.interpreter.grammar import UsageProblem, split_line
from swarmtui.parsing.command_text import split_at_separators


class TypedCommand(NamedTuple):
    words: tuple[str, ...]
    needs_success: bool = False  # it follows `&&`, so it is skipped after a failure


def split_commands(line: str) -> list[TypedCommand]:
    """Return the line's commands in order. Raises UsageProblem."""
    parts = split_at_separators(line.removeprefix(":"))  # hints show a command with its prompt
    commands = []
    for separator, text in parts:
        if words := split_line(text):
            commands.append(TypedCommand(tuple(words), needs_success=separator == "&&"))
        elif len(parts) > 1:
            raise UsageProblem("; and && need a command on each side")
    return commands
