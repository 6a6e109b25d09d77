"""What is predicted about writes while links are cut, compared with what the Raft core does in the simulator."""

from itertools import combinations, permutations

import pytest

from swarmtui.health.managers.connectivity import Connectivity, WriteAvailability
from swarmtui.health.managers.quorum import QuorumState
from swarmtui.objects.membership import majority
from swarmtui.sim.cluster import SimulatedCluster
from swarmtui.sim.parameters import Parameters

SETTLE_S = 4.0  # several election timeouts


def connectivity(size: int, cuts: str) -> Connectivity:
    """Return `size` managers that n1 leads. `cuts` is like `12 13`, for the links n1-n2 and n1-n3."""
    pairs = frozenset(frozenset(f"n{digit}" for digit in pair) for pair in cuts.split())
    return Connectivity(frozenset(f"n{number + 1}" for number in range(size)), majority(size), pairs, "n1")


@pytest.mark.parametrize(
    ("size", "cuts", "tolerance"),
    [
        (3, "", "1 may fail"),
        (3, "23", "one more failure may stop writes"),
        (3, "12", "one more failure may stop writes"),
        (3, "13 23", "one more failure stops writes"),
        (5, "45", "1 may fail"),
        (5, "12 13", "1 may fail"),
        (5, "14 15 24 25 34 35", "one more failure stops writes"),
        (5, "23 24 25 34 35 45", "one more failure may stop writes"),
        (15, "23", "6 may fail"),  # of eight survivors, n2 and n3 may have the newest logs
    ],
)
def test_tolerance_assumes_that_the_most_important_voters_fail(size, cuts, tolerance):
    found = connectivity(size, cuts)
    assert QuorumState(size, found.reach, held=True, connectivity=found).tolerance == tolerance


def all_cuts(size: int) -> list[str]:
    """Return every set of cut links, except those that differ only in the names of the followers."""
    digits = "12345"[:size]
    links = list(map("".join, combinations(digits, 2)))
    renamings = [str.maketrans(digits[1:], "".join(order)) for order in permutations(digits[1:])]
    renamed = [{link: "".join(sorted(link.translate(table))) for link in links} for table in renamings]
    sets = (cuts for count in range(len(links) + 1) for cuts in combinations(links, count))
    return sorted({min(" ".join(sorted(map(names.get, cuts))) for names in renamed) for cuts in sets})


def commits(cluster: SimulatedCluster) -> bool:
    """Whether a write is committed once the managers have had time to notice the faults."""
    cluster.run_until(cluster.now + SETTLE_S / 2)
    before = len(cluster.observer.committed)
    return cluster.run_until(cluster.now + SETTLE_S, lambda: len(cluster.observer.committed) > before)


def compare_with_raft(size: int, cuts: str, killed: tuple[str, ...], seed: int) -> set[tuple[WriteAvailability, bool]]:
    """Cut the links, then kill the managers. Return each step's prediction, and whether writes went on."""
    predicted = connectivity(size, cuts)
    cluster = SimulatedCluster(seed, Parameters(nodes=size, duration_s=1000.0, fault_s=1e9, proposals_rate=5.0))
    cluster.begin()
    cluster.run_until(0.5)
    assert cluster.leader is cluster.nodes["n1"]
    cluster.network.cuts |= {path for pair in predicted.cuts for path in permutations(pair)}
    outcomes = {(predicted.writes, commits(cluster))}
    predicted = Connectivity(
        predicted.live, predicted.needed, predicted.cuts, cluster.leader.id if cluster.leader else ""
    )
    for name in killed:
        cluster.faults.node_faults.crash(cluster.nodes[name])
    works = commits(cluster)
    assert works or len(killed) > predicted.may_fail, (cuts, killed)
    outcomes.add((predicted.without(killed).writes, works))
    assert not outcomes & {(WriteAvailability.CONTINUE, False), (WriteAvailability.STOP, True)}, (cuts, killed)
    return outcomes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("size", "failures"),
    [(3, 1), pytest.param(5, 1, marks=pytest.mark.release), pytest.param(5, 2, marks=pytest.mark.release)],
)
def test_raft_does_what_is_predicted_for_every_set_of_cuts(size, failures):
    outcomes = set()
    for seed, cuts in enumerate(all_cuts(size)):
        for killed in combinations(sorted(connectivity(size, "").live), failures):
            outcomes |= compare_with_raft(size, cuts, killed, seed)
    assert outcomes >= {(WriteAvailability.CONTINUE, True), (WriteAvailability.STOP, False)}
    if size == 5:  # "may" is needed: both happen
        assert outcomes >= {(WriteAvailability.MAY_STOP, True), (WriteAvailability.MAY_STOP, False)}
