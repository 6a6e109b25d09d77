"""Writes the managers' reports of their messages by hand, and draws the live diagram from them."""

import itertools

import attrs

from swarmtui.console.drawing.sequence_diagram import Lifelines
from swarmtui.console.keys.table import DEFAULT_HINTS
from swarmtui.console.model.key_values import KeyUsed
from swarmtui.console.model.observations import MessagesSeen
from swarmtui.console.panes.nodes.message_diagram import message_diagram
from swarmtui.console.view import View
from swarmtui.objects.entry_contents import KeyChange
from swarmtui.wire.message_calls import CarriedEntry, MessageKind, MessageReport, MessageReports

MANAGERS = ("n1", "n2", "n3", "n4", "n5")
LIFELINES = Lifelines({name: 20 * position for position, name in enumerate(MANAGERS, 1)}, 130)


@attrs.frozen
class Sent:
    source: str
    target: str
    report: MessageReport


class MessageScript:
    """Reports messages to the model of the fixture `observed`, in which n1 leads. The user's key is `colour`."""

    def __init__(self, observed) -> None:
        self.model = observed.model
        self.now = observed.now
        self.term = observed.snapshot().leadership.term
        self.state = {"commit": 0, "voters": MANAGERS}  # the further fields of each batch
        self._serials = itertools.count(1)
        self.model.apply_observation(KeyUsed("colour"), self.now)

    def prepare(self, source: str, target: str, kind: MessageKind, **fields) -> Sent:
        report = MessageReport(self.now, target, kind, **{"term": self.term, "serial": next(self._serials), **fields})
        return Sent(source, target, report)

    def send(self, source: str, target: str, kind: MessageKind, **fields) -> Sent:
        sent = self.prepare(source, target, kind, **fields)
        self.report(source, sent.report)
        return sent

    def send_write(self, target: str, index: int, value: str, key: str = "colour", **fields) -> Sent:
        entries = (CarriedEntry(index, (KeyChange(key, value),)),)
        return self.send("n1", target, MessageKind.APPEND, first=index, last=index, entries=entries, **fields)

    def arrive(self, sent: Sent) -> None:
        self.report(sent.target, attrs.evolve(sent.report, time=self.now, peer=sent.source, is_arrival=True))

    def report(self, node: str, *reports: MessageReport, omitted: int = 0) -> None:
        batch = MessageReports(self.now, reports, self.term, omitted=omitted, **self.state)
        self.model.apply_observation(MessagesSeen(node, batch), self.now)

    def lines(self) -> list[str]:
        model = self.model
        view = View(model.snapshot(self.now), model.log, (), model.output, self.now, messages=model.messages)
        return ["".join(text for text, _ in line) for line in message_diagram(view, LIFELINES, 30, DEFAULT_HINTS)]

    @property
    def election(self) -> str:
        return " ".join(self.lines()[0].split())

    @property
    def entry(self) -> str:
        return " ".join(self.lines()[1].split())

    def routine(self) -> list[str]:
        return _without_lifelines(self.lines()[2:4])

    def rows(self) -> list[str]:
        return _without_lifelines(self.lines()[4:-1])


def _without_lifelines(lines: list[str]) -> list[str]:
    return list(filter(None, (line.strip(" │") for line in lines)))
