"""Runs a command in the background for the console, which shows its result when it has ended.

    python -m swarmtui.cli.for_console DESCRIPTOR WORD ...

Errors are written to the file DESCRIPTOR, apart from the notes and a build's output. Progress is not shown.
"""

import os
import sys
from collections.abc import Sequence
from typing import IO

from swarmtui.cli.main import run_parsed
from swarmtui.cli.run_command import run
from swarmtui.interpreter.exit_codes import USAGE
from swarmtui.interpreter.grammar import UsageProblem, parse
from swarmtui.interpreter.terminal import shell_terminal


def main(words: Sequence[str], failures: IO[str]) -> int:
    try:
        parsed = parse(words)
    except UsageProblem as error:
        print(error, file=failures)
        return USAGE
    if parsed.help is not None:
        return run_parsed(parsed)
    terminal = shell_terminal(parsed.format, quiet=parsed.is_quiet, environment=os.environ)
    terminal.shows_progress = False
    terminal.failures = failures
    return run(parsed, terminal)


if __name__ == "__main__":
    descriptor = int(sys.argv[1])
    os.set_inheritable(descriptor, False)
    with open(descriptor, "w", encoding="utf-8", errors="replace") as file:
        sys.exit(main(sys.argv[2:], file))
