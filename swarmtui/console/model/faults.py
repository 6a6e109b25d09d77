"""Describes injected faults and which nodes are partitioned."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from swarmtui.console.model.picture import FaultRow
from swarmtui.objects import older_wording
from swarmtui.wire.host_calls import FaultReport, HostReport
from swarmtui.wire.node_calls import LinkFault

_GLYPHS = {"kill": "✗", "pause": "‖", "stop": "■", "partition": "╳", "cut": "╳", "link": "~", "pace": "~"}


def fault_rows(faults: Iterable[FaultReport]) -> tuple[FaultRow, ...]:
    """Return a row for each fault, newest first. The `u` key undoes the first."""
    return tuple(
        FaultRow(
            fault.id,
            fault.kind,
            _GLYPHS.get(fault.kind, "!"),
            _describe_fault(fault),
            fault.since,
            fault.until,
            fault.nodes,
            fault.stops_timers,
            fault.held,
            fault.warnings,
        )
        for fault in sorted(faults, key=lambda fault: -fault.id)
    )


def _describe_fault(fault: FaultReport) -> str:
    """Describe a fault by its effect (`n1 killed`) instead of its command (`kill n1`)."""
    if fault.kind in _DONE:
        return f"{' '.join(fault.nodes)} {_DONE[fault.kind]}"
    return fault.text


_DONE = {"kill": "killed", "pause": "paused", "stop": "stopped"}


def slow_motion_factor(host: HostReport | None) -> float:
    faults = () if host is None else host.faults
    return next(
        (fault.pace or older_wording.slow_motion_factor(fault.text) for fault in faults if fault.kind == "pace"), 1.0
    )


def cut_pairs(links: Mapping[str, tuple[LinkFault, ...]], now: float) -> set[frozenset[str]]:
    """Return the pairs of node IDs whose link is cut in at least one direction."""
    cuts = ((node, fault) for node, faults in links.items() for fault in faults if fault.cut_out or fault.cut_in)
    return {frozenset((node, fault.peer_id)) for node, fault in cuts if fault.until is None or fault.until > now}


def complete_sides(groups: Iterable[Iterable[str]], nodes: Iterable[str]) -> tuple[tuple[str, ...], ...]:
    """Complete the groups of a partition as the `partition` command does.

    Nodes that are not named join the last group, or form the second group if only one is given.
    """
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


def largest_side_size(alive: Iterable[str], cut_pairs: Collection[frozenset[str]]) -> int:
    """Return the largest number of live voters that any one of them can reach, including itself."""
    living = list(alive)
    return max((sum(1 for other in living if frozenset((one, other)) not in cut_pairs) for one in living), default=0)
