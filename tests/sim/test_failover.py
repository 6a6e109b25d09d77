"""Failover time after the leader crashes, in virtual time, over a hundred crashes at different moments.

With refused connections as hints, the next leader commits within tens of milliseconds. It is elected in the very next
term, even on a busy machine where one vote takes longer than all early attempts together.
"""

import statistics

import pytest

from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.parameters import DiskParameters, NetworkParameters, Parameters

DEATHS = 100
TIME_SLICE_S = 0.003


def starve(cluster: SimulatedCluster, node: SimulatedNode, wait_s: float) -> None:
    """Let the node run only one time slice at a time, with `wait_s` between slices on average."""
    node.paused_since = cluster.now
    waits_s = cluster.rng.uniform(0, 2 * wait_s)
    cluster.after(waits_s, node.resume)
    cluster.after(waits_s + TIME_SLICE_S, starve, cluster, node, wait_s)


def failover(seed: int, nodes: int, wait_s: float = 0.0) -> tuple[float, int]:
    """Return the seconds and terms from the leader's crash to the next commit. Nodes wait up to `wait_s` for a CPU."""
    parameters = Parameters(
        nodes=nodes,
        fault_s=100.0,
        network=NetworkParameters(delay_min_s=0.0002, delay_mean_s=0.0003 + wait_s / 10),
        disk=DiskParameters(sync_min_s=0.0005, sync_mean_s=0.002 + wait_s / 2),
    )
    cluster = SimulatedCluster(seed, parameters)
    cluster.begin()
    cluster.run_until(1.0 + seed % DEATHS * 0.001)
    leader, committed, died_at = cluster.leader, len(cluster.observer.committed), cluster.now
    assert leader is not None
    term = leader.core.term
    cluster.faults.node_faults.crash(leader)
    for node in cluster.nodes.values():
        if wait_s and node is not leader:
            starve(cluster, node, cluster.rng.uniform(0, wait_s))
    assert cluster.run_until(died_at + 5.0, lambda: len(cluster.observer.committed) > committed)
    return cluster.now - died_at, max(node.core.term for node in cluster.nodes.values() if node.core) - term


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [3, 5])
def test_next_leader_writes_within_tens_of_milliseconds(nodes):
    stops, terms = zip(*(failover(seed, nodes) for seed in range(DEATHS)), strict=True)
    assert statistics.median(stops) < 0.03
    assert max(stops) < 0.1
    assert terms.count(1) >= 0.99 * DEATHS


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "wait_s"), [(3, 0.05), (5, 0.01), (5, 0.05)])
def test_failover_takes_one_term_even_on_slow_uneven_nodes(nodes, wait_s):
    stops, terms = zip(*(failover(seed, nodes, wait_s) for seed in range(DEATHS)), strict=True)
    assert terms.count(1) >= 0.98 * DEATHS
    assert statistics.median(stops) < Parameters().options.election_timeout_s  # no node waited for its election timer
