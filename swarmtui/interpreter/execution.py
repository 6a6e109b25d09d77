"""Runs a parsed command, the same way for the shell and the console."""

from contextlib import AbstractContextManager
from pathlib import Path

import attrs

from swarmtui.commands.framework.command import Arguments, Command
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.project import FILE_OPTIONS
from swarmtui.commands.framework.output import Note, Output
from swarmtui.commands.framework.place import DELETED_DIRECTORY, Place, ProjectOptions
from swarmtui.interpreter.grammar import Parsed
from swarmtui.parsing.user_files import SLOW_WRITER_TIMEOUT_S, reading_pipes_once
lazy from swarmtui.commands.cluster.query.confirmation import confirm_and_run
lazy from swarmtui.commands.cluster.query.quorum_advice import with_quorum_advice
lazy from swarmtui.interpreter.job_advice import with_job_advice

ERROR_LENGTH_MAX = 200  # characters
STARTING_COMMANDS = frozenset({"up", "run", "start", "restart", "watch", "stack deploy"})


def working_directory() -> Path:
    try:
        return Path.cwd()
    except FileNotFoundError:
        return DELETED_DIRECTORY


def reads_project(command: Command) -> bool:
    """Whether the command also accepts the project options after its name."""
    return FILE_OPTIONS[0] in command.parameters


def with_global_options(parsed: Parsed, place: Place) -> tuple[Place, Arguments]:
    """Merge the project and cluster options given before and after the command name."""
    values = dict(parsed.project)
    arguments = parsed.arguments
    if parsed.command is not None and reads_project(parsed.command):
        for option in FILE_OPTIONS:
            if after_command := arguments.get(option):
                before_command = values.get(option.name, ())
                values[option.name] = (*before_command, *after_command) if option.repeated else after_command
        arguments = Arguments({**arguments.values, **values}, arguments.words, arguments.global_words)
    project = ProjectOptions(
        tuple(filter(None, values.get("file", ()))),
        values.get("project_name", ""),
        values.get("project_directory", ""),
        values.get("env_file", ()),
        values.get("profile", ()),
    )
    return attrs.evolve(place, selector=parsed.cluster or place.selector, project=project), arguments


def command_pipes(command: Command, out: Output) -> AbstractContextManager[None]:
    """Read each named pipe once for this command. One that starts services waits for a slow writer."""

    def announce_wait(path: Path) -> None:
        out.show(Note(f"waiting up to {SLOW_WRITER_TIMEOUT_S:g} s for the program that writes {path}"))

    return reading_pipes_once(announce_wait if command.words in STARTING_COMMANDS else None)


async def run_with_prompt(command: Command, context: Context, arguments: Arguments) -> None:
    """Run a command, confirming a risky one first if the user can be prompted. Add advice to some errors."""
    try:
        if command.effect is None:
            await command.run(context, arguments)
        else:
            await confirm_and_run(context, command, arguments)
    except Exception as error:
        raise await with_quorum_advice(context, with_job_advice(context, error)) from None


def internal_error_text(error: BaseException) -> str:
    message = str(error).strip().partition("\n")[0][:ERROR_LENGTH_MAX] or "no message"
    return f"internal error: {type(error).__name__}: {message}"
