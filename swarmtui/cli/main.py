"""Parses and runs one command line and returns its exit code.

    0 done    1 refused or failed, nothing changed    2 wrong usage    3 outcome unknown
    4 no cluster or no quorum, try later    130 interrupted

Whatever goes wrong is one line on standard error that says what happened and what to do next. Help and mistakes end here; only
what is to run imports what that takes (`run_command`).
"""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable, Sequence

from swarmtui.interpreter.exit_codes import DONE, FAILED, INTERRUPTED, USAGE
from swarmtui.interpreter.grammar import Parsed, UsageProblem, parse
from swarmtui.interpreter.streams import open_missing_streams, replace_unsayable, silence


def main(words: Sequence[str] | None = None) -> int:
    """Runs one command and returns its exit status."""
    open_missing_streams()
    try:
        parsed = parse(sys.argv[1:] if words is None else words)
    except UsageProblem as error:
        sys.stderr.write(f"swarmtui: {error}\n")
        return USAGE
    except KeyboardInterrupt:
        return INTERRUPTED
    return obey(parsed)


def obey(parsed: Parsed, when_done: Callable[[], None] | None = None) -> int:
    """Does what was parsed, with the standard streams. `when_done`: see `run_command.run`."""
    try:
        code = _run(parsed, when_done) if parsed.help is None else _show(parsed.help)
        sys.stdout.flush()
        return code
    except BrokenPipeError:
        silence(sys.stdout)
        return DONE  # whoever reads has had enough, as `| head`
    except OSError as error:  # of standard output alone: `run_command` tells of every other
        from swarmtui.interpreter.terminal import OutputLost

        silence(sys.stdout)
        sys.stderr.write(f"swarmtui: {OutputLost.of(error)}\n")
        return FAILED
    except KeyboardInterrupt:
        return INTERRUPTED


def _show(text: str) -> int:
    replace_unsayable()
    sys.stdout.write(text + "\n")
    return DONE


def _run(parsed: Parsed, when_done: Callable[[], None] | None) -> int:
    from swarmtui.cli.run_command import run_here

    gc.freeze()
    gc.enable()  # an order may run for days, as `events --follow`
    return run_here(parsed, when_done)
