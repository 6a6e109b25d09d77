"""Simulated transfers keep their total, and only that check notices a write that is applied in part."""

from collections import Counter

import attrs
import pytest

from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.scenarios import ATTESTED_FROM, BANK_FROM, parameters_for_seed
from swarmtui.sim.soak import FRESH_SEEDS
from swarmtui.store.transaction_rules import Draft
from tests.sim.busy_clients import BUSY

pytestmark = pytest.mark.slow
BANKING = attrs.evolve(BUSY, duration_s=3.0, clients=2, client_rate=10.0, tellers=3)


def run_seeds(parameters) -> Counter[str]:
    counts: Counter[str] = Counter()
    for seed in range(3):
        counts.update(dict(SimulatedCluster(seed, parameters).run().counts))
    return counts


def test_competing_transfers_keep_the_total():
    counts = run_seeds(BANKING)
    assert counts["bank totals checked"] > counts["bank writes done"] > 20
    assert counts["bank writes conflict"] > 5


def test_only_the_bank_notices_a_torn_write(monkeypatch):
    monkeypatch.setattr(Draft, "roll_back", lambda draft: None)
    run_seeds(attrs.evolve(BANKING, tellers=0))
    with pytest.raises(SimulationFailure, match="transfers keep the total"):
        run_seeds(BANKING)


def test_new_seeds_include_runs_with_a_bank():
    seeds = [seed for seed in range(BANK_FROM, BANK_FROM + 10) if parameters_for_seed(seed).tellers]
    assert max(seeds) < ATTESTED_FROM + FRESH_SEEDS
    runs = [SimulatedCluster(seed).run() for seed in seeds]
    assert any("bank writes done" in dict(run.counts) for run in runs)
