"""Parses and runs one command line and returns its exit code.

   0 done    1 refused or failed, nothing changed    2 wrong usage    3 outcome unknown
   4 no cluster or no quorum, try later    130 interrupted

Every error is one line on standard error that says what happened and what to do next. Help and usage errors are handled
here, without the slow imports of `run_command`.
"""

import gc
import sys
from collections.abc import Callable, Sequence

lazy import trio

from swarmtui.interpreter.exit_codes import DONE, FAILED, INTERRUPTED, USAGE
from swarmtui.interpreter.grammar import Parsed, UsageProblem, parse
from swarmtui.interpreter.streams import open_missing_streams, redirect_to_null, reopen_input, reopen_outputs
lazy from swarmtui.commands.docker_swarm.docker_advice import advised_command, find_answering_context
lazy from swarmtui.commands.framework.errors import OutputLost

COLLECT_AFTER_OBJECTS = 50_000  # with Python's 700, a long listing's rows are scanned again and again


def main(argv: Sequence[str] | None = None) -> int:
    open_missing_streams()
    if (sys.stdout, sys.stderr) == (sys.__stdout__, sys.__stderr__):  # unless a caller in Python has replaced them
        reopen_outputs()
    if sys.__stdin__ is not None and sys.stdin is sys.__stdin__:
        reopen_input()
    try:
        parsed = parse(sys.argv[1:] if argv is None else argv, _advise_answering_context)
    except UsageProblem as error:
        sys.stderr.write(f"swarmtui: {error}\n")
        return USAGE
    except KeyboardInterrupt:
        return INTERRUPTED
    return run_parsed(parsed)


def _advise_answering_context(contexts: str, words: Sequence[str]) -> str:
    if not contexts:
        return ""
    return advised_command(trio.run(find_answering_context, contexts), words)


def run_parsed(parsed: Parsed, when_done: Callable[[], None] | None = None) -> int:
    """Run a parsed command or print its help, on the standard streams. See `run_command.run` for `when_done`."""
    code = DONE
    try:
        code = _run(parsed, when_done) if parsed.help is None else _print_help(parsed.help)
        sys.stdout.flush()
        return code
    except BrokenPipeError:
        redirect_to_null(sys.stdout)
        return DONE  # the reader closed the pipe early, as `| head` does
    except OSError as error:  # writing the output failed; `run_command` reports other errors
        redirect_to_null(sys.stdout)
        if code == DONE:  # Otherwise the command has reported it, and the same output has now failed again.
            sys.stderr.write(f"swarmtui: {OutputLost.of(error)}\n")
        return code or FAILED
    except KeyboardInterrupt:
        return INTERRUPTED


def _print_help(text: str) -> int:
    sys.stdout.write(text + "\n")
    return DONE


def _run(parsed: Parsed, when_done: Callable[[], None] | None) -> int:
    from swarmtui.cli.run_command import run_in_shell  # not lazy, because it must load before the next line

    gc.freeze()  # `start` disabled collection for the imports; never scan the objects that they created
    gc.set_threshold(COLLECT_AFTER_OBJECTS)
    gc.enable()  # a command such as `events --follow` may run for days
    return run_in_shell(parsed, when_done)
