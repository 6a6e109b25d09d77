"""Gives a later `up` or `run` the files, variables and profiles of the `up` that opened the console."""

from collections.abc import Sequence

from swarmtui.commands.framework.options.project import FILE_OPTIONS
from swarmtui.interpreter.grammar import UsageProblem, parse


def with_up_arguments(words: tuple[str, ...], up_arguments: Sequence[str]) -> tuple[str, ...]:
    """Add the project options that the command lacks, and the services if it is an `up` without services or files."""
    try:
        parsed = parse(words)
    except UsageProblem:
        return words  # running the command reports the usage error
    if parsed.help is not None:
        return words
    is_given = {option.flags[-1]: bool(parsed.arguments.if_declared(option)) for option in FILE_OPTIONS}
    has_own_services = words[0] != "up" or is_given["--file"] or bool(parsed.arguments.if_declared("names"))
    # A word of `up_arguments` is either `--option=value` or the name of a service.
    inherited = (word for word in up_arguments if not is_given.get(word.partition("=")[0], has_own_services))
    return (words[0], *inherited, *words[1:])
