"""The role manager with a fake Raft membership: promotion, demotion, refusals and removed members."""

import itertools

import attrs
import pytest

from swarmtui.manager.membership import (
    AddMember,
    Membership,
    MembershipRefusal,
    MembershipRequest,
    Memberships,
    MoveMember,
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
from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Create, Operation, Remove, Transaction, Update, Verdict
from swarmtui.objects.records import Cluster, Node, NodeStatus
from swarmtui.objects.specs import NodeSpec
from swarmtui.objects.states import NodeRole, NodeState
from swarmtui.raft.reasons import REASONS
from swarmtui.store import Store

QUORUM = MembershipRefusal(
    "quorum", "after this change 2 voters decide, 2 of them are needed, and n1 hears 1 (n1; not n3)"
)


class FakeMembership:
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
        self.table = FakeMembership("n1", "n2", "n3")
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
def harness() -> RoleManagerHarness:
    return RoleManagerHarness()


def test_nothing_is_requested_when_roles_and_members_agree(harness: RoleManagerHarness):
    index = harness.store.index
    assert harness.settle() == []
    assert harness.store.index == index


def test_a_promoted_worker_joins_once_it_connects_as_a_manager(harness: RoleManagerHarness):
    harness.want("w", NodeRole.MANAGER)
    assert harness.settle() == []
    assert (harness.node("w").role, harness.node("w").member_id) == (NodeRole.MANAGER, "w.1")
    assert any("to connect as a manager before it joins" in text for text in harness.narrations())
    harness.table.ready.add("w")
    harness.roles.rescan(harness.moment)
    assert harness.settle() == [AddMember(Membership("w.1", "w", "h:w", votes=False))]


def test_a_demoted_manager_keeps_its_role_until_its_removal_is_committed(harness: RoleManagerHarness):
    """If it became a worker any earlier, it would delete a log and a vote that still count."""
    harness.want("n3", NodeRole.WORKER)
    (request,) = harness.step()
    assert request == RemoveMember(Membership("n3", "n3", "h:n3"))
    assert harness.node("n3").role is NodeRole.MANAGER
    harness.table.grant(request)
    harness.table.settled = False  # appended, but not committed
    harness.roles.on_membership_result(None, harness.moment)
    harness.step()
    assert harness.node("n3").role is NodeRole.MANAGER
    harness.table.settled = True
    harness.now += POLL_INTERVAL_S
    harness.step()
    assert harness.node("n3").role is NodeRole.WORKER


def test_a_node_that_is_promoted_again_gets_a_new_member_id(harness: RoleManagerHarness):
    for number in (1, 2):
        harness.want("n3", NodeRole.WORKER)
        harness.settle()
        assert harness.node("n3").role is NodeRole.WORKER
        harness.want("n3", NodeRole.MANAGER)
        harness.table.ready.add("n3")
        harness.settle()
        assert [one.id for one in harness.table.memberships().for_node("n3")] == [f"n3.{number}"]


def test_a_refusal_is_logged_once_and_retried_with_backoff(harness: RoleManagerHarness):
    harness.want("n3", NodeRole.WORKER)
    asked = []
    for _ in range(200):
        for _request in harness.step():
            asked.append(harness.now)
            harness.roles.on_membership_result(QUORUM, harness.moment)
        harness.now += RETRY_FIRST_S
    said = [text for text in harness.narrations() if "postponed" in text]
    assert len(said) == 1
    assert "after this change 2 voters decide, 2 of them are needed" in said[0]
    pauses = [later - earlier for earlier, later in itertools.pairwise(asked)]
    assert pauses == sorted(pauses)
    assert max(pauses) > 10 * RETRY_FIRST_S
    assert max(pauses) <= RETRY_MAX_S + 2 * RETRY_FIRST_S
    assert harness.node("n3").role is NodeRole.MANAGER


LEAVES = MembershipRefusal(
    "leader-leaves", "n1 leads and would leave: leadership is being handed to n2, ask again there"
)
HANDED = MembershipRefusal("transfer", "leadership is being handed to n2")


class FailingHandover:
    """Refuses requests like a Raft leader that must leave, but whose leadership transfers always time out."""

    def __init__(self, transfer_s: float = 1.0) -> None:
        self.transfer_s = transfer_s
        self.begun: list[float] = []

    def answer(self, now: float) -> MembershipRefusal:
        if self.begun and now < self.begun[-1] + self.transfer_s:
            return HANDED
        self.begun.append(now)
        return LEAVES


def test_a_failing_leadership_handover_is_retried_with_backoff(harness: RoleManagerHarness):
    """A handover blocks writes, so retrying at once would block them forever."""
    harness.want("n1", NodeRole.WORKER)
    consensus = FailingHandover()
    for _ in range(2000):
        for _request in harness.step():
            harness.roles.on_membership_result(consensus.answer(harness.now), harness.moment)
        harness.now += RETRY_FIRST_S
    first, *pauses = [later - earlier for earlier, later in itertools.pairwise(consensus.begun)]
    assert first < 2 * consensus.transfer_s  # the first retry is immediate
    step_s = 2 * RETRY_FIRST_S
    assert pauses[:3] == pytest.approx([HANDOVER_PAUSE_FIRST_S * factor for factor in (1, 2, 4)], abs=step_s)
    assert pauses[3:] == pytest.approx([HANDOVER_PAUSE_MAX_S] * len(pauses[3:]), abs=step_s)
    said = harness.narrations()
    assert said[0].endswith("ask again there; retrying")
    assert said[1].endswith("ask again there; no manager has taken over yet, retrying in 5 s")
    assert said[2].endswith("ask again there; no manager has taken over yet, retrying in 10 s")
    assert len(said) == len(consensus.begun)


def test_cancelling_a_demotion_resets_the_handover_backoff(
    harness: RoleManagerHarness,
):
    harness.want("n1", NodeRole.WORKER)
    consensus = FailingHandover()
    for _ in range(100):
        for _request in harness.step():
            harness.roles.on_membership_result(consensus.answer(harness.now), harness.moment)
        harness.now += RETRY_FIRST_S
    harness.want("n1", NodeRole.MANAGER)
    assert harness.settle() == []
    harness.want("n1", NodeRole.WORKER)
    assert len(harness.step()) == 1


def test_a_cancelled_demotion_is_not_retried(harness: RoleManagerHarness):
    harness.want("n3", NodeRole.WORKER)
    assert harness.step()
    harness.roles.on_membership_result(QUORUM, harness.moment)
    harness.want("n3", NodeRole.MANAGER)
    harness.now += RETRY_MAX_S
    assert harness.settle() == []
    assert "n3" in harness.table.current


def test_only_one_request_is_in_flight_at_a_time(harness: RoleManagerHarness):
    harness.want("n3", NodeRole.WORKER)
    harness.want("n2", NodeRole.WORKER)
    first = harness.step()
    assert len(first) == 1
    assert harness.step() == []
    harness.table.grant(first[0])
    harness.roles.on_membership_result(None, harness.moment)
    assert len(harness.settle()) == 1
    assert set(harness.table.current) == {"n1"}


def test_the_member_of_a_removed_node_is_removed(harness: RoleManagerHarness):
    harness.write(Remove(Node.TABLE, "n3"))
    assert harness.settle() == [RemoveMember(Membership("n3", "n3", "h:n3"))]


def test_a_changed_address_is_copied_to_the_member(harness: RoleManagerHarness):
    node = harness.node("n2")
    moved = attrs.evolve(node, status=attrs.evolve(node.status, address="h:elsewhere"))
    harness.write(Update(moved, version=node.version))
    assert harness.settle() == [MoveMember(Membership("n2", "n2", "h:elsewhere"))]
    assert harness.settle() == []


def test_a_removed_member_rejoins_only_after_demotion_and_promotion(harness: RoleManagerHarness):
    """After a recovery, its log may hold entries that the others have lost, so only a user may discard it."""
    harness.table.grant(RemoveMember(harness.table.current["n3"]))
    harness.table.ready.add("n3")
    harness.roles.rescan(harness.moment)
    assert harness.settle() == []
    assert any(
        "was removed from the Raft cluster" in text and "swarmtui node demote n3" in text
        for text in harness.narrations()
    )
    harness.want("n3", NodeRole.WORKER)
    harness.settle()
    assert harness.node("n3").role is NodeRole.WORKER
    harness.want("n3", NodeRole.MANAGER)
    assert harness.settle() == [AddMember(Membership("n3.1", "n3", "h:n3", votes=False))]


def test_roles_do_not_change_during_a_cluster_shutdown(harness: RoleManagerHarness):
    cluster = harness.store.all(Cluster)[0]
    harness.write(Update(attrs.evolve(cluster, shutting_down=True), version=cluster.version))
    harness.want("n3", NodeRole.WORKER)
    assert harness.settle() == []
    cluster = harness.store.all(Cluster)[0]
    harness.write(Update(attrs.evolve(cluster, shutting_down=False), version=cluster.version))
    assert len(harness.settle()) == 1


def test_all_transient_rules_exist_in_raft() -> None:
    assert {name.partition("/")[0] for name in REASONS} >= TRANSIENT_RULES
