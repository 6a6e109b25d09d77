"""Turns what a student's nodes do into steps, which are the same as those of real managers.

A step gets no reason, because the lab cannot know why the student's code did something.
"""

from collections.abc import Sequence
from itertools import groupby, takewhile

from swarmtui.lab import kit
from swarmtui.lab.student import records
from swarmtui.lab.student.moves import MoveKind, Packet
from swarmtui.lab.student.records import PlayedMove, StudentStep
from swarmtui.lab.student.sentences import command_text
from swarmtui.steps.step import Cause, Members, Message, MessageKind, NodeState, Power, Role, Step, StepEntry

ENTRY_TERMS_MAX = 8
CAUSES = {
    MoveKind.TIMEOUT: Cause.TIMEOUT,
    MoveKind.HEARTBEAT: Cause.HEARTBEAT,
    MoveKind.WRITE: Cause.WRITE,
    MoveKind.APPEND: Cause.WRITE,
    MoveKind.READ: Cause.READ,
    MoveKind.RETRY: Cause.WRITE,
    MoveKind.COMPACT: Cause.SNAPSHOT_TAKEN,
    MoveKind.DELIVER: Cause.MESSAGE,
    MoveKind.CRASH: Cause.FAULT,
    MoveKind.START: Cause.START,
}
POWERS = {MoveKind.CRASH: Power.KILLED, MoveKind.START: Power.RUNNING}


def shown_message(message: kit.Message, sender: str, target: str, number: int = 0) -> Message:
    """Copy a message for a step. One without a number was lost."""
    shown = Message("", sender, target, message.term, serial=number, is_lost=not number)
    match message:
        case kit.RequestVote():
            shown.kind = MessageKind.REQUEST_VOTE
            shown.index = message.last_log_index
            shown.log_term = message.last_log_term
        case kit.RequestVoteReply():
            shown.kind = MessageKind.VOTE_REPLY
            shown.is_accepted = message.vote_granted
        case kit.AppendEntries():
            shown.kind = MessageKind.APPEND
            shown.index = message.prev_log_index
            shown.log_term = message.prev_log_term
            shown.commit = message.leader_commit
            shown.entry_count = len(message.entries)
            shown.entry_terms = tuple(entry.term for entry in message.entries[:ENTRY_TERMS_MAX])
        case kit.AppendEntriesReply():
            shown.kind = MessageKind.APPEND_REPLY
            shown.is_accepted = message.success
            shown.index = message.match_index if message.success else 0
        case kit.InstallSnapshot():
            shown.kind = MessageKind.SNAPSHOT
            shown.index = message.snapshot.index
            shown.log_term = message.snapshot.term
    return shown


def shown_packet(packet: Packet) -> Message:
    return shown_message(packet.message, packet.sender, packet.target, packet.number)


def shown_entries(log: Sequence[kit.Entry]) -> list[StepEntry]:
    return [
        StepEntry(
            index, entry.term, command_text(entry.command), key="x" if entry.command else "", is_raft=not entry.command
        )
        for index, entry in enumerate(log)
        if index
    ]


class StudentJournal:
    """Numbers the steps of a run's moves, which must be added in order."""

    def __init__(self, ids: Sequence[str]) -> None:
        self._members = Members(tuple(ids))
        self._stamp = 0
        self._numbers = dict.fromkeys(ids, 0)  # of each node's last step
        self._votes: dict[tuple[str, int], set[str]] = {}  # those that have reached a candidate, by candidate and term
        self._separated: frozenset[str] = frozenset()

    def add_move(self, move: PlayedMove) -> tuple[Step, ...]:
        steps = [self._loss(loss.packet) for loss in move.lost]
        if move.separated != self._separated:
            steps.append(self._partition(move.separated))
        steps += map(self._node_step, move.steps)
        if move.omitted_steps:
            steps += [self._state_after_gap(id, state) for id, state in move.nodes.items()]
        return tuple(steps)

    def _new_step(self, node: str, cause: Cause) -> Step:
        self._stamp += 1
        return Step(node, self._stamp, cause)

    def _loss(self, packet: Packet) -> Step:
        step = self._new_step(packet.sender, Cause.OTHER)
        step.sent = (shown_message(packet.message, packet.sender, packet.target),)
        return step

    def _partition(self, separated: frozenset[str]) -> Step:
        self._separated = separated
        step = self._new_step("", Cause.FAULT if separated else Cause.HEAL)
        side = tuple(sorted(separated))
        others = tuple(id for id in self._members.voters if id not in separated)
        step.text = f"partition {' '.join(side)} | {' '.join(others)}" if separated else "healed"
        step.sides = (others, side) if separated else ()
        return step

    def _node_step(self, own: StudentStep) -> Step:
        step = self._new_step(own.node, Cause.READ if own.request and own.request.word is None else CAUSES[own.kind])
        if packet := own.received:
            step.received = shown_packet(packet)
            if isinstance(packet.message, kit.RequestVoteReply) and packet.message.vote_granted:
                self._votes.setdefault((own.node, packet.message.term), set()).add(packet.sender)
        self._numbers[own.node] += 1
        step.number = self._numbers[own.node]
        step.state = self._state(own.node, own.after)
        step.sent = tuple(shown_message(sent.message, own.node, sent.target, sent.number) for sent in own.sent)
        step.power = POWERS.get(own.kind, "")
        step.text = "crashes" if own.kind is MoveKind.CRASH else ""
        return step

    def _state_after_gap(self, id: str, state: records.NodeState) -> Step:
        step = self._new_step(id, Cause.OTHER)
        self._numbers[id] += 2  # a jump in the numbers shows that steps are missing
        step.number = self._numbers[id]
        step.state = self._state(id, state)
        return step

    def _state(self, id: str, state: records.NodeState) -> NodeState:
        entries = list(enumerate(state.log))[1:]
        terms = tuple((next(group)[0], term) for term, group in groupby(entries, lambda pair: pair[1].term))
        on_disk = takewhile(lambda pair: pair[0] == pair[1], zip(state.log[1:], state.disk.log[1:], strict=False))
        votes = {id, *self._votes.get((id, state.current_term), ())}
        peers = [peer for peer in state.match_index if peer != id] if state.role is kit.Role.LEADER else []
        return NodeState(
            role=Role(state.role or Role.FOLLOWER),
            term=state.current_term,
            vote=state.voted_for or "",
            leader="",
            first=state.snapshot_index + 1,
            snapshot=state.snapshot_index,
            last=len(entries),
            durable=len(list(on_disk)),
            commit=max(0, min(state.commit_index, len(entries))),
            applied=len(state.applied),
            terms=terms,
            members=self._members,
            votes=tuple(sorted(votes)) if state.role in (kit.Role.CANDIDATE, kit.Role.LEADER) else (),
            progress=tuple((peer, state.next_index.get(peer, 0), state.match_index[peer]) for peer in peers),
        )
