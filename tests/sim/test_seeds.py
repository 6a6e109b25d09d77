"""Runs the simulator on fixed seeds and on every seed that ever failed, and checks that it is deterministic.

`-m soak` also runs 2,000 new seeds, in batches; replay a failure with `python -m swarmtui.sim --seed N`.
SWARMTUI_SIM_SEED sets the first seed, and SWARMTUI_SIM_SEEDS the count.
"""

import hashlib
import math
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import attrs
import pytest

from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.parameters import Parameters, draw_parameters
from swarmtui.sim.scenarios import ATTESTED_FROM, SCENARIOS_FROM, parameters_for_seed
from swarmtui.sim.soak import fresh_seed, soak

FRESH_RUNS = int(os.environ.get("SWARMTUI_SIM_SEEDS", "2000"))
BATCH_RUNS = 20
FRESH_HUNG_S = 120 + 4 * BATCH_RUNS  # only ends a simulator that hangs
FRESH_SEED = int(os.environ.get("SWARMTUI_SIM_SEED", fresh_seed()))
WORKERS_END_S = 20.0  # a worker exits only after finishing its current seed
KNOWN = [
    int(line.split()[0])
    for line in Path(__file__).with_name("seeds.txt").read_text().splitlines()
    if line.strip() and not line.startswith("#")
]


@pytest.mark.parametrize(
    "offsets",
    [
        range(10),
        pytest.param(range(10, 40), marks=pytest.mark.slow),
        pytest.param(range(40, 160), marks=pytest.mark.soak),
    ],
    ids=str,
)
def test_no_fixed_seed_violates_an_invariant(offsets):
    for offset in offsets:
        SimulatedCluster(ATTESTED_FROM + offset).run()  # a failure names its seed


@pytest.mark.soak
@pytest.mark.timeout(FRESH_HUNG_S)
@pytest.mark.parametrize("offset", range(0, FRESH_RUNS, BATCH_RUNS))
def test_fresh_seeds(offset):
    runs = min(BATCH_RUNS, FRESH_RUNS - offset)
    report = soak(FRESH_SEED + offset, math.inf, lambda text: None, jobs=1, failures_max=1, runs=runs)
    print(f"\nsimulated: {report.ran} of {runs} seeds; {report}")
    assert not report.failures, report.failures[0].failure
    assert report.ran == runs


@pytest.mark.slow
def test_no_worker_outlives_a_soak_that_is_killed():
    """The workers keep the soak's standard output open for as long as they live."""
    code = (
        "from swarmtui.sim import soak; soak.REPORT_EVERY_S = 0; soak.soak(1, 60, lambda line: print(line, "
        "flush=True), 2)"
    )
    with subprocess.Popen([sys.executable, "-c", code], stdout=subprocess.PIPE) as soaking:
        assert soaking.stdout is not None
        assert soaking.stdout.readline(), "its workers run, and it reports"
        soaking.kill()
        ended = threading.Thread(target=soaking.stdout.read, daemon=True)
        ended.start()
        ended.join(WORKERS_END_S)
        assert not ended.is_alive()


@pytest.mark.parametrize("seed", KNOWN)
@pytest.mark.slow
def test_a_regression_seed_passes(seed):
    SimulatedCluster(seed).run()


def trace_hash(seed: int) -> tuple[str, int]:
    sha, lines = hashlib.sha256(), 0

    def trace(line: str) -> None:
        nonlocal lines
        sha.update(line.encode() + b"\n")
        lines += 1

    SimulatedCluster(seed, trace=trace).run()
    return sha.hexdigest(), lines


@pytest.mark.slow
@pytest.mark.parametrize("seed", [3, 17, 21, 30])
def test_S60_same_seed_gives_the_same_trace(seed):
    first, second = trace_hash(seed), trace_hash(seed)
    assert first == second
    assert first[1] > 1000


@pytest.mark.slow
def test_a_run_does_not_depend_on_the_hash_seed():
    """Sets are ordered differently in each process, which must not affect what the manager's loops propose."""
    command = [sys.executable, "-m", "swarmtui.sim", "--seed", "14", "--brief"]
    outcomes = {
        subprocess.run(command, env={**os.environ, "PYTHONHASHSEED": hashing}, capture_output=True, check=True).stdout
        for hashing in ("1", "3")
    }
    assert len(outcomes) == 1


def test_seeds_below_the_scenario_range_get_unbiased_parameters():
    assert all(parameters_for_seed(seed) == draw_parameters(seed) for seed in KNOWN if seed < SCENARIOS_FROM)
    assert any(parameters_for_seed(SCENARIOS_FROM + n) != draw_parameters(SCENARIOS_FROM + n) for n in range(3))


def drawn_parameters(seed: int) -> list[str]:
    """Return the parameters that differ from their defaults, so that adding an undrawn one does not change the
    result.
    """

    def differing(drawn: object, default: object, name: str) -> Iterator[str]:
        if attrs.has(type(drawn)):
            for field in attrs.fields(type(drawn)):
                yield from differing(getattr(drawn, field.name), getattr(default, field.name), f"{name}.{field.name}")
        elif drawn != default:
            yield f"{name}={drawn:.9g}" if isinstance(drawn, float) else f"{name}={drawn}"

    return sorted(differing(draw_parameters(seed), Parameters(), ""))


@pytest.mark.parametrize(("seed", "digest"), [(17, "30517a8f22b76604"), (482070582, "e077844a7f6653a0")])
def test_a_regression_seed_keeps_its_parameters(seed, digest):
    """Otherwise the seeds in seeds.txt would test something else. The second seed has services, the last draw."""
    figures = drawn_parameters(seed)
    assert hashlib.sha256("\n".join(figures).encode()).hexdigest()[:16] == digest, figures


def test_tracing_does_not_change_a_run():
    seed = 16
    assert SimulatedCluster(seed).run() == SimulatedCluster(seed, trace=lambda line: None).run()


def test_quiet_cluster_elects_once_and_sends_heartbeats_only():
    outcome = SimulatedCluster(1, Parameters(nodes=3, duration_s=60.0)).run()
    assert outcome.term == 2
    assert outcome.events < 60 * 10 * 2 * 4  # two messages per peer and heartbeat, plus the timers
