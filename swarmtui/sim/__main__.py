"""The simulator's command line: `--seed 7` replays one run, and `--soak --minutes 5` runs new seeds on all cores."""

import argparse
import sys
import time

from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.parameters import Parameters
from swarmtui.sim.scenarios import parameters_for_seed
from swarmtui.sim.soak import fresh_seed, soak


def main(arguments: list[str] | None = None) -> int:
    """Run the requested seeds. If one fails, print its number and the end of its trace, and return 1."""
    parser = argparse.ArgumentParser(
        prog="python -m swarmtui.sim", description="Run deterministic cluster simulations in virtual time."
    )
    parser.add_argument("--seed", type=int, help="run one seed and print every input and effect")
    parser.add_argument("--seeds", metavar="A..B", help="run seeds A to B and print one line each")
    parser.add_argument(
        "--trace", action="store_true", help="print every input and effect with --seeds and --quiet too"
    )
    parser.add_argument("--brief", action="store_true", help="with --seed, print only the result")
    parser.add_argument(
        "--quiet", metavar="N", type=int, help="run N managers without faults for ten simulated minutes"
    )
    parser.add_argument("--soak", action="store_true", help="run new seeds on all cores for --minutes")
    parser.add_argument("--minutes", type=float, default=1.0)
    parser.add_argument("--first", type=int, help="first seed for --soak (default: a new one)")
    parser.add_argument("--jobs", type=int, help="number of processes for --soak (default: one per core)")
    options = parser.parse_args(arguments)
    if options.quiet:
        return run_idle_cluster(options.quiet, options.trace)
    if options.soak:
        return run_soak(options.first, options.minutes * 60, options.jobs)
    if options.seeds:
        first, _, last = options.seeds.partition("..")
        seeds = range(int(first), int(last or first) + 1)
        failed_seeds = [seed for seed in seeds if not run_one_seed(seed, options.trace)]
        if failed_seeds:
            print(f"failed seeds: {' '.join(map(str, failed_seeds))}", file=sys.stderr)
        return 1 if failed_seeds else 0
    seed = 1 if options.seed is None else options.seed
    if not options.brief:
        print(parameters_for_seed(seed))
    return 0 if run_one_seed(seed, not options.brief) else 1


def run_one_seed(seed: int, trace: bool) -> bool:
    """Run one seed, print its summary or failure, and return whether it passed. `trace` also prints every event."""
    try:
        print(SimulatedCluster(seed, trace=print if trace else None).run())
    except SimulationFailure as failure:
        print(failure.reason if trace else failure, file=sys.stderr)
        return False
    return True


def run_soak(first_seed: int | None, seconds: float, jobs: int | None) -> int:
    report = soak(fresh_seed() if first_seed is None else first_seed, seconds, print, jobs)
    print(report)
    return 1 if report.failures else 0


def run_idle_cluster(nodes: int, trace: bool) -> int:
    """Run a cluster without load or faults, and print how fast simulated time passes."""
    began = time.perf_counter()
    outcome = SimulatedCluster(1, Parameters(nodes=nodes, duration_s=600.0), trace=print if trace else None).run()
    taken_s = time.perf_counter() - began
    print(f"{outcome}; {outcome.simulated_s / 60 / taken_s:.1f} cluster-minutes per second")
    return 0


if __name__ == "__main__":
    sys.exit(main())
