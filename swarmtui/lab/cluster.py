"""The lab's nodes and the messages in flight between them. Nothing happens until a move asks for it."""

from __future__ import annotations

from swarmtui.lab.client import Client, Outcome, Request
from swarmtui.lab.judge import Judge
from swarmtui.lab.narration import Event, Kind, Receipt, describe
from swarmtui.lab.node import Node
from swarmtui.lab.rules import RULES
from swarmtui.raft.configuration import Configuration, Member
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import (
    Accepted,
    Apply,
    Effect,
    ReadReady,
    ReadRefused,
    Refused,
    Role,
    RoleChanged,
    Send,
    Write,
)
from swarmtui.raft.entries import Entry
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.inputs import Input, Received
from swarmtui.raft.messages import AnyMessage


class Cluster:
    """`in_flight` holds messages by number, oldest first. `separated` is one side of a partition, if there is one."""

    def __init__(self, size: int, without: str = "") -> None:
        ids = [f"n{number}" for number in range(1, size + 1)]
        members = Configuration(tuple(Member(id, id, id) for id in ids))
        self.nodes = {id: Node(id, members, RULES[without].core_without if without else RaftCore) for id in ids}
        self.client = Client()
        self.judge = Judge(self.nodes, self.client)
        self.in_flight: dict[int, AnyMessage] = {}
        self.separated: set[str] = set()
        self.events: list[Event] = []
        self._sent = 0
        for node in self.nodes.values():
            self.advance(node)

    def note(self, kind: Kind, node: str, text: str) -> None:
        self.events.append(Event(kind, node, text))

    def obstacle(self, source: str, target: str) -> str:
        """Return why a message cannot arrive now, or ""."""
        if self.nodes[target].core is None:
            return f"{target} is down"
        return "partitioned" if (source in self.separated) != (target in self.separated) else ""

    def enqueue(self, message: AnyMessage) -> int:
        self._sent += 1
        self.in_flight[self._sent] = message
        return self._sent

    def lose(self, message: AnyMessage, cause: str) -> str:
        self.events.append(Event(Kind.LOST, text=cause, message=message))
        return f"The {describe(message)[0]} from {message.source} never reaches {message.target} ({cause})."

    def deliver(self, number: int) -> str:
        """Deliver a message, and return a sentence about what its receiver did."""
        message = self.in_flight.pop(number)
        if cause := self.obstacle(message.source, message.target):
            return self.lose(message, cause)
        self.events.append(Event(Kind.DELIVERED, message=message))
        node = self.nodes[message.target]
        receipt = Receipt(node.running, message)
        effects = self.advance(node, Received(message))
        return receipt.explain(effects) if node.core else f"{node.id} {self.events[-1].text}."

    def crash(self, node: Node, text: str) -> None:
        node.crash()
        for request in self.client.waiting_for(node.id):
            request.outcome = Outcome.UNKNOWN
        self.note(Kind.FAULT, node.id, text)

    def advance(self, node: Node, event: Input | None = None) -> list[Effect]:
        """Feed a node an input, carry out its effects until there are no more, and return them."""
        done: list[Effect] = []
        try:
            if event is not None:
                node.feed(event)
            while (effects := node.running.drain()) or node.sync():
                for effect in effects:
                    self._carry_out(node, effect)
                done += effects
        except InvariantViolation as error:  # the core's own checks stop a real node too
            self.judge.record(error, node)
            self.crash(node, f"stops, because its check '{error.rule}' failed")
        return done

    def _carry_out(self, node: Node, effect: Effect) -> None:
        match effect:
            case Send(message):
                if cause := self.obstacle(message.source, message.target):
                    self.lose(message, cause)
                else:
                    self.enqueue(message)
            case Write():
                node.disk.waiting.append(effect)
                with self.judge.checking(node) as observer:
                    observer.writes(node, effect)
            case Apply(entries):
                self._apply(node, entries)
            case RoleChanged(role=Role.LEADER):
                self.note(Kind.ELECTED, node.id, f"becomes leader of term {effect.term}")
                with self.judge.checking(node) as observer:
                    observer.leads(node, effect.term)
            case Accepted(ticket):
                request = self.client.requests[ticket]
                request.index, request.term = effect.first_index, effect.term
            case Refused(ticket) | ReadRefused(ticket):
                self._answer(self.client.requests[ticket], Outcome.REFUSED)
            case ReadReady(ticket):
                request = self.client.requests[ticket]
                request.value = node.value
                self._answer(request, Outcome.ANSWERED)
                with self.judge.checking(node) as observer:
                    observer.reads(node, request.floor, node.value_index)

    def _apply(self, node: Node, entries: tuple[Entry, ...]) -> None:
        writes = self.client.waiting_for(node.id)
        for entry in entries:
            node.apply(entry)
            with self.judge.checking(node) as observer:
                observer.agrees(node, entry, node.machine.digest)
            for write in writes:
                if (write.index, write.term) == (entry.index, entry.term):
                    observer.acknowledged = max(observer.acknowledged, entry.index)
                    self._answer(write, Outcome.ACKNOWLEDGED)
                elif write.index == entry.index:
                    self._answer(write, Outcome.REFUSED)

    def _answer(self, request: Request, outcome: Outcome) -> None:
        request.outcome = outcome
        self.note(Kind.ACTION if outcome is Outcome.REFUSED else Kind.ANSWER, request.node, str(request))
