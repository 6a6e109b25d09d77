"""The entry point of a Raft node: dispatches inputs and switches roles (Figure 4 of the Raft paper).

Each role (follower, candidate, leader) is an object with its own data. State that outlives a role is in `state`.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Any

from swarmtui.raft import incoming, own_membership
from swarmtui.raft.candidate import Candidate
from swarmtui.raft.compaction import on_snapshot_taken
from swarmtui.raft.early_pre_vote import on_leader_lost, pre_vote_early
from swarmtui.raft.effects import Apply, Effect, Refused
from swarmtui.raft.errors import require
from swarmtui.raft.follower import Follower
from swarmtui.raft.inputs import (
    Applied,
    CampaignAsked,
    ChunkRead,
    ChunkWritten,
    Gap,
    Input,
    LeaderLost,
    MembersAsked,
    Proposed,
    Reachable,
    ReadAsked,
    Received,
    SnapshotInstalled,
    SnapshotTaken,
    Tick,
    TimeoutAsked,
    TransferAsked,
    Unreachable,
    Written,
)
from swarmtui.raft.invariants import check
from swarmtui.raft.leader import Leader
from swarmtui.raft.log import Restored
from swarmtui.raft.notes import Note
from swarmtui.raft.options import RaftOptions
from swarmtui.raft.progress import Progress
from swarmtui.raft.reasons import Why
from swarmtui.raft.receiving import receive
from swarmtui.raft.state import RaftState
from swarmtui.raft.status import Status
from swarmtui.raft.status_of import status_of
from swarmtui.raft.timers import ElectionTimer


class RaftCore(RaftState):
    """One Raft node. It never blocks, and makes progress only in `feed` and `drain`."""

    role: Follower | Candidate | Leader

    def __init__(
        self,
        *,
        node_id: str,
        cluster: str,
        options: RaftOptions,
        restored: Restored,
        draw: Callable[[], float],
        now: float,
    ) -> None:
        super().__init__(node_id=node_id, cluster=cluster, options=options, restored=restored, draw=draw, now=now)
        self.role = Follower(self, "", self._initial_election_timer())
        own_membership.enforce_removals(self)

    # ---- public interface ----

    def feed(self, event: Input, now: float) -> None:
        """Process one input at time `now`. Inputs fed between two drains share a single disk write."""
        self.now = max(now, self.now)
        _INPUTS[type(event)](self, event)

    def drain(self) -> list[Effect]:
        """Return the pending effects, to be carried out in order. On InvariantViolation the node must stop."""
        self.role.flush()
        self.write_now()
        self._emit_apply()
        check(self, self.progress)
        effects = self._effects
        self._effects = []
        return effects

    @property
    def effect_count(self) -> int:
        """How many effects are already queued. `drain` may still add messages or a write to them."""
        return len(self._effects)

    def status(self, now: float) -> Status:
        return status_of(self, max(now, self.now))

    @property
    def deadline(self) -> float | None:
        """When the next Tick is due."""
        due = self.role.deadline()
        if self.early_pre_vote is not None:
            return self.early_pre_vote.due_at if due is None else min(due, self.early_pre_vote.due_at)
        return due

    def _emit_apply(self) -> None:
        """Emit Apply for the entries that are both committed and durable on this node."""
        ready = min(self.log.commit, self.log.durable)
        if ready > self.handed and not self.incoming.is_installing:
            self.emit(Apply(tuple(self.log.between(self.handed + 1, ready))))
            self.handed = ready

    # ---- inputs ----

    def _on_tick(self, event: Tick) -> None:
        pre_vote_early(self)
        self.role.tick()

    def _on_gap(self, event: Gap) -> None:
        self.early_pre_vote = None
        self.log.reset_write_timers(self.now)
        self.role.on_gap()
        self.narrate(Note.GAP)

    def _on_proposed(self, event: Proposed) -> None:
        if isinstance(self.role, Leader):
            self.role.propose(event)
        else:
            self._refuse(event.ticket)

    def _refuse(self, ticket: int) -> None:
        """Refuse a request that only the leader can serve."""
        self.emit(Refused(ticket, self.why_not_leading()))

    def _on_written(self, event: Written) -> None:
        if not self.log.mark_durable(event.sequence):
            return
        owed = self.ballot.owed
        if owed is not None and self.hard_state_is_durable:
            self.send(owed)
            self.ballot.owed = None
        if not isinstance(self.role, Follower):  # a follower acknowledges in `Follower.flush`, at the next drain
            self.role.on_written()

    def _on_applied(self, event: Applied) -> None:
        require(event.index <= self.handed, "applied <= handed", applied=event.index, handed=self.handed)
        self.applied = max(self.applied, event.index)
        self.reads.serve(self.applied)

    def _on_unreachable(self, event: Unreachable) -> None:
        self.unreachable.add(event.peer)
        self.role.on_unreachable(event.peer)

    def _on_reachable(self, event: Reachable) -> None:
        self.unreachable.discard(event.peer)
        self.role.on_reachable(event.peer)

    def _on_transfer_asked(self, event: TransferAsked) -> None:
        if isinstance(self.role, Leader):
            self.role.transfer.on_request(event.ticket, event.target)
        else:
            self._refuse(event.ticket)

    def _on_membership_request(self, event: MembersAsked) -> None:
        if isinstance(self.role, Leader):
            self.role.membership.on_request(event)
        else:
            self._refuse(event.ticket)

    def _on_campaign_asked(self, event: CampaignAsked) -> None:
        if not isinstance(self.role, Leader) and self.role.contact_age() is None:
            self.begin_election(Why("genesis"))

    def _expire_election_timer(self, event: TimeoutAsked) -> None:
        if not isinstance(self.role, Leader):
            timer_ms = round((self.now - self.role.timer.started_at) * 1000)
            self.begin_election(Why("timer/asked", timer_ms=timer_ms, forced=True))

    def _on_chunk_read(self, event: ChunkRead) -> None:
        if isinstance(self.role, Leader):
            self.role.replication.on_chunk_read(event)

    # ---- roles ----

    @property
    def progress(self) -> Mapping[str, Progress]:
        """The replication progress of each peer. Empty unless this node is the leader."""
        return self.role.progress if isinstance(self.role, Leader) else {}

    def quorum_among(self, queried_ids: Collection[str]) -> tuple[str, ...]:
        """Return `Leader.quorum_among`, or () if this node is not the leader."""
        return self.role.quorum_among(queried_ids) if isinstance(self.role, Leader) else ()

    def _initial_election_timer(self) -> ElectionTimer:
        """Return the initial election timer. It expires immediately if this node is the only voter."""
        return ElectionTimer(self.now, 0.0) if self.members.voters == (self.node_id,) else self.new_timer()

    def become_follower(self, term: int, leader: str, why: Why) -> None:
        """Become a follower of `leader` ("" if unknown) in `term`, which may be the current term."""
        role = self.role
        if term > self.ballot.term:
            self.ballot.change(term, "", self.log.next_sequence)
            self.early_pre_vote = None
        elif isinstance(role, Follower) and role.leader == leader:
            return
        role.end()
        timer = self.new_timer() if isinstance(role, Leader) else role.timer
        self.role = Follower(self, leader, timer)
        self.emit_role_changed(why)

    def begin_election(self, cause: Why, *, transfer: bool = False, timer: ElectionTimer | None = None) -> None:
        """Start a pre-vote, if this node may campaign. A leadership transfer skips the pre-vote."""
        why = own_membership.why_no_campaign(self, asked_by_leader=transfer)
        if why is not None:
            self.narrate(Note.NO_PRE_VOTE_ASKED, why)
            if not isinstance(self.role, Leader):
                self.role.timer = self.new_timer()
            return
        if transfer:
            self.become_candidate(cause, transfer=True)
        else:
            self._campaign(Candidate(self, timer or self.new_timer(), cause, pre=True, transfer=False))

    def become_candidate(self, cause: Why, transfer: bool) -> None:
        """Increment currentTerm, vote for ourselves and start an election (section 5.2)."""
        self.ballot.change(self.ballot.term + 1, self.node_id, self.log.next_sequence)
        self.early_pre_vote = None
        self._campaign(Candidate(self, self.new_timer(), cause, pre=False, transfer=transfer))

    def _campaign(self, candidate: Candidate) -> None:
        before = self.role
        self.role = candidate
        before.end()
        if before.kind is candidate.kind:
            self.narrate(Note.PRE_VOTE_ASKED_AGAIN, candidate.cause)
        else:
            self.emit_role_changed(candidate.cause)
        candidate.begin()

    def become_leader(self, cause: Why, votes: Mapping[str, bool]) -> None:
        """Become the leader of the current term after winning its election."""
        self.role = leader = Leader(self, votes)
        self.emit_role_changed(cause, leader.first_index, tuple(self.name(id) for id in votes if votes[id]))


_INPUTS: dict[type, Callable[[RaftCore, Any], None]] = {
    Tick: RaftCore._on_tick,
    Gap: RaftCore._on_gap,
    Received: lambda core, event: receive(core, event.message),
    Proposed: RaftCore._on_proposed,
    Written: RaftCore._on_written,
    Applied: RaftCore._on_applied,
    LeaderLost: on_leader_lost,
    Unreachable: RaftCore._on_unreachable,
    Reachable: RaftCore._on_reachable,
    ReadAsked: lambda core, event: core.role.request_read(event.ticket),
    TransferAsked: RaftCore._on_transfer_asked,
    MembersAsked: RaftCore._on_membership_request,
    CampaignAsked: RaftCore._on_campaign_asked,
    TimeoutAsked: RaftCore._expire_election_timer,
    SnapshotTaken: lambda core, event: on_snapshot_taken(core, event.mark, event.is_disk_full),
    ChunkRead: RaftCore._on_chunk_read,
    ChunkWritten: incoming.on_written,
    SnapshotInstalled: incoming.on_installed,
}
"""The handler for each type of input."""
