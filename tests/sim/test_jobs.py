"""Simulated jobs under random commands, node crashes, leader changes and clock changes."""

from collections import Counter

import pytest

from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.parameters import Parameters
from swarmtui.sim.scheduling.jobs import JOB_MODES

pytestmark = pytest.mark.slow

WILD = Parameters(
    duration_s=15.0, services=1, varied=True, with_store=True, kills_rate=0.2, partitions_rate=0.1, transfers_rate=0.3
)


@pytest.fixture(autouse=True)
def only_jobs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("swarmtui.sim.scheduling.operator.MODES", JOB_MODES)


def run(seeds: range) -> Counter[str]:
    counts: Counter[str] = Counter()
    for seed in seeds:
        cluster = SimulatedCluster(seed, WILD)
        cluster.run()
        counts += cluster.counts
    return counts


@pytest.mark.parametrize("seeds", [range(2), pytest.param(range(2, 30), marks=pytest.mark.soak)])
def test_job_runs_complete_despite_faults(seeds):
    counts = run(seeds)
    assert counts["leaderships"] > len(seeds)
    assert all(counts[what] for what in ("runs over", "runs by schedule", "clocks set"))


@pytest.mark.release
@pytest.mark.parametrize(
    ("place", "planted", "rule"),
    [
        ("objects.specs.ReplicatedJobMode.at_once", 9, "no more at once than allowed"),
        ("manager.orchestrator.timetable.FREQUENT_CORRECTION_S", 1e9, "completed, not"),
        ("manager.orchestrator.timetable.next_time", lambda schedule, zone, after: after, "a time gives one run"),
    ],
)
def test_a_planted_fault_is_noticed(monkeypatch, place, planted, rule):
    monkeypatch.setattr(f"swarmtui.{place}", planted)
    with pytest.raises(SimulationFailure, match=rule):
        run(range(40))
