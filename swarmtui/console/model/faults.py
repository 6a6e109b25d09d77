"""Describes injected faults and which nodes are partitioned."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from swarmtui.console.model.picture import FaultRow
from swarmtui.explain.event_fields import pace_in
from swarmtui.wire.host_calls import FaultReport, HostReport
from swarmtui.wire.node_calls import LinkFault

_GLYPHS = {"kill": "✗", "pause": "‖", "stop": "■", "partition": "╳", "cut": "╳", "link": "~", "pace": "~"}


def fault_rows(faults: Iterable[FaultReport]) -> tuple[FaultRow, ...]:
    """The newest first: that is the one which `u` undoes."""
    return tuple(
        FaultRow(
            fault.id,
            fault.kind,
            _GLYPHS.get(fault.kind, "!"),
            _text(fault),
            fault.since,
            fault.until,
            fault.nodes,
            fault.stops_timers,
            fault.held,
            fault.warnings,
        )
        for fault in sorted(faults, key=lambda fault: -fault.id)
    )


def _text(fault: FaultReport) -> str:
    """What it did, rather than the order that did it: `n1 killed`."""
    if fault.kind in _DONE:
        return f"{' '.join(fault.nodes)} {_DONE[fault.kind]}"
    return fault.text


_DONE = {"kill": "killed", "pause": "paused", "stop": "stopped"}


def pace_of(host: HostReport | None) -> float:
    faults = () if host is None else host.faults
    return next((fault.pace or pace_in(fault.text) for fault in faults if fault.kind == "pace"), 1.0)


def cut_pairs(links: Mapping[str, tuple[LinkFault, ...]], now: float) -> set[frozenset[str]]:
    """The pairs of node ids between which no round trip is possible: cut in either direction at either end."""
    return {
        frozenset((node, fault.peer_id))
        for node, faults in links.items()
        for fault in faults
        if (fault.cut_out or fault.cut_in) and (fault.until is None or fault.until > now)
    }


def sides_of(groups: Iterable[Iterable[str]], nodes: Iterable[str]) -> tuple[tuple[str, ...], ...]:
    """The groups of a partition in full: those that are named nowhere belong to the last group, or, where there is only
    one, to the other (the rule of `partition`)."""
    named = [tuple(group) for group in groups if group]
    if not named:
        return ()
    mentioned = {name for group in named for name in group}
    rest = tuple(name for name in nodes if name not in mentioned)
    if not rest:
        return tuple(named)
    if len(named) == 1:
        return (*named, rest)
    return (*named[:-1], named[-1] + rest)


def largest_side(alive: Iterable[str], cut_pairs: Collection[frozenset[str]]) -> int:
    """The most voters that any living one can reach, itself included, where these pairs cannot speak to one another."""
    living = list(alive)
    return max(
        (sum(1 for other in living if frozenset((one, other)) not in cut_pairs) for one in living),
        default=0,
    )
