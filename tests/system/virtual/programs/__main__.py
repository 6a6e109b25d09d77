"""Checks failing programs on the virtual cluster, and prints each failure with the command that repeats it.

python -m tests.system.virtual.programs                                    the pairwise cover
python -m tests.system.virtual.programs --minutes 30                       random cases, from the given seed on
python -m tests.system.virtual.programs program=exits-0 action=rollback    one case, with its events and output

A service gets a program that fails in one of nine ways, under each mode, restart policy and update config (`cases.py`).
A case applies that with `up`, `service update` or `stack deploy`, takes one more step, removes the cause, with or
without a change of the spec, and applies it again. `promises.py` judges every exit code, message and count by the
simulated processes. `.ci/run` plays every pair of values, and the soak tier random ones.

`servers.py` adds servers that stop listening or cannot bind, and an observer. Once the cluster has settled, `status`,
`up` and the console must name exactly the services whose callers fail and the nodes that do not run. While its console
is open, the observer also checks the states on the way: nothing is `NOT ANSWERING` while all running tasks listen.
`tests/docker_swarm/test_verdicts.py` does the same beside `docker service ls` and `docker node ls`.

`test_endings.py` runs every command that waits for a service, in random order. There and in each case above, the
command's last line must agree with the next `status`.
"""

import argparse
import sys

from tests.system.virtual.batches import check_all, seeds_for
from tests.system.virtual.programs.cases import Case, pairwise_cover, random_case
from tests.system.virtual.programs.scenario import Scenario, check
from tests.system.virtual.world import World

COMMAND = "python -m tests.system.virtual.programs"


def show(world: World, scenario: Scenario) -> None:
    print(*world.trace(), sep="\n")
    for line, result in scenario.results:
        print(f"\n$ {line}\n{result.out}{result.error}exit code {result.code}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("values", nargs="*", metavar="FACTOR=VALUE")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--minutes", type=float)
    given = parser.parse_args()
    if given.minutes:
        return check_all(map(random_case, seeds_for(given.minutes, given.seed)), check, COMMAND)
    if not given.values:
        return check_all(pairwise_cover(), check, COMMAND)
    check(Case(**dict(value.split("=") for value in given.values)), show)
    return 0


if __name__ == "__main__":
    sys.exit(main())
