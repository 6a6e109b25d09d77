"""Checks every claim of the console against the simulator's true state, under random faults.

SWARMTUI_ONLOOKER_SEEDS sets the number of seeds, and SWARMTUI_ONLOOKER_SEED the first one.
"""

import os
import random

import pytest

from swarmtui.health.managers.quorum import QuorumState
from swarmtui.raft.options import RaftOptions
from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.parameters import Parameters
from tests.console.support.onlooker import Onlooker

CALM_S = 60.0  # by then every service of a healed cluster has all its tasks
FIRST = int(os.environ.get("SWARMTUI_ONLOOKER_SEED", "1"))
SEEDS = int(os.environ.get("SWARMTUI_ONLOOKER_SEEDS", "6"))
VOTER_REMOVED = 15  # a seed that removes a voter that elected the leader
BROKEN_CONNECTION = 3092  # a seed in which a leader loses its majority for 15 ms through a reset connection


def parameters(seed: int) -> Parameters:
    """Return random parameters that enable each kind of fault in about half of the runs."""
    rng = random.Random(f"looked at {seed}")

    def sometimes(rate: float) -> float:
        return rng.choice([0.0, rate])

    slow, members_change = rng.random() < 0.3, rng.random() < 0.3
    return Parameters(
        nodes=rng.choice([3, 5, 5]),
        duration_s=9.0,
        options=RaftOptions(heartbeat_s=0.5, election_timeout_s=3.0) if slow else RaftOptions(),
        proposals_rate=10.0,
        kills_rate=sometimes(0.4),
        partitions_rate=sometimes(0.4),
        one_way_rate=sometimes(0.3),
        pauses_rate=sometimes(0.3),
        stale_leaders_rate=sometimes(0.2),
        resets_rate=sometimes(0.5),
        transfers_rate=sometimes(0.2),
        fault_s=rng.choice([0.5, 2.0, 4.0]),
        snapshot_entries=rng.choice([40, 1000]),
        changes_rate=0.4 if members_change else 0.0,
        services=0 if members_change else 2,  # services need a fixed set of nodes
        with_store=True,
    )


@pytest.mark.slow
@pytest.mark.parametrize("seed", [*range(FIRST, FIRST + SEEDS), BROKEN_CONNECTION, VOTER_REMOVED])
def test_the_console_makes_no_false_claim_under_random_faults(seed: int) -> None:
    cluster = SimulatedCluster(seed, parameters(seed))
    onlooker = Onlooker(cluster, has_host=seed % 2 == 0, late_s=[0.005, 0.15][seed // 2 % 2])
    cluster.begin()
    onlooker.begin()
    cluster.run_until(cluster.parameters.duration_s)
    # Reporting "unknown" throughout would pass the checks, so the healed cluster must be fully known.
    cluster.healing.end_faults()
    onlooker.gaps = False
    cluster.run_until(cluster.now + 3 * cluster.parameters.options.election_timeout_s)  # the leader may still step down
    cluster.healing.run_until_recovered()
    while cluster.parameters.services and cluster.scheduling._why_not_converged() and cluster.now < CALM_S:
        cluster.run_until(cluster.now + 0.5)
    cluster.run_until(cluster.now + 2.0)
    snapshot = onlooker.model.snapshot(onlooker.wall)
    leader = cluster.leader
    assert leader is not None
    assert leader.core is not None
    voters = len(leader.core.members.voters)
    assert snapshot.leadership.name == leader.id
    assert snapshot.quorum == QuorumState(voters, voters, held=True)
    assert {task.id for task in snapshot.tasks if task.is_running} == onlooker.history[-1].tasks
    assert onlooker.checks > 90
