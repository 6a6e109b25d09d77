"""The role manager with a fake Raft membership: promotion, demotion, refusals and removed members."""

from __future__ import annotations

import itertools

import attrs
import pytest

from swarmtui.manager.membership import (
    AddMember,
    Membership,
    MembershipRequest,
    Memberships,
    MoveMember,
    Refusal,
    RemoveMember,
)
from swarmtui.manager.reconciler import Moment
from swarmtui.manager.roles import (
    HANDOVER_PAUSE_FIRST_S,
    HANDOVER_PAUSE_MAX_S,
    POLL_INTERVAL_S,
    RETRY_FIRST_S,
    RETRY_MAX_S,
    TRANSIENT_RULES,
    RoleManager,
)
from swarmtui.objects import codec
from swarmtui.objects.operations import Create, Operation, Remove, Transaction, Update, Verdict
from swarmtui.objects.records import Cluster, Node, NodeStatus
from swarmtui.objects.specs import NodeSpec
from swarmtui.objects.states import NodeRole, NodeState
from swarmtui.objects.transactions import encode_transactions
from swarmtui.raft.reasons import REASONS
from swarmtui.store import Store

QUORUM = Refusal("quorum", "after this change 2 voters decide, 2 of them are needed, and n1 hears 1 (n1; not n3)")


class Table:
    """A Raft membership that changes only when a test grants a request."""

    def __init__(self, *names: str) -> None:
        self.current = {name: Membership(name, name, f"h:{name}") for name in names}
        self.removed: set[str] = set()
        self.settled = True
        self.ready: set[str] = set()

    def memberships(self) -> Memberships:
        return Memberships(tuple(self.current.values()), frozenset(self.removed), self.settled)

    def is_ready(self, node_id: str) -> bool:
        return node_id in self.ready

    def grant(self, request: MembershipRequest) -> None:
        match request:
            case RemoveMember(membership):
                del self.current[membership.id]
                self.removed.add(membership.id)
            case AddMember(membership) | MoveMember(membership):
                self.current[membership.id] = membership


class RoleManagerHarness:
    """The real store and role manager, with three managers and a worker `w`."""

    def __init__(self) -> None:
        self.store = Store()
        self.table = Table("n1", "n2", "n3")
        self.now = 100.0
        self.write(Create(Cluster(id="c", name="c")))
        for name in ("n1", "n2", "n3", "w"):
            role = NodeRole.WORKER if name == "w" else NodeRole.MANAGER
            status = NodeStatus(NodeState.READY, address=f"h:{name}")
            self.write(Create(Node(id=name, spec=NodeSpec(name=name, role=role), role=role, status=status)))
        self.roles = RoleManager(self.store, lambda: "", self.table)
        self.watch = self.store.watch()
        self.roles.rescan(self.moment)

    @property
    def moment(self) -> Moment:
        return Moment(self.now, self.now)

    def write(self, *operations: Operation) -> Verdict:
        data = encode_transactions([codec.encode(Transaction(operations))], self.now if hasattr(self, "now") else 0)
        return self.store.apply(self.store.index + 1, 1, data)[0].verdict

    def node(self, name: str) -> Node:
        found = self.store.get(Node, name)
        assert found is not None
        return found

    def want(self, name: str, role: NodeRole) -> None:
        node = self.node(name)
        spec = attrs.evolve(node.spec, role=role)
        assert self.write(Update(attrs.evolve(node, spec=spec), spec_version=node.spec_version)) is Verdict.DONE

    def step(self) -> list[MembershipRequest]:
        """Reconcile once, apply the decisions and return the membership requests."""
        for change in self.watch.take():
            if change.table in self.roles.tables:
                self.roles.on_change(change, self.moment)
        for decision in self.roles.step(self.moment):
            self.roles.on_outcome(decision, self.write(*decision.operations), self.moment)
        return self.roles.take_membership_requests()

    def settle(self) -> list[MembershipRequest]:
        """Grant every request until nothing more happens, and return the requests."""
        granted: list[MembershipRequest] = []
        for _ in range(20):
            version = self.store.index
            requests = self.step()
            for request in requests:
                self.table.grant(request)
                granted.append(request)
                self.roles.on_membership_result(None, self.moment)
            if not requests and self.store.index == version:
                return granted
        raise AssertionError("it never settles")

    def narrations(self) -> list[str]:
        said = [narration.text for narration in self.roles.narrations]
        self.roles.narrations.clear()
        return said


