"""Injects faults into a real cluster.

    python -m tests.system.nemesis [--seconds 60] [--seed N] [--managers 5] [--keep DIR]

The exit code is 1 if a guarantee was violated. The same seed gives the same faults, but their timing varies.
To test a program of your own, pass `--clients 0 --keep DIR`, and run it in DIR once the cluster is ready.
"""

import argparse
import os
import random
import re
import sys
import tempfile
import time
from pathlib import Path

import attrs
import trio

import swarmtui
from swarmtui.raft.errors import InvariantViolation
from tests.system.cluster.real_cluster import RealCluster, ended
from tests.system.nemesis.machine import Machine, small_disk
from tests.system.nemesis.storm import StormPlan, Summary, Violation, storm

ENDED_ALONE = re.compile(r"\S+ is exited: (?!cannot be started).*")  # a node that exited on its own
LOG_LINES = 100  # lines of the host's log to print on a violation, before it is deleted
MOUNTED = "SWARMTUI_TEST_MOUNTED"  # set once this process has its own mount namespace


def run(plan: StormPlan, directory: Path, quiet: bool = False, disk: Path | None = None) -> Summary:
    """Run the plan on a new cluster in `directory`, and always stop the cluster. Raises Violation.

    `disk` is a small file system that contains the directory and may be filled.
    """
    real = RealCluster(directory)
    real.make_restless()
    began = time.monotonic()

    def log(what: str) -> None:
        if not quiet:
            print(f"{time.monotonic() - began:7.2f} s  {what}", flush=True)

    async def run_storm() -> Summary:
        async with swarmtui.connect(directory) as cluster:
            try:
                return await storm(cluster, machine, plan, log)
            except InvariantViolation as error:
                raise Violation(str(error)) from None

    with tempfile.TemporaryDirectory(prefix="swarmtui-machine-") as room:
        machine = Machine(real, Path(room), disk)
        for why in machine.lacking:
            log(why)
        try:
            real.up(plan.file)
            summary = trio.run(run_storm)
            if ended_alone := ENDED_ALONE.findall((real.data / "host.log").read_text()):
                raise Violation("\n".join(ended_alone))
            return summary
        except Violation:
            print("".join((real.data / "host.log").read_text().splitlines(keepends=True)[-LOG_LINES:]), file=sys.stderr)
            raise
        finally:
            machine.repair()
            ended(real)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.system.nemesis", description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=60.0, help="of faults")
    parser.add_argument("--seed", type=int, help="of what is drawn; a fresh one if none is given")
    parser.add_argument("--managers", type=int, default=5)
    parser.add_argument(
        "--clients", type=int, default=8, help="with 0, there are no watches, locks or transfers either"
    )
    parser.add_argument("--keep", metavar="DIR", type=Path, help="an empty directory for the cluster, kept for a look")
    parser.add_argument(
        "--only", action="append", default=[], metavar="FAULT", help="as it is printed; may be repeated"
    )
    options = parser.parse_args()
    if os.geteuid() == 0 and sys.platform.startswith("linux") and not options.keep and MOUNTED not in os.environ:
        again = [sys.executable, "-m", "tests.system.nemesis", *sys.argv[1:]]  # Restart in a private mount namespace.
        os.execvpe("unshare", ["unshare", "--mount", *again], {**os.environ, MOUNTED: "1"})
    seed = options.seed if options.seed is not None else random.SystemRandom().randrange(10**6)
    plan = StormPlan(
        seed=seed,
        seconds=options.seconds,
        managers=options.managers,
        clients=options.clients,
        only=tuple(options.only),
    )
    if not plan.clients:
        plan = attrs.evolve(plan, watchers=0, lock_users=0, tellers=0)
    print(
        f"nemesis seed {seed}; again: python -m tests.system.nemesis --seed {seed} --seconds {options.seconds:g}",
        flush=True,
    )
    with tempfile.TemporaryDirectory(prefix="swarmtui-nemesis-") as directory:
        try:
            if MOUNTED in os.environ:
                with small_disk(Path(directory)) as disk:
                    print(run(plan, disk, disk=disk))
            else:
                print(run(plan, options.keep or Path(directory)))
        except Violation as violation:
            print(f"VIOLATED: {violation}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
