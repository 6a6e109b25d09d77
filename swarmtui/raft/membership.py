"""Carries out membership changes on the leader (section 6; dissertation, chapter 4).

The only state outside the log is each learner's catch-up progress. A new leader can therefore finish any change that
its predecessor began: it leaves a joint configuration and completes pending promotions.

Learners catch up in rounds (dissertation 4.2.1). A round ends when the learner has persisted everything that the log
held when the round began. If that took less than an election timeout, the learner will not delay commits and is
promoted.
"""

import attrs

from swarmtui.raft import log_changes, own_membership
from swarmtui.raft.changes import InvalidChange, leave_joint, next_configuration, promote_learners, why_unsafe_step
from swarmtui.raft.configuration import Configuration, encode_configuration
from swarmtui.raft.effects import Accepted, Refused
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.errors import require
from swarmtui.raft.inputs import MembersAsked
from swarmtui.raft.notes import Note
from swarmtui.raft.quorum import majority
from swarmtui.raft.reads import ReadRounds
from swarmtui.raft.reasons import Why
from swarmtui.raft.replication import Replication
from swarmtui.raft.state import NEVER, RaftState
from swarmtui.raft.transfer import Transfer


@attrs.define
class CatchUp:
    """A learner's progress towards promotion.

    Round `number` ends when its matchIndex reaches `target`. `last_s` is the previous round's duration, and `ready` is
    set if it was short enough. `pause_until` is set between attempts.
    """

    number: int
    target: int
    began_at: float
    last_s: float | None = None
    ready: bool = False
    pause_until: float | None = None

    def restart(self, target: int, now: float) -> None:
        """Restart from round 1."""
        self.number = 1
        self.target = target
        self.began_at = now
        self.ready = False
        self.pause_until = None