@pytest.fixture
def world() -> RoleManagerHarness:
    return RoleManagerHarness()


def test_nothing_is_requested_when_roles_and_members_agree(world: RoleManagerHarness):
    index = world.store.index
    assert world.settle() == []
    assert world.store.index == index


def test_a_promoted_worker_joins_once_it_connects_as_a_manager(world: RoleManagerHarness):
    world.want("w", NodeRole.MANAGER)
    assert world.settle() == []
    assert (world.node("w").role, world.node("w").member_id) == (NodeRole.MANAGER, "w.1")
    assert any("to connect as a manager before it joins" in text for text in world.narrations())
    world.table.ready.add("w")
    world.roles.rescan(world.moment)
    assert world.settle() == [AddMember(Membership("w.1", "w", "h:w", votes=False))]


def test_a_demoted_manager_keeps_its_role_until_its_removal_is_committed(world: RoleManagerHarness):
    """If it became a worker any earlier, it would delete a log and a vote that still count."""
    world.want("n3", NodeRole.WORKER)
    (request,) = world.step()
    assert request == RemoveMember(Membership("n3", "n3", "h:n3"))
    assert world.node("n3").role is NodeRole.MANAGER
    world.table.grant(request)
    world.table.settled = False  # appended, but not committed
    world.roles.on_membership_result(None, world.moment)
    world.step()
    assert world.node("n3").role is NodeRole.MANAGER
    world.table.settled = True
    world.now += POLL_INTERVAL_S
    world.step()
    assert world.node("n3").role is NodeRole.WORKER


def test_a_node_that_is_promoted_again_gets_a_new_member_id(world: RoleManagerHarness):
    for number in (1, 2):
        world.want("n3", NodeRole.WORKER)
        world.settle()
        assert world.node("n3").role is NodeRole.WORKER
        world.want("n3", NodeRole.MANAGER)
        world.table.ready.add("n3")
        world.settle()
        assert [one.id for one in world.table.memberships().of_node("n3")] == [f"n3.{number}"]


def test_a_refusal_is_logged_once_and_retried_with_backoff(world: RoleManagerHarness):
    world.want("n3", NodeRole.WORKER)
    asked = []
    for _ in range(200):
        for _request in world.step():
            asked.append(world.now)
            world.roles.on_membership_result(QUORUM, world.moment)
        world.now += RETRY_FIRST_S
    said = [text for text in world.narrations() if "postponed" in text]
    assert len(said) == 1
    assert "after this change 2 voters decide, 2 of them are needed" in said[0]
    pauses = [later - earlier for earlier, later in itertools.pairwise(asked)]
    assert pauses == sorted(pauses)
    assert max(pauses) > 10 * RETRY_FIRST_S
    assert max(pauses) <= RETRY_MAX_S + 2 * RETRY_FIRST_S
    assert world.node("n3").role is NodeRole.MANAGER


LEAVES = Refusal("leader-leaves", "n1 leads and would leave: leadership is being handed to n2, ask again there")
HANDED = Refusal("transfer", "leadership is being handed to n2")


class HandsOverInVain:
    """Refuses requests like a Raft leader that must leave, but whose leadership transfers always time out."""

    def __init__(self, transfer_s: float = 1.0) -> None:
        self.transfer_s = transfer_s
        self.begun: list[float] = []

    def answer(self, now: float) -> Refusal:
        if self.begun and now < self.begun[-1] + self.transfer_s:
            return HANDED
        self.begun.append(now)
        return LEAVES


