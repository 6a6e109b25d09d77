"""The role manager: reconciles each node's desired role with its observed role and its Raft membership.

    promote   record the role with a new member ID -> the node gets a manager's certificate and connects with it
              -> add it as a learner -> Raft makes it a voter once it has caught up
    demote    remove its member (a leader hands over first; Raft refuses if the quorum would be lost)
              -> wait until that is committed -> record the role -> the node deletes its log
    remove    remove the member of a node that has no record
    move      copy a changed name or address to the member

This order is swarmkit's (role_manager.go), and safety depends on it: no voter deletes its log, and no member is added
before it can communicate. A node that is promoted again joins under a new member ID.

Like Raft, this loop makes one change at a time. A refused request is logged once and retried with backoff. A failed
leadership handover is retried with longer delays, because each attempt blocks writes.
"""

from collections.abc import Callable
from typing import ClassVar

import attrs

from swarmtui.manager.membership import (
    AddMember,
    Membership,
    MembershipRefusal,
    MembershipRequest,
    MembersView,
    MoveMember,
    RemoveMember,
)
from swarmtui.manager.reconciler import Decision, Moment, Narration, Reconciler, get_cluster
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import MemberChange
from swarmtui.objects.operations import Update
from swarmtui.objects.records import Cluster, Node
from swarmtui.objects.states import NodeRole
from swarmtui.store import Change, Store

RETRY_FIRST_S = 0.1
RETRY_MAX_S = 5.0  # the same as in swarmkit's role manager
HANDOVER_PAUSE_FIRST_S = 5.0  # the pause after the second failed handover; doubles with each further failure
HANDOVER_PAUSE_MAX_S = 30.0
POLL_INTERVAL_S = 1.0  # how often to recheck a change in progress or a node that is not ready
TRANSIENT_RULES = frozenset({"own-term", "in-flight", "transfer", "leader-leaves", "wrong-term", "not-leader"})
"""The refusal codes (`raft.reasons`) for temporary conditions. Other refusals last until the cluster changes."""


@attrs.define
class _RefusalHistory:
    """The recent refusals of requests about one node."""

    reason: str  # the last reason that was logged
    lasting_count: int = 0  # how many refusals in a row were not for a temporary condition
    handovers: int = 0  # how often this leader has tried to transfer its leadership


