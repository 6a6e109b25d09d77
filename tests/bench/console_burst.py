"""Measures the lag of the console after a burst of output: `python -m tests.bench.console_burst [--beside CHECKOUT]`.

A task prints 300,000 lines as fast as it can, while the real console runs in a 160x48 pty. A second console then opens
on that output. Results are medians of three rounds.
"""

import argparse
import time
from contextlib import closing
from pathlib import Path

from tests.bench.comparison import add_beside_option, checkouts, print_medians
from tests.bench.console_cost import Terminal
from tests.bench.console_idle import ROUNDS, running_project

# Only changed cells are sent to the terminal, so the last line has no letter in common with the others.
PROCFILE = (
    "web: echo waiting | tr a-z A-Z; until [ -e go ]; do sleep 0.1; done; "
    "seq -f line-%g 300000; touch printed; echo zzzzzz | tr z Z; exec sleep 300\n"
)
FIRST_LINE = b"WAITING"
LAST_LINE = b"ZZZZZZ"
LIMIT_S = 120


def measure(checkout: Path) -> dict[str, float]:
    with running_project(checkout, PROCFILE) as project:
        project.terminal.until(FIRST_LINE, LIMIT_S)
        (project.directory / "go").touch()
        project.terminal.until(LAST_LINE, LIMIT_S)
        lag_s = time.time() - (project.directory / "printed").stat().st_mtime
        with closing(Terminal(checkout, ["-m", "swarmtui", "console"], project.directory, project.variables)) as second:
            opening_s = second.until(LAST_LINE, LIMIT_S)
    return {"the last line is shown after (s)": lag_s, "a new console shows it after (s)": opening_s}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_beside_option(parser)
    arguments = parser.parse_args()
    print_medians([[measure(checkout) for checkout in checkouts(arguments)] for _ in range(ROUNDS)])


if __name__ == "__main__":
    main()