def test_a_failing_leadership_handover_is_retried_with_backoff(world: RoleManagerHarness):
    """A handover blocks writes, so retrying at once would block them forever."""
    world.want("n1", NodeRole.WORKER)
    consensus = HandsOverInVain()
    for _ in range(2000):
        for _request in world.step():
            world.roles.on_membership_result(consensus.answer(world.now), world.moment)
        world.now += RETRY_FIRST_S
    first, *pauses = [later - earlier for earlier, later in itertools.pairwise(consensus.begun)]
    assert first < 2 * consensus.transfer_s  # the first retry is immediate
    step_s = 2 * RETRY_FIRST_S
    assert pauses[:3] == pytest.approx([HANDOVER_PAUSE_FIRST_S * factor for factor in (1, 2, 4)], abs=step_s)
    assert pauses[3:] == pytest.approx([HANDOVER_PAUSE_MAX_S] * len(pauses[3:]), abs=step_s)
    said = world.narrations()
    assert said[0].endswith("ask again there; retrying")
    assert said[1].endswith("ask again there; no manager has taken over yet, retrying in 5 s")
    assert said[2].endswith("ask again there; no manager has taken over yet, retrying in 10 s")
    assert len(said) == len(consensus.begun)


def test_cancelling_a_demotion_resets_the_handover_backoff(
    world: RoleManagerHarness,
):
    world.want("n1", NodeRole.WORKER)
    consensus = HandsOverInVain()
    for _ in range(100):
        for _request in world.step():
            world.roles.on_membership_result(consensus.answer(world.now), world.moment)
        world.now += RETRY_FIRST_S
    world.want("n1", NodeRole.MANAGER)
    assert world.settle() == []
    world.want("n1", NodeRole.WORKER)
    assert len(world.step()) == 1


def test_a_cancelled_demotion_is_not_retried(world: RoleManagerHarness):
    world.want("n3", NodeRole.WORKER)
    assert world.step()
    world.roles.on_membership_result(QUORUM, world.moment)
    world.want("n3", NodeRole.MANAGER)
    world.now += RETRY_MAX_S
    assert world.settle() == []
    assert "n3" in world.table.current


def test_only_one_request_is_in_flight_at_a_time(world: RoleManagerHarness):
    world.want("n3", NodeRole.WORKER)
    world.want("n2", NodeRole.WORKER)
    first = world.step()
    assert len(first) == 1
    assert world.step() == []
    world.table.grant(first[0])
    world.roles.on_membership_result(None, world.moment)
    assert len(world.settle()) == 1
    assert set(world.table.current) == {"n1"}


def test_the_member_of_a_removed_node_is_removed(world: RoleManagerHarness):
    world.write(Remove(Node.TABLE, "n3"))
    assert world.settle() == [RemoveMember(Membership("n3", "n3", "h:n3"))]


def test_a_changed_address_is_copied_to_the_member(world: RoleManagerHarness):
    node = world.node("n2")
    moved = attrs.evolve(node, status=attrs.evolve(node.status, address="h:elsewhere"))
    world.write(Update(moved, version=node.version))
    assert world.settle() == [MoveMember(Membership("n2", "n2", "h:elsewhere"))]
    assert world.settle() == []


def test_a_removed_member_rejoins_only_after_demotion_and_promotion(world: RoleManagerHarness):
    """After a recovery, its log may hold entries that the others have lost, so only a user may discard it."""
    world.table.grant(RemoveMember(world.table.current["n3"]))
    world.table.ready.add("n3")
    world.roles.rescan(world.moment)
    assert world.settle() == []
    assert any(
        "was removed from the Raft cluster" in text and "swarmtui node demote n3" in text for text in world.narrations()
    )
    world.want("n3", NodeRole.WORKER)
    world.settle()
    assert world.node("n3").role is NodeRole.WORKER
    world.want("n3", NodeRole.MANAGER)
    assert world.settle() == [AddMember(Membership("n3.1", "n3", "h:n3", votes=False))]


def test_roles_do_not_change_during_a_cluster_shutdown(world: RoleManagerHarness):
    cluster = world.store.all(Cluster)[0]
    world.write(Update(attrs.evolve(cluster, shutting_down=True), version=cluster.version))
    world.want("n3", NodeRole.WORKER)
    assert world.settle() == []
    cluster = world.store.all(Cluster)[0]
    world.write(Update(attrs.evolve(cluster, shutting_down=False), version=cluster.version))
    assert len(world.settle()) == 1


def test_all_transient_rules_exist_in_raft() -> None:
    assert {name.partition("/")[0] for name in REASONS} >= TRANSIENT_RULES