class RoleManager(Reconciler):
    """Promotes and demotes nodes. Keys are node IDs."""

    name: ClassVar[str] = "roles"
    tables: ClassVar[frozenset[str]] = frozenset({Node.TABLE, Cluster.TABLE})

    def __init__(self, store: Store, new_id: Callable[[], str], members: MembersView) -> None:
        super().__init__(store, new_id)
        self._members = members
        self._pending_request: tuple[str, MembershipRequest] | None = None  # the unanswered request, with its node's ID
        self._unsent_requests: list[MembershipRequest] = []
        self._refusals: dict[str, _RefusalHistory] = {}
        self._not_before: dict[str, float] = {}  # when a refused request about each node may be repeated
        self._waiting_for: dict[str, str] = {}  # the last "waiting" message logged for each node
        self.narrations: list[Narration] = []

    # ---- inputs

    def on_change(self, change: Change, moment: Moment) -> None:
        match change.after or change.before:
            case Node() as node:
                self.mark_dirty([node.id])
            case Cluster():
                self.rescan(moment)

    def rescan(self, moment: Moment) -> None:
        self.mark_dirty(node.id for node in self.store.all(Node))
        self.mark_dirty(member.node_id for member in self._members.memberships().current)

    def take_membership_requests(self) -> list[MembershipRequest]:
        """Return and clear the membership changes to request from Raft. Pass each result to `on_membership_result`."""
        unsent = self._unsent_requests
        self._unsent_requests = []
        return unsent

    def on_membership_result(self, refusal: MembershipRefusal | None, moment: Moment) -> None:
        """Handle the result of the last request; `refusal` is None if Raft accepted it."""
        if self._pending_request is None:
            return
        key, request = self._pending_request
        self._pending_request = None
        membership = request.membership
        if refusal is None:
            self._refusals.pop(key, None)
            self._not_before.pop(key, None)
            self._narrate(str(request), membership, MemberChange(address=membership.address, member=membership.id))
        else:
            self._on_refusal(key, request, refusal, moment)
        self.rescan(moment)  # other nodes may be waiting for their turn
        self.requeue_at(key, moment.now + POLL_INTERVAL_S)

    def _on_refusal(self, key: str, request: MembershipRequest, refusal: MembershipRefusal, moment: Moment) -> None:
        """Log a refusal unless it is routine or was logged before, and schedule the request's retry."""
        history = self._refusals.setdefault(key, _RefusalHistory(""))
        if refusal.rule == "leader-leaves":  # the leader was asked to remove itself, and first hands over
            history.handovers += 1
            if history.handovers > 1:
                self._postpone_transfer(key, request, refusal, moment)
                return
        # "transfer" means that the handover is still under way, which was logged when it began.
        is_logged = refusal.reason == history.reason or (history.handovers and refusal.rule == "transfer")
        # "in-flight" and "own-term" only mean that an earlier entry must be committed first.
        if not is_logged and refusal.rule not in ("in-flight", "own-term"):
            is_transient = refusal.rule in TRANSIENT_RULES
            retry_note = "retrying" if is_transient else "retrying until it succeeds or is cancelled"
            postponed = f"postponed: {request}: {refusal.reason}; {retry_note}"
            self._narrate(postponed, request.membership, MemberChange(rule=refusal.rule, reason=refusal.reason))
            history.reason = refusal.reason
        history.lasting_count = 0 if refusal.rule in TRANSIENT_RULES else history.lasting_count + 1
        self._retry_after(key, min(RETRY_FIRST_S * 2 ** min(history.lasting_count, 10), RETRY_MAX_S), moment)

    def _postpone_transfer(
        self, key: str, request: MembershipRequest, refusal: MembershipRefusal, moment: Moment
    ) -> None:
        """Log that another leadership handover has failed, and wait longer before the next attempt."""
        handovers = self._refusals[key].handovers
        wait_s = min(HANDOVER_PAUSE_FIRST_S * 2 ** min(handovers - 2, 10), HANDOVER_PAUSE_MAX_S)
        text = f"postponed: {request}: {refusal.reason}; no manager has taken over yet, retrying in {wait_s:g} s"
        self._narrate(text, request.membership, MemberChange(rule=refusal.rule, reason=refusal.reason))
        self._retry_after(key, wait_s, moment)

    def _retry_after(self, key: str, wait_s: float, moment: Moment) -> None:
        self._not_before[key] = moment.now + wait_s
        self.requeue_at(key, moment.now + wait_s)

    # ---- decisions

    def decide(self, key: str, moment: Moment) -> Decision | None:
        if get_cluster(self.store).shutting_down:
            return None
        node = self.store.get(Node, key)
        if node is None:
            self._remove_member(key, self._members.memberships().for_node(key), moment)
            return None
        if node.spec.role is NodeRole.MANAGER:
            return self._promote(node, moment)
        return self._demote(node, moment)

    def _promote(self, node: Node, moment: Moment) -> Decision | None:
        """Take the next step for a node that should be a manager. Only recording its role needs a decision."""
        memberships = self._members.memberships()
        current_member = next((member for member in memberships.for_node(node.id) if member.id == node.member_id), None)
        if node.role is NodeRole.WORKER:
            promoted = attrs.evolve(node, role=NodeRole.MANAGER, promotions=node.promotions + 1)
            text = f"{node.name} is promoted: it joins as member {promoted.member_id} once it connects as a manager"
            return self._write_role(node, promoted, text)
        if current_member is not None:
            self._waiting_for.pop(node.id, None)
            self._sync_name_and_address(node, current_member, moment)
            return None
        if node.member_id in memberships.removed:
            commands = f"swarmtui node demote {node.name} && swarmtui node promote {node.name}"
            text = f"{node.name} was removed from the Raft cluster; to rejoin: {commands}"
            self._log_wait(node, text, moment)
            return None
        if not self._members.is_ready(node.id):
            self._log_wait(node, f"waiting for {node.name} to connect as a manager before it joins", moment)
        elif not node.status.address:
            self._log_wait(node, f"{node.name} has not reported its address yet", moment)
        else:
            membership = Membership(node.member_id, node.name, node.status.address, votes=False)
            self._request(node.id, AddMember(membership), moment)
        return None

    def _sync_name_and_address(self, node: Node, membership: Membership, moment: Moment) -> None:
        updated = attrs.evolve(membership, name=node.name, address=node.status.address or membership.address)
        if updated != membership:
            self._request(node.id, MoveMember(updated), moment)
        else:
            self._refusals.pop(node.id, None)  # any refused request is obsolete now
            self._not_before.pop(node.id, None)

    def _demote(self, node: Node, moment: Moment) -> Decision | None:
        """Take the next step for a node that should be a worker. Only recording its role needs a decision."""
        memberships = self._members.memberships()
        node_members = memberships.for_node(node.id)
        if node_members:
            self._remove_member(node.id, node_members, moment)
            return None
        if node.role is NodeRole.WORKER:
            self._refusals.pop(node.id, None)
            return None
        if not memberships.settled:
            self.requeue_at(node.id, moment.now + POLL_INTERVAL_S)
            return None
        text = f"{node.name} is demoted: member {node.member_id} was removed, and the node is now a worker"
        return self._write_role(node, attrs.evolve(node, role=NodeRole.WORKER), text)

    def _write_role(self, node: Node, updated: Node, text: str) -> Decision:
        narration = Narration(
            EventKind.NODE, text, object=node.id, data=MemberChange(member=updated.member_id, role=str(updated.role))
        )
        return Decision((node.id,), (Update(updated, version=node.version),), narrations=(narration,))

    def _remove_member(self, key: str, memberships: list[Membership], moment: Moment) -> None:
        if memberships:
            self._request(key, RemoveMember(memberships[0]), moment)

    def _request(self, key: str, request: MembershipRequest, moment: Moment) -> None:
        """Queue a membership request about the node `key`, unless it must wait for a backoff or for another request."""
        not_before = self._not_before.get(key, moment.now)
        if moment.now < not_before:
            self.requeue_at(key, not_before)
        elif self._pending_request is None:
            self._pending_request = key, request
            self._unsent_requests.append(request)
        # Otherwise another request is in flight, and `on_membership_result` marks this key dirty again.

    def _log_wait(self, node: Node, text: str, moment: Moment) -> None:
        """Log what a promotion is waiting for, unless that was just logged, and check the node again later."""
        if self._waiting_for.get(node.id) != text:
            self._waiting_for[node.id] = text
            self.narrations.append(
                Narration(EventKind.NODE, text, object=node.id, data=MemberChange(member=node.member_id))
            )
        self.requeue_at(node.id, moment.now + POLL_INTERVAL_S)

    def _narrate(self, text: str, membership: Membership, data: MemberChange) -> None:
        self.narrations.append(Narration(EventKind.NODE, text, object=membership.node_id, data=data))
