"""A student's cluster that records each step: the node's state, its messages, its output and the lines that ran.

Recording is slow, so the search does without it. This cluster also has a partition, which a script can ask for.
"""

import dataclasses
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import FrameType
from typing import Any, override

from swarmtui.lab.kit import AppendEntries, Disk, Entry, InstallSnapshot, Message, Node, Role, ServiceNode, Snapshot
from swarmtui.lab.student.cluster import StudentCluster
from swarmtui.lab.student.departures import departures
from swarmtui.lab.student.failures import FOUND_AFTER_HANDLER, Failed, Failure, FailureKind, Interruption
from swarmtui.lab.student.moves import Move, MoveKind, Packet
from swarmtui.lab.student.program import Program
from swarmtui.lab.student.properties import snapshot_index
from swarmtui.lab.student.records import Answer, Concern, Evidence, NodeState, Remark, Sent, StudentStep
from swarmtui.lab.student.signs import DISK_SIGNS
from swarmtui.lab.student.validation import check_entries, check_state, kit_class
from swarmtui.lab.student.value_text import value_text
from swarmtui.util.screen_text import one_line

STEPS_KEPT_MAX = 300  # of one move
ENTRIES_READ_MAX = 10_000
SENT_KEPT_MAX = 50  # of one step


class RecordingCluster(StudentCluster):
    """`steps` has the steps of the current move of a script, whose number is the tag of all of them."""

    def __init__(self, program: Program, size: int) -> None:
        super().__init__(program, size)
        self.separated: frozenset[str] = frozenset()  # one side of the partition
        self.steps: list[StudentStep] = []
        self.omitted_steps = 0
        self._kit_variables = frozenset(vars(program.base("", (), Disk())))
        self._broken: dict[str, NodeState] = {}  # the last valid state of a node whose handler has failed

    def begin_move(self, number: int) -> None:
        self.last_tag = number
        self.steps = []
        self.omitted_steps = 0

    @override
    def new_tag(self) -> int:
        return self.last_tag

    @override
    def can_reach(self, sender: str, target: str) -> bool:
        return not self.why_undeliverable(sender, target)

    def why_undeliverable(self, sender: str, target: str) -> str:
        if target not in self.nodes:
            return f"{target} is down"
        return "partitioned" if (sender in self.separated) != (target in self.separated) else ""

    @override
    def play(self, move: Move) -> list[Packet]:
        if len(self.steps) >= STEPS_KEPT_MAX:
            self.omitted_steps += 1
            return self._play_unrecorded(move)
        before = self.state(move.node)
        known_signs = len(self.signs.found)
        known_packets = set(self.in_flight)
        lines: dict[str, set[int]] = {}
        is_complete = True  # the handler has returned
        self.program.supervisor.printed.take()
        try:
            with _tracing(self.program.supervisor.path, lines):
                return super().play(move)
        except Failed as error:
            is_complete = error.failure.kind in FOUND_AFTER_HANDLER
            if not is_complete and not self._is_readable(move.node, error.failure):
                self._broken[move.node] = before
            raise
        finally:
            packets = [packet for number, packet in self.in_flight.items() if number not in known_packets]
            step = self._describe_step(move, before, packets, lines)
            # A handler that has stopped halfway departs from many rules. But a wrong commit is often why it stopped.
            if is_complete or step.after.commit_index > before.commit_index:
                step = step._replace(remarks=self._remarks(step, known_signs))
            self.steps.append(step)

    def _is_readable(self, id: str, failure: Failure) -> bool:
        """Whether a node whose handler has failed has a state of the right types, and few enough entries to show."""
        if failure.kind is not FailureKind.EXCEPTION or id not in self.nodes:
            return False
        try:
            check_state(self.nodes[id])
            check_entries(self.nodes[id].log, "stores")
        except Interruption, AttributeError:
            return False
        return len(self.nodes[id].log) <= ENTRIES_READ_MAX

    def _play_unrecorded(self, move: Move) -> list[Packet]:
        try:
            return super().play(move)
        except Failed as error:
            if error.failure.kind not in FOUND_AFTER_HANDLER:
                self._broken[move.node] = self._state_on_disk(move.node)
            raise

    def state(self, id: str) -> NodeState:
        if id in self._broken:
            return self._broken[id]
        node = self.nodes.get(id)
        if node is None:
            return self._state_on_disk(id)
        applied_indexes = range(1, self.history.applied_up_to[id] + 1)
        applied = [self.history.applied[index].command for index in applied_indexes]
        for index, command in node.lab_applied:  # left there by a failed check
            if not isinstance(command, Snapshot):
                applied[index - 1 : index] = [command]
        return NodeState(
            role=Role(node.role),
            current_term=node.current_term,
            voted_for=node.voted_for,
            log=_plain_entries(self.history.whole_log(node)),
            disk=self._plain_disk(id),
            commit_index=node.commit_index,
            applied=tuple(applied),
            next_index=self._indexes(getattr(node, "next_index", None)),
            match_index=self._indexes(getattr(node, "match_index", None)),
            has_timer=id in self.timers,
            variables=self._own_variables(node),
            snapshot_index=snapshot_index(node),
        )

    def _state_on_disk(self, id: str) -> NodeState:
        disk = self._plain_disk(id)
        index = self.disks[id].snapshot.index
        return NodeState(None, disk.current_term, disk.voted_for, disk.log, disk, snapshot_index=index)

    def _plain_disk(self, id: str) -> Disk:
        disk = self.disks[id]
        return Disk(disk.current_term, disk.voted_for, _plain_entries(self.history.whole_log(disk)))

    def _indexes(self, indexes: object) -> dict[str, int]:
        if not isinstance(indexes, dict):
            return {}
        return {id: indexes[id] for id in self.ids if type(indexes.get(id)) is int}

    def _own_variables(self, node: Node) -> dict[str, str]:
        variables = {name: "?" for name in vars(node) if name not in self._kit_variables}
        for name in variables:
            with suppress(Failed):  # a faulty __repr__ is no mistake in Raft
                variables[name] = one_line(self.program.supervisor.call(name, value_text, vars(node)[name]))
        return variables

    def _describe_step(
        self, move: Move, before: NodeState, packets: list[Packet], lines: dict[str, set[int]]
    ) -> StudentStep:
        printed = self.program.supervisor.printed.take()
        node = None if move.node in self._broken else self.nodes.get(move.node)
        numbers = {packet.place: packet.number for packet in packets}
        sent = [
            Sent(target, plain_message(message), numbers.get(place, 0), self.why_undeliverable(move.node, target))
            for place, (target, message) in enumerate(node.lab_sent[:SENT_KEPT_MAX] if node else ())
        ]
        answers = node.lab_answers[:SENT_KEPT_MAX] if isinstance(node, ServiceNode) else []
        return StudentStep(
            node=move.node,
            kind=MoveKind.DELIVER if move.packet else move.kind,
            before=before,
            after=self.state(move.node),
            received=plain_packet(move.packet) if move.packet else None,
            command=self.last_command if move.kind is MoveKind.WRITE else "",
            sent=tuple(sent),
            has_reset_timer=node is not None and node.lab_timer_was_reset,
            printed=printed,
            lines={function: tuple(sorted(numbers)) for function, numbers in lines.items()},
            request=self.last_request if move.client else None,
            answers=tuple(Answer(move.node, request, text) for request, text in answers),
            clients=self.clients.states(),
        )

    def _remarks(self, step: StudentStep, known_signs: int) -> tuple[Remark, ...]:
        if not step.after.log:
            return ()
        signs = [
            Remark(
                Concern.DISK if sign.kind in DISK_SIGNS else Concern.SAFETY,
                sign.sentence,
                Evidence.CAUSE if sign.is_cause else Evidence.SYMPTOM,
            )
            for sign in list(self.signs.found.values())[known_signs:]
        ]
        return (*departures(step, len(self.ids)), *signs)


@contextmanager
def _tracing(path: str, lines: dict[str, set[int]]) -> Iterator[None]:
    """Collect the numbers of the lines of the file that run, by function."""

    def trace(frame: FrameType, event: str, _argument: object) -> Any:
        code = frame.f_code
        if code.co_filename != path or code.co_name.startswith("<"):
            return None
        if event == "line":
            lines.setdefault(code.co_name, set()).add(frame.f_lineno)
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(previous)


def _plain_entries(entries: tuple[Entry, ...] | list[Entry]) -> tuple[Entry, ...]:
    return tuple(entry if type(entry) is Entry else Entry(entry.term, entry.command) for entry in entries)


def plain_message(message: Message) -> Message:
    """Return the message in the kit's own class, without what a student's subclass has added."""
    base = kit_class(message)
    values = {field.name: getattr(message, field.name) for field in dataclasses.fields(base)}
    if isinstance(message, AppendEntries):
        values["entries"] = _plain_entries(message.entries)
    if isinstance(message, InstallSnapshot):
        values["snapshot"] = Snapshot(message.snapshot.index, message.snapshot.term)
    plain: Message = base(**values)
    return plain


def plain_packet(packet: Packet) -> Packet:
    return packet._replace(message=plain_message(packet.message))
