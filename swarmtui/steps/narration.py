"""Says in one sentence what a node did in a step, and why. It compares the node's state before and after."""

from collections.abc import Iterator

from swarmtui.steps.step import PRE_VOTE_KINDS, Cause, Message, MessageKind, NodeState, Role, Step
from swarmtui.steps.words import Entries, count_votes, entry_at, name_entries, name_indexes

_REQUESTS = (MessageKind.REQUEST_VOTE, MessageKind.APPEND, MessageKind.SNAPSHOT)
_REPLIES = (MessageKind.VOTE_REPLY, MessageKind.PRE_VOTE_REPLY, MessageKind.APPEND_REPLY, MessageKind.SNAPSHOT_REPLY)
_FROM_LEADER = (MessageKind.APPEND, MessageKind.SNAPSHOT)
_CAMPAIGNING = (Role.PRE_CANDIDATE, Role.CANDIDATE)
WAITS_FOR_DISK = " (the reply waits for the disk)"


def narrate(step: Step, before: NodeState | None, entries: Entries) -> str:
    """Return the step's sentence. `before` is None if the node's previous step is not known."""
    after = step.state
    if after is None or step.cause in (Cause.FAULT, Cause.HEAL, Cause.NOTE):
        return f"{step.node} {step.text}." if step.node else f"{step.text[:1].upper()}{step.text[1:]}."
    if step.cause == Cause.START:
        vote = f"a vote for {after.vote}" if after.vote else "no vote"
        return f"{step.node} starts; its disk has term {after.term}, {vote} and a log up to index {after.last}."
    if step.cause == Cause.GAP:
        return f"{step.node} has too many steps to report them. This is its state after them."
    if before is None:
        action = f"receives {step.received.kind}" if step.received else "takes a step"
        reason = f" ({step.why})" if step.why else ""
        return f"{step.node} {action}{reason}. Its state just before was not reported."
    return f"{step.node} {'; it '.join(_Narration(step, before, after, entries).clauses())}."


