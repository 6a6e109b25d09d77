"""Handles the commands that only a lesson's pages show: those of a named client, and those that need a shell."""

import shlex
from collections.abc import Sequence
from itertools import pairwise, takewhile

import attrs

from swarmtui.commands.workspace.selection.scopes import SCOPES, Scope
from swarmtui.console.actions.dispatch import ON_TERMINAL, CommandDispatcher
from swarmtui.console.keys.commands import Invocation, expand_short_form
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.captured_run import console_command_names
from swarmtui.interpreter.grammar import UsageProblem, parse
from swarmtui.interpreter.typed_line import TypedCommand
from swarmtui.lessons.lesson import split_client

# The console has its own way to run these commands of the shell.
ALSO_IN_CONSOLE = ("up", "record", *ON_TERMINAL)
# The arrow between the steps of a solution: as it is shown, as it is typed, and on a terminal without Unicode.
ARROWS = ("→", "->", ">")


class LessonDispatcher(CommandDispatcher):
    """Accepts a client's name before a command, as in `A: kv get balance`, and passes it on to the lesson's link."""

    def _parse_typed(self, words: Sequence[str]) -> Invocation:
        client, command = split_client(list(words))
        if not command:
            return super()._parse_typed(words)
        return attrs.evolve(super()._parse_typed(command), client=client)

    async def _run(self, invocation: Invocation, typed: bool) -> Answer:
        if invocation.client:
            return await self._state.backend.run((f"{invocation.client}:", *invocation.words))
        return await super()._run(invocation, typed)


def has_solution_notation(words: Sequence[str]) -> bool:
    """Whether the words include a solution's arrow or wait. A command would take the later steps for its arguments."""
    if tuple(words[:2]) == ("wait", "until"):
        return True
    return any(word in ARROWS and following.startswith((":", "wait")) for word, following in pairwise(words))


def second_terminal_advice(commands: Sequence[TypedCommand], cluster_name: str) -> list[str]:
    """Return a page that says how to run the commands in a shell, or no lines if the console can run them all.

    Quitting would delete the lesson's cluster, so the shell must be in a second terminal.
    """
    commands = [command._replace(words=_with_docker(command.words)) for command in commands]
    if not any(_needs_shell(command.words) for command in commands):
        return []
    commands = [command._replace(words=_without_comment(command.words)) for command in commands]
    shell = ["Leave the lesson open, and type this in a second terminal:", "", *_shell_lines(commands, cluster_name)]
    equivalents = [_console_equivalent(command.words) for command in commands]
    if not all(equivalents):
        return shell
    here = [f"  :{shlex.join(words)}" for words in equivalents]
    if any(command.words[1] == "swarm" for command in commands):
        return ["docker cannot create or join a lesson's cluster. Type this here:", "", *here]
    return [*shell, "", "Or type it here, without the word docker:", "", *here]


def _shell_lines(commands: Sequence[TypedCommand], cluster_name: str) -> list[str]:
    lines: list[str] = []
    for command in commands:
        if command.needs_success:
            lines[-1] += " &&"
        is_about_cluster = SCOPES.get(_command_name(command.words)) is not Scope.NOTHING
        selection = ("--cluster", cluster_name) if is_about_cluster and "--cluster" not in command.words else ()
        lines.append(f"  swarmtui {shlex.join((*selection, *command.words))}")
    return lines


def _with_docker(words: tuple[str, ...]) -> tuple[str, ...]:
    """Students learn to leave out the word docker. Put it back before the one shown command that only docker has."""
    return ("docker", *words) if words[:2] == ("swarm", "join-token") else words


def _without_comment(words: Sequence[str]) -> tuple[str, ...]:
    return tuple(takewhile(lambda word: word != "#", words))


def _command_name(words: Sequence[str]) -> str:
    """Return a name such as `node ls`, or "" for an invalid command or a request for help."""
    try:
        parsed = parse(expand_short_form(words))
    except UsageProblem:
        return ""
    return "" if parsed.help else " ".join(parsed.name)


def _needs_shell(words: Sequence[str]) -> bool:
    name = _command_name(words)
    return bool(name) and name not in (*console_command_names(), *ALSO_IN_CONSOLE)


def _console_equivalent(words: Sequence[str]) -> Sequence[str]:
    """Return the console's command that does what this command of docker does, or no words if there is none."""
    match words:
        case ["docker", "swarm", "join-token", "manager" | "worker" as role]:
            return "swarm", "join", "--role", role
        case ["docker", "node" | "service" | "swarm" | "stack" | "secret" | "config", *_]:
            return words[1:] if _command_name(words[1:]) in console_command_names() else ()
    return ()
