"""Checks locks, compare-and-swap and watches under random faults, and prints each failure with its command."""

import argparse
import sys

from tests.system.virtual.batches import check_all, seeds_for
from tests.system.virtual.coordination.scenario import check

COMMAND = "python -m tests.system.virtual.coordination --seed"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--minutes", type=float, help="go on with the next seeds for this long")
    given = parser.parse_args()
    if given.minutes:
        return check_all(seeds_for(given.minutes, given.seed), check, COMMAND)
    check(given.seed)
    return 0


if __name__ == "__main__":
    sys.exit(main())
