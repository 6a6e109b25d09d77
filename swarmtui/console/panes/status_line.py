"""Draws the status lines: quorum, leader, service health, faults and connection state."""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.quorum import Health
from swarmtui.console.drawing.ink import Line, Pen, Span, fit, one_line, shorten, term_ink
from swarmtui.console.model.picture import Connection, FaultRow, Picture
from swarmtui.console.model.services import ServiceRow, ServiceState
from swarmtui.console.panes.badge import badge
from swarmtui.console.panes.line_widget import LineWidget
from swarmtui.console.panes.service_list import look_of
from swarmtui.console.panes.time_bar import past_span
from swarmtui.console.view import View
from swarmtui.util.durations import clock_text, elapsed

CONNECTION_INKS = {
    Connection.CONNECTING: "quiet-fill",
    Connection.LIVE: "quiet-fill",
    Connection.STALE: "bad-fill",
    Connection.DOWN: "quiet-fill",
    Connection.MISMATCH: "bad-fill",
}


NAME_SHARE = 6  # of the line goes to the cluster's name at most: health and whether this is live must be read
CONTEXT_SHARE = 3  # a Docker context gets more, because its name tells production from staging
FAULT_EXTRA = 18  # cells that one takes beside its text: glyph, age, and its key


class StatusLine(LineWidget):
    """Three lines. The third is kept for faults, so that nothing moves when one begins."""

    def draw(self, view: View, width: int, height: int) -> list[Line]:
        return [health_line(view, width), leader_line(view, width), faults_line(view, width)]


def connection_span(view: View) -> Span:
    """Live, held or stale, in one chip."""
    picture = view.picture
    if view.time is not None and view.time.is_past:
        return past_span(view, view.time)
    if view.held_at is not None:
        behind = f" · {view.behind:,} behind" if view.behind else ""
        behind = behind if view.answers else " · nodes unreachable"
        return f" ‖ HELD {clock_text(view.held_at, utc=view.utc)}{behind} ", "held-fill"
    if picture.connection is Connection.STALE and picture.connection_since is not None:
        return f" ? STALE since {clock_text(picture.connection_since, utc=view.utc)} ", "bad-fill"
    if picture.connection is Connection.DOWN and picture.connection_since is not None:
        return f" since {clock_text(picture.connection_since, utc=view.utc)} ", "quiet-fill"
    if picture.connection is Connection.LIVE:
        for fault in picture.faults:
            if fault.kind == "pace":
                return f" SLOW {fault.text.removeprefix('pace ')}x{' · WATCH' if view.watch else ''} ", "held-fill"
        return (" ● LIVE · WATCH " if view.watch and not picture.swarm else " ● LIVE "), "quiet-fill"
    return f" ? {picture.connection.value} ", CONNECTION_INKS[picture.connection]


_SENTENCES = {Connection.CONNECTING: "connecting to every node", Connection.DOWN: "swarmtui up starts it again"}


