"""Describes messages with the names of the paper's Figure 2, and explains what a receiver did and why."""

import enum
from collections.abc import Iterator, Sequence

import attrs

from swarmtui.raft.candidate import Candidate
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Effect, Narrate, Role, Send, Write
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.messages import AnyMessage, Append, AppendReply, ReadReply, ReadRequest, VoteReply, VoteRequest
from swarmtui.raft.notes import REFUSALS
from swarmtui.raft.reasons import Why


class LabEventKind(enum.Enum):
    DELIVERED = enum.auto()
    LOST = enum.auto()
    ACTION = enum.auto()
    FAULT = enum.auto()
    STOPPED = enum.auto()  # a node stopped itself, because one of its own checks failed
    ELECTED = enum.auto()
    ANSWER = enum.auto()


@attrs.frozen
class LabEvent:
    """A row of the sequence diagram: something that happened to `message`, or at `node`."""

    kind: LabEventKind
    node: str = ""
    text: str = ""
    message: AnyMessage | None = None


def name_and_fields(message: AnyMessage) -> tuple[str, str]:
    """Return a message's name and its fields. An entry is written as index/term, such as 3/t2."""
    match message:
        case VoteRequest():
            name = "RequestVote"
            fields = f"lastLogIndex={message.last_index} lastLogTerm={message.last_term} candidateId={message.source}"
        case VoteReply():
            name = "RequestVote reply"
            fields = f"voteGranted={str(message.granted).lower()}"
        case Append():
            name = "AppendEntries"
            entries = ",".join(f"{entry.index}/t{entry.term}" for entry in message.entries)
            fields = (
                f"entries=[{entries}] prevLogIndex={message.previous_index} prevLogTerm={message.previous_term} "
                f"leaderCommit={message.commit} leaderId={message.source}"
            )
        case AppendReply():
            name = "AppendEntries reply"
            if message.accepted:
                fields = f"success=true matchIndex={message.match}"
            else:
                fields = f"success=false{_describe_conflict_hint(message)}"
        case ReadReply():
            name = "ReadIndex reply"
            fields = f"readIndex={message.index}" if message.index else "refused"
        case _:
            assert isinstance(message, ReadRequest)  # the lab has no snapshots, transfers or membership changes
            name = "ReadIndex"
            fields = ""
    return name, f"term={message.term} {fields}".rstrip()


def summary(message: AnyMessage) -> str:
    """Describe a message in a few words, for a narrow pane."""
    match message:
        case VoteReply():
            return "vote granted" if message.granted else "vote refused"
        case Append(entries=(entry,)):
            return f"append entry {entry.index}"
        case Append():
            return "heartbeat"
        case AppendReply():
            if message.accepted:
                return f"ok, matchIndex {message.match}"
            return f"rejected, try after {message.conflict_index}" if message.conflict_index else "rejected, old term"
    return name_and_fields(message)[0]


def _describe_conflict_hint(reply: AppendReply) -> str:
    """Describe the follower's hint: its last entry that may match the leader's log. Return "" if it gave no hint."""
    return f" hint={reply.conflict_index}/t{reply.conflict_term}" if reply.conflict_index else ""


def entry_text(entry: Entry) -> str:
    if entry.kind is EntryKind.TRANSACTIONS:
        return f"x={entry.data.decode()}"
    return "no-op" if entry.kind is EntryKind.NOOP else "voters"


