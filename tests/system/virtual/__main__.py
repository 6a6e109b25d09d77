"""Checks faults on the virtual cluster, and prints each failure with the command that repeats it.

python -m tests.system.virtual                             every pair of faults
python -m tests.system.virtual --minutes 10                random cases, from the given seed on
python -m tests.system.virtual 'cut L W1' 'wait 2' 'kill F1'   one case, with its events
"""

import argparse
import sys

from swarmtui.project.timing_profiles import PROFILES
from tests.system.virtual.batches import check_all, seeds_for
from tests.system.virtual.faults.cases import Case, pair_cases, random_case
from tests.system.virtual.faults.progress import check

COMMAND = "python -m tests.system.virtual"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("steps", nargs="*")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--minutes", type=float)
    parser.add_argument("--timing", choices=PROFILES, default="fast")
    parser.add_argument("--managers", type=int, default=5, help="for one case")
    parser.add_argument("--workers", type=int, default=2, help="for one case")
    parser.add_argument("--first", default="", help="for one case: a command that runs before the steps")
    given = parser.parse_args()
    if given.minutes:
        return check_all(map(random_case, seeds_for(given.minutes, given.seed)), check, COMMAND)
    if not given.steps:
        return check_all(pair_cases(given.seed, given.timing), check, COMMAND)
    case = Case(tuple(given.steps), given.managers, given.workers, given.timing, given.first, given.seed)
    check(case, show=lambda world: print(*world.trace(), sep="\n"))
    return 0


if __name__ == "__main__":
    sys.exit(main())