def health_line(view: View, width: int) -> Line:
    """Name, health with its arithmetic, and how the screen relates to the cluster."""
    picture = view.picture
    quorum = picture.quorum
    name = shorten(picture.name, width // (CONTEXT_SHARE if picture.swarm else NAME_SHARE))
    pen = Pen(width).write(f" {name} ", "name").skip()
    word = badge(picture, answers=view.answers)
    pen.write(*word).skip()
    chip = connection_span(view)
    if view.is_recording:
        chip = f"{chip[0]}· REC ", chip[1]
    sentence = _SENTENCES.get(picture.connection, quorum.sentence)
    if picture.swarm and picture.connection is not Connection.LIVE:
        since = picture.connection_since
        sentence = "" if since is None else f"last update {elapsed(picture.now - since)} ago"
    arithmetic, _, consequence = sentence.partition(": ")
    if consequence and consequence.upper() in word[0]:  # the badge says it already
        sentence = arithmetic
    if len(sentence) + len(chip[0]) + 1 > pen.room:  # the arithmetic yields to the chip only as far as it must
        sentence = sentence.partition(":")[0]
    pen.write(
        sentence if len(sentence) < pen.room - len(chip[0]) else fit(sentence, pen.room - len(chip[0]) - 1), "strong"
    )
    return pen.right([chip]).line()


def leader_line(view: View, width: int) -> Line:
    """Who leads, which term, since when; the services; how much happens."""
    picture = view.picture
    pen = Pen(width).skip()
    lead = picture.leadership
    if picture.connection is Connection.DOWN:
        pen.write("not running; its state is saved on disk", "quiet")
    elif picture.connection is not Connection.LIVE:
        pen.write("? leader unknown", "quiet")
    elif lead.name:
        pen.write("◆ ", "leader").write(lead.name, "leader").write(" leads ", "strong").write(
            f" term {lead.term} ", term_ink(lead.term, fill=True)
        )
        if lead.since is not None:
            pen.write(f" for {elapsed(picture.now - lead.since)}")
    else:
        pen.write("? no leader", "warn").write(f"  last term {lead.term}" if lead.term else "", "quiet")
    for name, term in lead.claims:
        pen.write(f"  ◆ {name} claims ", "candidate").write(f" t{term} ", term_ink(term, fill=True))
    spans = service_spans(picture)
    if sum(len(text) for text, _ in spans) + 3 > pen.room and spans[:1] == [("● ", "good")]:
        spans = [("● ", "good"), (f"{len(picture.services)} services ok", "")]
    pen.skip(3).spans(spans)
    if not picture.host_answers and picture.host_reason and picture.connection is not Connection.DOWN:
        return pen.right([("? host silent ", "warn")]).line()
    if view.shed:
        return pen.right([(f"{view.shed:,} updates dropped ", "warn")]).line()
    return pen.right([(f"{picture.event_rate:,.0f} events/s ", "quiet")]).line()


def service_spans(picture: Picture) -> list[Span]:
    """Is each service at its wanted count: one phrase when all are, else those that are not, by name."""
    if not picture.has_records:
        return []
    if not picture.services:
        return [("no services", "quiet")] if picture.connection is Connection.LIVE else []
    if picture.connection is not Connection.LIVE:
        return [(f"? {counted(len(picture.services), 'service')} when last seen", "quiet")]
    if picture.quorum.health is Health.NO_QUORUM:  # no manager can write down what becomes of them
        return [(f"? {counted(len(picture.services), 'service')} (last known state)", "quiet")]
    amiss = picture.unhealthy_services
    if not amiss:
        return [("● ", "good"), (_all_running(picture.services), "")]
    spans: list[Span] = []
    for service in amiss[:4]:
        glyph, ink = look_of(service)
        how = service.trouble.kind.value if service.trouble else f"{service.running}/{service.wanted}"
        spans.append((f"{glyph} {service.name} {how}  ", ink))
    if len(amiss) > 4:
        spans.append((f"and {len(amiss) - 4} more", "warn"))
    return spans


def _all_running(services: Sequence[ServiceRow]) -> str:
    """`4/4 services running`; those that want no task are told apart."""
    done = sum(service.state is ServiceState.COMPLETE for service in services)
    scheduled = sum(service.state is ServiceState.SCHEDULED for service in services)
    running = sum(service.wanted > 0 and service.state is not ServiceState.COMPLETE for service in services)
    idle = len(services) - running - done - scheduled
    parts = [f"{running}/{running} services running"] if running else []
    parts += [f"{done} complete"] if done else []
    parts += [f"{scheduled} scheduled"] if scheduled else []
    parts += [f"{idle} at 0/0" if parts else f"{counted(idle, 'service')} at 0/0"] if idle else []
    return ", ".join(parts)


def faults_line(view: View, width: int) -> Line:
    """What is broken, for how long, and which key heals it."""
    picture = view.picture
    if not picture.faults:
        return Pen(width).write(" no faults" if picture.host_answers else "", "quiet").line()
    pen = Pen(width).write(" faults ", "bad-fill")
    tail: list[Span] = [(" u", "key"), (" undo ", "quiet"), (" H", "key"), (" heal all ", "quiet")]
    if view.watch:  # no key of ours heals anything
        tail = []
    reserve = sum(len(text) for text, _ in tail) + 1
    shown = 0
    faults = tuple(sorted(picture.faults, key=lambda fault: fault.kind == "pace"))  # the corner tells of that one too
    if sum(len(fault.text) + FAULT_EXTRA for fault in faults) > pen.room - reserve:
        faults = together(faults)
    for fault in faults:
        age = elapsed(picture.now - fault.since)
        left = f" of {elapsed(fault.until - fault.since)}" if fault.until else ""
        text = f" {fault.glyph} {one_line(fault.text)} "
        heals = ""  # u and H stand at the end anyway
        if fault.heals in ("R", "P") and not view.watch:
            heals = f"on {fault.nodes[0]}" if len(fault.nodes) == 1 else "on each"
        length = len(text) + len(age) + len(left) + len(heals) + 5
        more = 9 if shown + 1 < len(faults) else 0
        if shown and length + reserve + more > pen.room:
            break
        pen.write(text, "paused" if fault.heals == "P" else "bad").write(f"{age}{left} ", "quiet")
        if heals:
            pen.write(f" {fault.heals} ", "key").write(heals, "quiet").skip(2)
        shown += 1
    if shown < len(faults):
        pen.write(f" +{len(faults) - shown} more", "bad")
    return pen.right(tail).line()


def together(faults: Sequence[FaultRow]) -> tuple[FaultRow, ...]:
    """The faults with all kills as one, and so all pauses and stops: `n3 n2 n1 killed`. The newest one gives the time."""
    merged: dict[object, FaultRow] = {}
    for fault in faults:
        key = fault.kind if fault.heals in ("R", "P") else fault.id
        first = merged.get(key)
        if first is None:
            merged[key] = fault
        else:
            nodes = (*first.nodes, *fault.nodes)
            word = first.text.rpartition(" ")[2]
            merged[key] = attrs.evolve(first, nodes=nodes, text=f"{' '.join(nodes)} {word}")
    return tuple(merged.values())