class Receipt:
    """Remembers a node's state before it receives a message, to explain afterwards what changed."""

    def __init__(self, core: RaftCore, message: AnyMessage) -> None:
        self.core = core
        self.message = message
        self.term = core.term
        self.vote = core.vote
        self.role = core.role.kind
        self.commit = core.log.commit
        peer = core.progress.get(message.source)
        self.next = peer.next if peer else 0  # a leader's nextIndex for the sender
        self.match = peer.match if peer else 0  # a leader's matchIndex for the sender

    def explain(self, effects: Sequence[Effect], last_on_disk: int) -> str:
        """Return a sentence about what the node did. `last_on_disk` is the index of its last durable entry."""
        return f"{self.core.node_id} {'; it '.join(self._explanation_clauses(effects, last_on_disk))}."

    def _explanation_clauses(self, effects: Sequence[Effect], last_on_disk: int) -> Iterator[str]:
        core = self.core
        message = self.message
        if message.term < self.term:
            verb = "rejects" if isinstance(message, VoteRequest | Append) else "ignores"
            name, _ = name_and_fields(message)
            yield f"{verb} the {name}: term {message.term} is older than its own term {self.term}"
            return
        if core.term > self.term:
            if self.role is Role.FOLLOWER:
                yield f"adopts the newer term {core.term}"
            else:
                yield f"adopts the newer term {core.term} and steps down"
            if isinstance(message, VoteReply | AppendReply):
                return
        narrations = (effect for effect in effects if isinstance(effect, Narrate))
        refusal = next((narration.why for narration in narrations if narration.what in REFUSALS), None)
        match message:
            case VoteRequest():
                yield self._describe_vote_request(message, refusal)
            case VoteReply():
                yield self._describe_vote_reply(message)
            case Append() if refusal:
                yield f"rejects the AppendEntries: {refusal}"
            case Append():
                yield self._describe_append(message, effects, last_on_disk)
            case AppendReply():
                yield self._describe_append_reply(message)
            case ReadReply(index=0):
                yield f"gets no read index: {message.why}"
            case ReadReply():
                yield f"may answer the read once it has applied index {message.index}"
            case _:
                yield self._describe_read_request(effects)
        if core.log.commit > self.commit:
            reason = "a majority has that entry" if core.role.kind is Role.LEADER else "the leader has done so"
            if isinstance(message, Append) and core.log.commit > message.previous_index + len(message.entries):
                reason += " and an earlier AppendEntries showed that their logs match that far"
            yield f"commits up to index {core.log.commit}, because {reason}"

    def _describe_vote_request(self, request: VoteRequest, refusal: Why | None) -> str:
        if refusal:
            if refusal.rule == "voted":
                return f"denies {request.source} its vote: it already {refusal}"
            return f"denies {request.source} its vote: {refusal}"
        disk_note = "" if self.core.hard_state_is_durable else " (the reply waits for the disk)"
        vote = f"votes for {request.source}" + disk_note
        if request.term == self.term and self.vote not in ("", request.source):
            return f"{vote}, although it already voted for {self.vote} in this term"
        if request.last_term < self.core.log.last_term:
            return f"{vote}, whose log is long enough, although it ends in an older term"
        return f"{vote}: votedFor names no other node, and {request.source}'s log is at least as up-to-date as its own"

    def _describe_vote_reply(self, reply: VoteReply) -> str:
        role = self.core.role
        voter_count = len(self.core.members.voters)
        if self.role is not Role.CANDIDATE:
            return "ignores the reply, because its election is over"
        if isinstance(role, Candidate):
            answer = "vote" if reply.granted else "refusal"
            return (
                f"counts {reply.source}'s {answer}: {sum(role.votes.values())} of {voter_count} votes is not a majority"
            )
        return f"has a majority with {reply.source}'s vote, so it becomes leader and appends a no-op entry"

    def _describe_append(self, append: Append, effects: Sequence[Effect], last_on_disk: int) -> str:
        matches = f"its log matches the leader's at index {append.previous_index}"
        if not append.entries:
            return f"accepts the heartbeat, because {matches}"
        index = append.entries[0].index
        write = next((effect for effect in effects if isinstance(effect, Write) and effect.entries), None)
        if write is None:
            return f"already has entry {index}, so its log does not change"
        disk_note = " (it replies before the entry is on disk)" if last_on_disk < index else ""
        if self.core.log.durable < index:
            disk_note = " (the reply waits for the disk)"
        if write.truncate_after is not None:
            return f"replaces its log from index {index} on, because that entry conflicts with the leader's{disk_note}"
        if disk_note:
            return f"appends entry {index}{disk_note}"
        return f"appends entry {index}, because {matches}"

    def _describe_append_reply(self, reply: AppendReply) -> str:
        peer = self.core.progress.get(reply.source)
        if peer is None:
            return "ignores the reply, because it is not the leader"
        if not reply.accepted:
            if peer.next < self.next:
                lowers = f"lowers nextIndex for {reply.source} from {self.next} to {peer.next} and retries"
                return f"{lowers}: the hint says that their logs cannot match after index {reply.conflict_index}"
            return "ignores the rejection, because it has already retried; its next heartbeat checks again"
        if peer.match == self.match:
            return f"learns that {reply.source} still follows it; matchIndex stays at {peer.match}"
        raised = f"raises matchIndex for {reply.source} to {peer.match}"
        if peer.match <= self.core.log.commit:
            return raised
        if not self.core.may_commit(peer.match):
            return f"{raised}, but that entry is from an earlier term, so counting its replicas cannot commit it"
        return f"{raised}, but does not yet know that a majority has that entry"

    def _describe_read_request(self, effects: Sequence[Effect]) -> str:
        for effect in effects:
            if isinstance(effect, Send) and isinstance(effect.message, ReadReply):
                reply = effect.message
                return f"replies with its commitIndex, {reply.index}" if reply.index else f"refuses: {reply.why}"
        return "holds the read until a majority confirms that it is still the leader"