class LeaderMembership:
    """The leader's state for membership changes.

    The next change is allowed once commitIndex reaches `due_at`: both the current configuration and an entry from this
    term are then committed. After that, `due_at` is `NEVER`.
    """

    def __init__(
        self, core: RaftState, replication: Replication, transfer: Transfer, reads: ReadRounds, first_index: int
    ) -> None:
        self.core = core
        self.replication = replication
        self.transfer = transfer
        self.reads = reads
        self.first_index = first_index
        self.catching_up: dict[str, CatchUp] = {}
        self.due_at = self.first_index
        self._said: Why | None = None  # the last reported reason for a delayed promotion

    def on_members_changed(self) -> None:
        """Update the learners that are catching up after a configuration change."""
        core = self.core
        self.due_at = max(self.first_index, core.members.index)
        wanted = {promotion.id for promotion in core.members.current.promotions}
        for id in self.catching_up.keys() - wanted:
            del self.catching_up[id]
        for id in sorted(wanted - self.catching_up.keys() - {core.node_id}):
            self.catching_up[id] = CatchUp(1, core.log.last, core.now)

    # ---- requests ----

    def on_request(self, asked: MembersAsked) -> None:
        """Append the requested configuration, or refuse the request."""
        core = self.core
        why = self._why_change_must_wait(asked)
        if why is None:
            try:
                wanted = next_configuration(core.members.current, asked.changes)
            except InvalidChange as error:
                why = error.why
            else:
                why = self._why_not_appendable(wanted)
                if why is None:
                    self._append(wanted)
                    core.emit(Accepted(asked.ticket, core.ballot.term, core.log.last))
                    return
        core.emit(Refused(asked.ticket, why))

    def _why_change_must_wait(self, asked: MembersAsked) -> Why | None:
        core = self.core
        members = core.members
        if asked.term != core.ballot.term:
            return Why("wrong-term", asked=asked.term, mine=core.ballot.term)
        if self.transfer.target:
            return Why("transfer", heir=core.name(self.transfer.target))
        # Of four voters, n1 adds n5 and dies before that commits. n2 is elected without the entry, and removes n1. Then
        # n1 n4 n5 is a majority of one configuration and n2 n3 of the other, and they share no node. So n2 must first
        # commit an entry of its own term. Three of the four then have a newer log than n1, and refuse to elect it.
        # Fails without it: tests/raft/scripts/S38_single_server_bug.txt
        if core.log.commit < self.first_index:  # prevents the single-server change bug (raft-dev, 2015)
            return Why("own-term", index=self.first_index, commit=core.log.commit)
        # Majorities overlap only if two configurations differ by one voter. After adding both n4 and n5 to three
        # voters, n1 n4 n5 is a new majority, while n2 n3, which have neither entry, are still an old one.
        # Fails without it: tests/raft/scripts/S44_one_change_at_a_time.txt
        if members.index > core.log.commit:
            return Why("in-flight", index=members.index, commit=core.log.commit)
        if members.current.is_joint:
            return Why("in-flight/joint", index=members.index)
        return None

    def _why_not_appendable(self, wanted: Configuration) -> Why | None:
        """Return why `wanted` cannot be appended, or None.

        If the leader would lose its vote, this also starts a leadership transfer, which avoids waiting for an election
        timeout.
        """
        core = self.core
        transfer = self.transfer
        if why := self.why_no_quorum(wanted):
            return why
        staying = {member.id for member in wanted.voters}
        if core.node_id in staying:
            return None
        name = core.name(core.node_id)
        if target := transfer.choose_target(among=staying):
            transfer.begin(target)
            return Why("leader-leaves", leader=name, heir=core.name(target))
        return Why("leader-leaves/nobody", leader=name)

    def why_no_quorum(self, wanted: Configuration) -> Why | None:
        """Return a refusal if the reachable voters are not a quorum of `wanted`, or None if they are."""
        for half, when in ((wanted.voters, "after"), (wanted.outgoing, "during")):
            needed = majority(len(half)) if half else 0
            answering = [member.name for member in half if self.replication.is_responsive(member.id)]
            if len(answering) < needed:
                return Why(
                    "quorum",
                    when=when,
                    needed=needed,
                    voters=len(half),
                    names=" ".join(member.name for member in half),
                    answer=len(answering),
                    answering=" ".join(answering) or "none",
                )
        return None

    def _append(self, wanted: Configuration) -> None:
        core = self.core
        fault = why_unsafe_step(core.members.current, wanted)
        require(not fault, "every quorum of one configuration meets every quorum of the next", why=fault)
        entry = Entry(core.log.last + 1, core.ballot.term, EntryKind.CONFIGURATION, encode_configuration(wanted))
        log_changes.append(core, [entry])

    # ---- automatic steps ----

    def on_commit(self) -> None:
        """Take the next step once the current configuration and an entry from this term are committed."""
        self.due_at = NEVER
        core = self.core
        members = core.members
        for peer in members.previous.members:
            if peer.id in members.removed and peer.id != core.node_id:
                own_membership.send_removed_notice(core, peer.id)  # a removed peer no longer receives AppendEntries
        if core.node_id in members.voters:
            self.advance()
        else:
            self._step_down()

    def _step_down(self) -> None:
        """Step down once a configuration without our vote is committed (dissertation 4.2.2).

        The most up-to-date voter is told to start an election immediately.
        """
        if target := self.transfer.choose_target():
            self.transfer.send_timeout_now(target)
        self.replication.send_commit_notice(self.core.log.commit, self.reads.number)
        self.core.become_follower(self.core.ballot.term, "", Why("voter-no-more/leader", index=self.core.members.index))

    def advance(self) -> None:
        """Leave a joint configuration or promote ready learners, unless a change or transfer is in progress."""
        if self.due_at != NEVER or self.transfer.target:
            return
        current = self.core.members.current
        if current.is_joint:
            self._append(leave_joint(current))
        elif ready := [id for id, catch_up in self.catching_up.items() if catch_up.ready]:
            self._promote(current, ready)

    def _promote(self, current: Configuration, ready: list[str]) -> None:
        wanted = promote_learners(current, ready)
        why = self._why_not_appendable(wanted)
        if why is not None and not self._is_replacing_only_voter(why, current):
            others = [promotion.id for promotion in current.promotions if promotion.instead_of != self.core.node_id]
            first = [id for id in ready if id in others]
            if why.name == "leader-leaves/nobody" and first and len(first) < len(ready):
                self._promote(current, first)  # once promoted, one of these can take over as leader
            else:
                self._report_delayed_promotion(ready, why)
            return
        self._said = None
        self.core.narrate(Note.PROMOTED, who=" ".join(map(self.core.name, ready)))
        self._append(wanted)

    def _report_delayed_promotion(self, ready: list[str], why: Why) -> None:
        if why != self._said:
            self.core.narrate(Note.PROMOTION_WAITS, why, of=" ".join(map(self.core.name, ready)))
        self._said = why

    @staticmethod
    def _is_replacing_only_voter(why: Why, current: Configuration) -> bool:
        """Return whether the leader is the only voter and is being replaced.

        It has no voter to transfer leadership to, so it leads through the joint configuration and then steps down
        (dissertation 4.2.2).
        """
        return why.rule == "leader-leaves" and len(current.voters) == 1

    # ---- catch-up rounds ----

    def on_match(self, peer: str, match: int) -> None:
        """End a learner's round if its matchIndex has reached the target."""
        catch_up = self.catching_up.get(peer)
        if catch_up is None or match < catch_up.target or catch_up.ready or catch_up.pause_until is not None:
            return
        core = self.core
        catch_up.last_s = core.now - catch_up.began_at
        if catch_up.last_s < core.options.election_timeout_s:
            catch_up.ready = True
            self.advance()
        elif catch_up.number < core.options.catch_up_rounds_max:
            catch_up.number += 1
            catch_up.target = core.log.last
            catch_up.began_at = core.now
        else:
            why = Why("catch-up/slow", rounds=catch_up.number, took_ms=round(catch_up.last_s * 1000))
            self._pause_catch_up(peer, catch_up, why)

    def _pause_catch_up(self, peer: str, catch_up: CatchUp, why: Why) -> None:
        core = self.core
        core.narrate(Note.CATCHING_UP_GIVEN_UP, why, who=core.name(peer))
        catch_up.pause_until = core.now + core.options.catch_up_pause_s

    def tick(self) -> None:
        """Pause learners that stopped replying and retry paused ones. Called on every heartbeat."""
        now = self.core.now
        patience_s = self.core.options.catch_up_pause_s
        for peer, catch_up in self.catching_up.items():
            progress = self.replication.progress[peer]
            if catch_up.pause_until is not None:
                if now >= catch_up.pause_until and self.replication.is_responsive(peer):
                    catch_up.restart(self.core.log.last, now)
            elif not self.replication.is_responsive(peer):
                catch_up.ready = False
                heard_at = catch_up.began_at if progress.heard_at is None else progress.heard_at
                if now - heard_at >= patience_s:
                    self._pause_catch_up(peer, catch_up, Why("catch-up/silent", patience_ms=round(patience_s * 1000)))
        for peer in list(self.catching_up):  # without new entries matchIndex stays the same, so check rounds here
            if peer in self.catching_up:
                self.on_match(peer, self.replication.progress[peer].match)
        self.advance()

    def on_gap(self) -> None:
        """Restart the round timers after the machine has slept."""
        for catch_up in self.catching_up.values():
            catch_up.began_at = self.core.now
