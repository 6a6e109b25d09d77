"""Formats `--help` from the command index."""

import shutil
from collections.abc import Mapping
from typing import TYPE_CHECKING

import click

from swarmtui.commands.framework.index import GROUPS, INDEX, IndexedCommand, IndexedParameter, common_options
from swarmtui.interpreter.global_options import GLOBAL_OPTIONS

if TYPE_CHECKING:
    from swarmtui.commands.framework.command import Command, Parameter

PROGRAM = "swarmtui"
HELP_WIDTH_MAX = 100  # columns

SECTIONS: Mapping[str, tuple[str, ...]] = {
    "Everyday commands": ("up", "down", "status", "ps", "logs", "console", "restart", "scale", "exec", "run"),
    "Work on a project": ("ls", "config", "watch", "start", "stop", "attach", "cp", "rm"),
    "Observe the cluster": ("top", "port", "stats", "events", "explain", "record", "replay"),
    "Manage services and nodes": ("service", "stack", "secret", "node", "swarm", "drain", "activate", "docker"),
    "Manage images": ("build", "pull", "push", "images"),
    "Share state": ("kv", "lock"),
    "Set up your shell": ("completion", "version"),
    "Inject faults": ("kill", "pause", "resume", "unpause", "partition", "cut", "link", "heal", "undo"),
    "Explore Raft": ("demo", "lab", "lesson", "raft", "pace", "timeout", "offer", "ask", "fill"),
}
"""The top-level commands by purpose, for `swarmtui --help` and the command reference."""


def usage(command: IndexedCommand | Command) -> str:
    """Return a usage line such as `swarmtui service scale [OPTIONS] SERVICE=REPLICAS...`."""
    words = [PROGRAM, *command.name]
    if any(parameter.flags for parameter in command.parameters):
        words.append("[OPTIONS]")
    for parameter in command.parameters:
        if parameter.flags:
            continue
        word = parameter.metavar + ("..." if parameter.repeated else "")
        if parameter.rest:
            word = parameter.metavar if parameter.bare else f"-- {parameter.metavar}"
            if not parameter.required:
                word = f"[{word}]"
        elif not parameter.required:
            word = f"[{word}]"
        words.append(word)
    return " ".join(words)


def command_help(command: IndexedCommand | Command) -> str:
    """Format the help of one command in Docker's layout."""
    formatter = click.HelpFormatter(max_width=HELP_WIDTH_MAX, width=_width())
    formatter.write(f"Usage:  {usage(command)}\n\n")
    formatter.write_text(command.summary)
    if command.detail:
        formatter.write_paragraph()
        formatter.write_text(command.detail)
    positionals = [(parameter.metavar, parameter.help) for parameter in command.parameters if not parameter.flags]
    if any(text for _, text in positionals):
        with formatter.section("Arguments"):
            formatter.write_dl([(name, text) for name, text in positionals if text])
    options = [*(parameter for parameter in command.parameters if parameter.flags), *common_options(command)]
    with formatter.section("Options"):
        formatter.write_dl([(_option_syntax(parameter), _option_help(parameter)) for parameter in options])
    if command.undo:
        formatter.write_paragraph()
        formatter.write_text(f"Undo: {command.undo}")
    if command.examples:
        with formatter.section("Examples"):
            for example in command.examples:
                formatter.write(f"  {PROGRAM} {example}\n")
    return formatter.getvalue().rstrip("\n")


def _option_syntax(parameter: IndexedParameter | Parameter) -> str:
    short_flags = [name for name in parameter.flags if not name.startswith("--")]
    long_flags = [name for name in parameter.flags if name.startswith("--")]
    short_column = f"{short_flags[0]}, " if short_flags else "    "
    flags = (short_column + ", ".join(long_flags)).rstrip(", ")
    return flags if parameter.is_flag else f"{flags} {parameter.metavar}"


def _option_help(parameter: IndexedParameter | Parameter) -> str:
    if parameter.is_flag or parameter.default in (None, False):
        return parameter.help
    return f"{parameter.help} (default {parameter.default})"


def group_help(prefix: tuple[str, ...] = ()) -> str:
    formatter = click.HelpFormatter(max_width=HELP_WIDTH_MAX, width=_width())
    formatter.write(f"Usage:  {' '.join((PROGRAM, *prefix))} COMMAND\n\n")
    if prefix:
        formatter.write_text(GROUPS[prefix[0]])
        verbs = [(" ".join(name[1:]), command.summary) for name, command in INDEX.items() if name[0] == prefix[0]]
        with formatter.section("Commands"):
            formatter.write_dl(verbs)
    else:
        formatter.write_text(
            "Run a swarm on this machine, with Raft, self-healing services and a live console. Start a cluster "
            "with 'swarmtui up'. Without a command, swarmtui opens the console. After an edit, the exit code of "
            "'swarmtui up --wait', which applies it, says whether the services work."
        )
        column = max(len(name[0]) for name in INDEX)
        for title, words in SECTIONS.items():
            with formatter.section(title):
                formatter.write_dl([(word.ljust(column), _summary(word)) for word in words])
        with formatter.section("Options before the command"):
            formatter.write_dl([(_option_syntax(option), option.help) for option in GLOBAL_OPTIONS])
    formatter.write(f"\nRun '{' '.join((PROGRAM, *prefix))} COMMAND --help' for more information on a command.\n")
    return formatter.getvalue().rstrip("\n")


def _summary(word: str) -> str:
    """Return the summary of a top-level command. `config` is both a command and a group, and gets both summaries."""
    parts = [INDEX[(word,)].summary] if (word,) in INDEX else []
    if word in GROUPS:
        verbs = [name[1] for name in INDEX if len(name) == 2 and name[0] == word]
        parts.append(f"{GROUPS[word]} ({', '.join(verbs)})")
    return ". ".join(parts)


def _width() -> int:
    return min(HELP_WIDTH_MAX, max(40, shutil.get_terminal_size().columns - 1))
