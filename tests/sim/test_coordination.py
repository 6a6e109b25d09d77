"""The checks of watches and locks pass with the real client logic, and notice bugs that are planted in it."""

import re

import attrs
import pytest

from swarmtui.client.key_changes import ChangeReader, KeyChange
from swarmtui.client.locks.claim import ClaimState, LockClaim
from swarmtui.objects.operations import Put
from swarmtui.objects.records import KeyValue
from swarmtui.raft.errors import InvariantViolation
from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind
from swarmtui.sim.checkers.lock_history import LockHold, check_holds
from swarmtui.sim.checkers.watch_history import Watched, check_watch
from swarmtui.sim.cluster import SimulatedCluster, SimulationFailure
from swarmtui.sim.scenarios import ATTESTED_FROM, LOCKS_FROM, parameters_for_seed
from tests.sim.busy_clients import BUSY, SEEDS

SHARING = attrs.evolve(BUSY, duration_s=3.0, clients=3, client_rate=10.0, keys=5, watchers=3, contenders=3)


def first_failure() -> str:
    for seed in range(SEEDS):
        try:
            SimulatedCluster(seed, SHARING).run()
        except SimulationFailure as failure:
            return failure.reason
    return "nothing was noticed"


def test_runs_include_watch_gaps_and_several_lock_holders():
    counts = dict(SimulatedCluster(0, SHARING).run().counts)
    assert counts["watched changes"] > counts["watched changes missed"] > 0
    assert counts["locks held"] > 5


@pytest.mark.slow
def test_no_fixed_seed_with_a_lock_violates_an_invariant():
    for seed in range(LOCKS_FROM, LOCKS_FROM + 20):
        if parameters_for_seed(seed).contenders:
            SimulatedCluster(seed).run()


def test_watchers_do_not_change_a_run():
    """Otherwise the regression seeds would test something else."""
    seed = next(seed for seed in range(ATTESTED_FROM, LOCKS_FROM) if parameters_for_seed(seed).watchers)
    unwatched = SimulatedCluster(seed, attrs.evolve(parameters_for_seed(seed), watchers=0)).run()
    watched = SimulatedCluster(seed).run()
    assert (watched.digest, watched.simulated_s) == (unwatched.digest, unwatched.simulated_s)


@pytest.mark.slow
def test_a_gap_without_its_marker_is_noticed(monkeypatch: pytest.MonkeyPatch):
    receive = ChangeReader.receive
    monkeypatch.setattr(ChangeReader, "receive", lambda reader, part: [one for one in receive(reader, part) if one.key])
    assert re.search("a watch reports every gap|a gap leaves no outdated key", first_failure())


@pytest.mark.slow
def test_a_waiter_that_overlooks_its_own_lease_is_noticed(monkeypatch: pytest.MonkeyPatch):
    standing = LockClaim.standing

    def overlook(claim: LockClaim, keys) -> ClaimState:
        return ClaimState.WAITING if standing(claim, keys) is ClaimState.HOLDING else standing(claim, keys)

    monkeypatch.setattr(LockClaim, "standing", overlook)
    assert "every waiter gets the lock" in first_failure()


@pytest.mark.slow
def test_taking_the_lock_without_a_comparison_is_noticed(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(LockClaim, "_create", lambda claim, key: Put(key, b"", None, claim.lease.id))
    assert re.search("a lock has one holder|fencing tokens increase", first_failure())


def put(key: str, version: int, missed: bool = False) -> KeyChange:
    return KeyChange(key, KeyValue(key, version, 0.0, 0.0, b"%d" % version), version, missed)


def deletion(key: str, version: int, missed: bool = False) -> KeyChange:
    return KeyChange(key, None, version, missed)


@pytest.mark.parametrize(
    ("changes", "broken"),
    [
        ([deletion("a", 6), put("b", 7), put("b", 8)], ""),
        ([put("b", 7, True), deletion("a", 7, True), put("b", 8)], ""),
        ([put("b", 7, True), deletion("", 7, True), put("b", 8)], ""),
        ([put("b", 7), put("b", 8)], "reports every gap"),
        ([deletion("a", 6), put("b", 7)], "reports every gap"),
        ([put("b", 7, True), put("b", 8)], "leaves no outdated key"),
        ([deletion("a", 8, True)], "ends with the current keys"),
        ([put("b", 7), deletion("a", 6), put("b", 8)], "in order"),
        ([deletion("a", 6), put("b", 7), put("b", 7), put("b", 8)], "each change once"),
        ([deletion("a", 6), put("b", 7), put("b", 8), put("c", 9)], "only real changes"),
    ],
)
def test_a_violation_of_each_watch_rule_is_noticed(changes: list[KeyChange], broken: str):
    history = [
        Operation(client="c", key=key, kind=kind, began=0.0, ending=OperationEnding.DONE, value=value, version=version)
        for key, kind, value, version in [
            ("a", OperationKind.DELETE, None, 6),
            ("b", OperationKind.PUT, b"7", 7),
            ("b", OperationKind.PUT, b"8", 8),
        ]
    ]
    watch = Watched("w", "", 5, {"a": 4}, changes, final={"b": 8})
    if broken:
        with pytest.raises(InvariantViolation, match=broken):
            check_watch(watch, history)
    else:
        check_watch(watch, history)


@pytest.mark.parametrize(
    ("second", "waiting", "broken"),
    [
        (LockHold("b", 1.5, 3.0, 9), [], "one holder"),
        (LockHold("b", 2.0, 3.0, 5), [], "tokens increase"),
        (LockHold("b", 2.0, 3.0, 9), ["c"], "every waiter"),
    ],
)
def test_a_violation_of_each_lock_rule_is_noticed(second: LockHold, waiting: list[str], broken: str):
    with pytest.raises(InvariantViolation, match=broken):
        check_holds([second, LockHold("a", 1.0, 2.0, 5)], waiting)