class _Narration:
    def __init__(self, step: Step, before: NodeState, after: NodeState, entries: Entries) -> None:
        self.step = step
        self.before = before
        self.after = after
        self.entries = entries

    def clauses(self) -> Iterator[str]:
        received = self.step.received
        if received is None:
            yield self._own_action()
        else:
            yield from self._receipt(received)
        if self.after.commit > self.before.commit and self.step.cause != Cause.SNAPSHOT_INSTALLED:
            yield self._commit()
        if self.after.members != self.before.members:
            yield self._members()
        has_left_quietly = self.before.role == Role.LEADER != self.after.role and self.after.term == self.before.term
        if has_left_quietly and self.step.cause not in (Cause.TIMEOUT, Cause.LEADER_LOST):
            yield f"steps down: {self.step.why}" if self.step.why else "steps down"

    def _commit(self) -> str:
        after = self.after
        committed = name_indexes(range(self.before.commit + 1, after.commit + 1))
        if after.role == Role.LEADER:
            holders = after.copies_of(after.commit, self.step.node)
            return f"commits {committed}, which a majority has on disk: {' '.join(holders)}"
        received = self.step.received
        if received and received.kind == MessageKind.APPEND and after.commit > received.index + received.entry_count:
            return f"commits {committed}, as the leader has; an earlier AppendEntries showed that they match that far"
        return f"commits {committed}, as the leader has"

    def _members(self) -> str:
        members = self.after.members
        if members.outgoing:
            return f"needs a majority of {' '.join(members.voters)} and one of {' '.join(members.outgoing)}"
        learners = f", and {' '.join(members.learners)} only learns" if members.learners else ""
        return f"counts the voters {' '.join(members.voters)} at once, so a majority is {members.majority}{learners}"

    def _reply(self, kind: str) -> Message | None:
        return next((message for message in self.step.sent if message.kind == kind), None)

    def _name(self, indexes: range) -> str:
        return name_entries(indexes, self.after, self.entries)

    @property
    def _appended(self) -> range:
        discarded = self.before.entries_missing_from(self.after)
        return range(discarded.start if discarded else self.before.last + 1, self.after.last + 1)

    # ---- what a node does by itself ----

    def _own_action(self) -> str:
        step = self.step
        after = self.after
        match step.cause:
            case Cause.TIMEOUT | Cause.LEADER_LOST:
                return self._timeout()
            case Cause.WRITE | Cause.MEMBERS if self._appended:
                return f"appends {self._name(self._appended)} to its log; the client waits until that is committed"
            case Cause.WRITE | Cause.MEMBERS | Cause.TRANSFER if step.why:
                return f"refuses the request: {step.why}"
            case Cause.TRANSFER:
                return "is asked to hand over its leadership"
            case Cause.READ:
                return "is asked for a read"
            case Cause.DISK:
                return self._disk()
            case Cause.APPLY:
                return self._apply()
            case Cause.SNAPSHOT_TAKEN:
                return f"has saved its state up to entry {after.snapshot}; its log now begins at {after.first}"
            case Cause.SNAPSHOT_INSTALLED:
                return f"replaces its state and its log with the leader's snapshot, up to entry {after.snapshot}"
            case Cause.CONNECTED:
                return f"gets a new connection, and {self._sending()}"
        return self._sending()

    def _sending(self) -> str:
        sent = self.step.sent
        if not sent:
            return "sends nothing"
        first = sent[0]
        targets = " ".join(dict.fromkeys(message.target for message in sent if message.kind == first.kind))
        if first.kind == MessageKind.APPEND and not first.entry_count:
            return f"sends a heartbeat to {targets}: an empty AppendEntries, with its commitIndex {first.commit}"
        return f"sends {first.kind} to {targets}"

    def _timeout(self) -> str:
        after = self.after
        if self.before.role == Role.LEADER:
            return f"steps down: {self.step.why}"
        if self.step.rule == "dial-refused" or self.step.cause == Cause.LEADER_LOST:
            cause = "finds the leader's port closed"
        else:
            cause = "sees its election timer run out"
        match after.role:
            case Role.PRE_CANDIDATE:
                return f"{cause}, so it asks who would vote for it in term {after.term + 1}"
            case Role.CANDIDATE:
                return f"{cause}, so it starts term {after.term} as a candidate and votes for itself"
            case Role.LEADER:
                return f"is the only voter, so it leads term {after.term}"
        return cause

    def _disk(self) -> str:
        before = self.before
        after = self.after
        if after.role == Role.LEADER and before.role != Role.LEADER:
            return f"has its own vote on disk, which is a majority, so it leads term {after.term}"
        if self._reply(MessageKind.REQUEST_VOTE):
            return "has its term and its vote on disk, so it may send RequestVote"
        if reply := self._reply(MessageKind.VOTE_REPLY):
            return f"has its vote on disk, so it may tell {reply.target}"
        if after.durable <= before.durable:
            return self._sending()
        stored = f"has {self._name(range(before.durable + 1, after.durable + 1))} on disk"
        if after.role == Role.LEADER:
            return f"{stored}, so its own copy counts"
        return f"{stored}, so it may tell the leader"

    def _apply(self) -> str:
        applied = range(self.before.applied + 1, self.after.applied + 1)
        if not applied:
            return self._sending()
        entry = entry_at(applied[-1], self.after, self.entries)
        if entry is not None and entry.no_change:
            return f"applies entry {entry.index}, which changes nothing: {entry.no_change}"
        if entry is not None and len(applied) == 1:
            return f"applies entry {entry.index}: {entry.text}"
        return f"applies {self._name(applied)}"

    # ---- what it does with a message ----

    def _receipt(self, message: Message) -> Iterator[str]:
        before = self.before
        after = self.after
        if message.term < before.term and message.kind not in PRE_VOTE_KINDS:
            verb = "rejects" if message.kind in _REQUESTS else "ignores"
            yield f"{verb} the {message.kind}: term {message.term} is older than its own term {before.term}"
            return
        if before.term < after.term == message.term and after.role != Role.CANDIDATE:
            steps_down = "" if before.role in (Role.FOLLOWER, Role.LEARNER) else " and steps down"
            yield f"adopts the newer term {after.term}{steps_down}"
            if message.kind in _REPLIES:
                return
        elif before.role in _CAMPAIGNING and after.role == Role.FOLLOWER and message.kind in _FROM_LEADER:
            yield f"learns that {message.source} leads term {after.term}, so it becomes a follower"
        yield self._handling(message)

    def _handling(self, message: Message) -> str:
        match message.kind:
            case MessageKind.REQUEST_VOTE:
                return self._vote(message)
            case MessageKind.PRE_VOTE:
                return self._pre_vote(message)
            case MessageKind.VOTE_REPLY:
                return self._vote_reply(message)
            case MessageKind.PRE_VOTE_REPLY:
                return self._pre_vote_reply(message)
            case MessageKind.APPEND:
                return self._append(message)
            case MessageKind.APPEND_REPLY:
                return self._append_reply(message)
            case MessageKind.SNAPSHOT:
                return f"receives a snapshot up to entry {message.index}, as the leader's log lacks what it needs"
            case MessageKind.SNAPSHOT_REPLY if message.is_accepted:
                return f"learns that {message.source} has installed the snapshot up to entry {message.index}"
            case MessageKind.TIMEOUT_NOW if self.after.role == Role.CANDIDATE:
                return f"is told by the leader to take over, so it starts term {self.after.term} as a candidate"
            case MessageKind.READ:
                return self._read()
            case MessageKind.READ_REPLY if message.is_accepted:
                return f"may answer the read once it has applied index {message.index}"
            case MessageKind.READ_REPLY:
                return f"gets no read index: {message.why}"
        return f"receives {message.kind}"

    def _why_refused(self, request: Message) -> str:
        after = self.after
        if self.step.rule == "voted":
            return f"it already voted for {after.vote} in term {after.term}"
        if self.step.rule != "log-behind":
            return self.step.why
        last_term = after.term_at(after.last)
        if request.log_term == last_term:
            return f"its own log is longer: it ends at {after.last}, and the candidate's at {request.index}"
        return f"its own log ends in term {last_term}, and the candidate's in the older term {request.log_term}"

    def _vote(self, request: Message) -> str:
        before = self.before
        after = self.after
        reply = self._reply(MessageKind.VOTE_REPLY)
        if after.vote != request.source or (reply is not None and not reply.is_accepted):
            return f"denies {request.source} its vote, because {self._why_refused(request)}"
        vote = f"votes for {request.source}{'' if reply else WAITS_FOR_DISK}"
        if request.term == before.term and before.vote not in ("", request.source):
            return f"{vote}, although it already voted for {before.vote} in this term"
        if request.log_term < after.term_at(after.last):
            return f"{vote}, whose log is long enough, although it ends in an older term"
        return f"{vote}: votedFor names no other node, and {request.source}'s log is at least as up-to-date as its own"

    def _pre_vote(self, request: Message) -> str:
        reply = self._reply(MessageKind.PRE_VOTE_REPLY)
        if reply is None or not reply.is_accepted:
            return f"would not vote for {request.source}, because {self._why_refused(request)}"
        reason = f"it hears from no leader, and {request.source}'s log is up-to-date"
        return f"would vote for {request.source}: {reason}; its own term stays {self.after.term}"

    def _vote_reply(self, reply: Message) -> str:
        after = self.after
        if self.before.role != Role.CANDIDATE:
            return "ignores the reply, because its election is over"
        if after.role == Role.LEADER:
            return f"has {count_votes(after)} with {reply.source}'s, so it becomes leader and appends a no-op entry"
        if after.role != Role.CANDIDATE:
            return f"gives up term {after.term}, because too many have refused for it to get a majority"
        if reply.is_accepted and after.votes == self.before.votes:
            return f"already has {reply.source}'s vote, which counts only once: {count_votes(after)} is not a majority"
        answer = "vote" if reply.is_accepted else "refusal"
        reason = f" ({reply.why})" if reply.why else ""
        return f"counts {reply.source}'s {answer}{reason}: {count_votes(after)} is not a majority"

    def _pre_vote_reply(self, reply: Message) -> str:
        after = self.after
        if self.before.role != Role.PRE_CANDIDATE:
            return "ignores the reply, because its pre-vote is over"
        if after.role == Role.CANDIDATE:
            return f"knows that a majority would vote for it, so it starts term {after.term} and votes for itself"
        if after.role == Role.FOLLOWER:
            return f"learns that {reply.source} would not vote for it, so it gives up and is a follower again"
        if reply.is_accepted and after.votes == self.before.votes:
            return f"does not count {reply.source}'s answer again, so it still has {count_votes(after)}"
        if not reply.is_accepted:
            return f"learns that {reply.source} would not vote for it: {reply.why}"
        return f"learns that {reply.source} would vote for it, which makes {count_votes(after)}"

    def _append(self, append: Message) -> str:
        before = self.before
        if self.step.rule == "conflict":
            own_term = before.term_at(append.index)
            if not own_term:
                return f"rejects the AppendEntries, because it has no entry {append.index} (prevLogIndex)"
            mismatch = f"its entry {append.index} has term {own_term}, but prevLogTerm is {append.log_term}"
            return f"rejects the AppendEntries, because {mismatch}"
        if self.step.rule in ("overload", "malformed"):
            return f"drops the AppendEntries: {self.step.why}"
        matches = f"its entry {append.index} has term {append.log_term}, as prevLogTerm says"
        if not append.entry_count:
            return f"accepts the heartbeat, because {matches}"
        if discarded := before.entries_missing_from(self.after):
            lost = name_entries(discarded, before, self.entries)
            return f"discards its {lost} for the leader's; it accepts because {matches}{self._disk_note()}"
        if not self._appended:
            return f"already has {name_indexes(append.indexes)}, so its log does not change"
        return f"appends {self._name(self._appended)}, because {matches}{self._disk_note()}"

    def _disk_note(self) -> str:
        after = self.after
        if after.durable >= after.last:
            return ""
        reply = self._reply(MessageKind.APPEND_REPLY)
        is_early = reply is not None and reply.index > after.durable
        return " (it replies before the entry is on disk)" if is_early else WAITS_FOR_DISK

    def _append_reply(self, reply: Message) -> str:
        after = self.after
        now = after.progress_of(reply.source)
        if now is None:
            return "ignores the reply, because it is not the leader"
        next_index, match_index = now
        old_next, old_match = self.before.progress_of(reply.source) or (0, 0)
        if not reply.is_accepted:
            retry = self._reply(MessageKind.APPEND)
            tried_next = next_index if retry is None else retry.index + 1
            if tried_next < old_next:
                lowers = f"lowers nextIndex for {reply.source} from {old_next} to {tried_next} and retries"
                return f"{lowers}: the hint says that their logs cannot match after index {reply.index}"
            return "ignores the rejection, because it has already retried; its next heartbeat checks again"
        if match_index == old_match:
            return f"learns that {reply.source} still follows it; matchIndex stays at {match_index}"
        raised = f"raises matchIndex for {reply.source} to {match_index}"
        if match_index <= after.commit:
            return raised
        if after.term_at(match_index) != after.term:
            return f"{raised}, but that entry is from an earlier term, so counting its replicas cannot commit it"
        copies = len(after.copies_of(match_index, self.step.node))
        return f"{raised}, but knows of only {copies} of {len(after.members.voters)} copies on disk"

    def _read(self) -> str:
        reply = self._reply(MessageKind.READ_REPLY)
        if reply is None:
            return "holds the read until a majority confirms that it is still the leader"
        return f"replies with its commitIndex, {reply.index}" if reply.is_accepted else f"refuses: {reply.why}"
