"""The table of injected faults that are still active, as immutable data.

Each fault command pushes Faults onto a stack. `undo` pops those of the last one, `heal` removes the faults of some or
all nodes, and `expire` removes those whose time limit has passed.

A power fault (kill, pause, stop) names one node. A link fault lists what each node must enforce: both ends enforce a
cut, and the sender enforces delay and loss. Faults on the same link combine: the link is cut if any fault cuts it, and
has the delay, jitter and loss of the latest fault that sets them.

Every network fault also has a `TrafficRule`, which the host applies to tasks. Faults between services have only a rule.

The caller supplies all times, in seconds since the epoch.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence

import attrs

from swarmtui.objects.faults.fault_kinds import FaultKind, FaultTarget, traits_of
from swarmtui.objects.faults.slow_motion import PACE_MAX
from swarmtui.objects.faults.traffic import NODE_ROLES, OUTSIDE_END, Delay, End, EndKind, TrafficRule
from swarmtui.wire.host_calls import FaultReport
from swarmtui.wire.node_calls import DELAY_MS_MAX, LinkFault

FAULTS_MAX = 1000  # the limit on active faults


class InvalidFault(Exception):
    """The requested fault is invalid. The message tells the user why."""


@attrs.frozen
class Wire:
    """The cut, delay and loss that node `source` applies to its link with node `target`. Both are node names."""

    source: str
    target: str
    cut_out: bool = False  # whether `source` drops what it would send to `target`
    cut_in: bool = False  # whether `source` drops what it receives from `target`
    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    loss: float = 0.0  # the share of messages that is dropped, from 0 to 1

    @property
    def delays_or_drops(self) -> bool:
        return bool(self.delay_ms or self.jitter_ms or self.loss)


@attrs.frozen
class Fault:
    """One injected fault. `text` describes it in the words of its command, such as `cut n1 n2 --one-way`."""

    id: int
    kind: FaultKind
    text: str
    since: float
    limit_s: float | None  # how long it lasts; None if it has no time limit
    nodes: tuple[str, ...]  # the node whose process it acts on, or else both ends of every wire
    wires: tuple[Wire, ...] = ()
    groups: tuple[tuple[str, ...], ...] = ()
    """The sides of a partition. Healed nodes are omitted; nodes that the command did not name are on the last side."""
    pace: float = 1.0  # the slow-motion factor; 1 is full speed
    order: str = ""  # an ID shared by the faults of one command, such as `kill n1 n2`, or ""
    between_services: TrafficRule | None = None  # set only for a fault that names services or slots
    stops_timers: bool = False  # whether this is `pace stop`
    healed_text: str = ""  # the end of `text`, which lists the nodes that were healed

    @property
    def traffic(self) -> TrafficRule | None:
        """The rule that applies to the tasks' traffic, or None if this is not a network fault."""
        if not self.wires:
            return self.between_services
        match traits_of(self.kind).target:
            case FaultTarget.NETWORK:
                return TrafficRule(_groups_to_rule_sides(self.groups))
            case FaultTarget.LINK:
                return self._link_traffic()
            case FaultTarget.PROCESS | FaultTarget.PACE:
                return None

    def _link_traffic(self) -> TrafficRule:
        first = self.wires[0]
        sides = _groups_to_rule_sides([[first.source], [first.target]])
        if first.cut_out:
            return TrafficRule(sides, one_way=not first.cut_in)
        return TrafficRule(sides, Delay(first.delay_ms, first.jitter_ms), one_way=len(self.wires) == 1)

    @property
    def until(self) -> float | None:
        return None if self.limit_s is None else self.since + self.limit_s

    def without_nodes(self, healed: Iterable[str]) -> Fault | None:
        """Return what remains of this fault after healing these nodes, or None if nothing remains."""
        healed_nodes = set(healed)
        if not healed_nodes & set(self.nodes):
            return self
        wires = tuple(wire for wire in self.wires if not healed_nodes & {wire.source, wire.target})
        if not wires:
            return None
        involved = {name for wire in wires for name in (wire.source, wire.target)}
        nodes = tuple(name for name in self.nodes if name in involved)
        groups = tuple(tuple(name for name in group if name not in healed_nodes) for group in self.groups)
        note = f", healed: {' '.join(sorted(healed_nodes))}"
        text = self.text + note
        healed_text = self.healed_text + note
        return attrs.evolve(self, wires=wires, nodes=nodes, groups=groups, text=text, healed_text=healed_text)

    def without_services(self, healed: Sequence[End], services: Collection[str]) -> Fault | None:
        """Return this fault with the `healed` services and replicas exempted, or None if it then separates nothing.

        `services` are the names of all existing services.
        """
        rule = self.between_services
        if rule is None:
            return self
        healed_ends = [end for end in healed if _is_affected_by_rule(rule, end)]
        if not healed_ends:
            return self
        sides = tuple(tuple(end for end in side if not _is_included(end, healed_ends)) for side in rule.sides)
        rule = attrs.evolve(rule, sides=sides, healed=(*rule.healed, *healed_ends))
        listed_ends = [*rule.healed, *(end for side in sides for end in side)]
        listed_services = {end.name for end in listed_ends if not end.slot}
        # With `has_rest`, the last side also holds every service that the rule does not list.
        is_last_side_occupied = bool(sides[-1]) or (rule.has_rest and not listed_services.issuperset(services))
        occupied_sides = sum(map(bool, [*sides[:-1], is_last_side_occupied]))
        if occupied_sides < 2:
            return None
        return attrs.evolve(self, between_services=rule, text=f"{self.text}, healed: {' '.join(map(str, healed_ends))}")

    def with_new_node(self, name: str) -> Fault:
        """Return this fault extended to a new node, which joins the last side of a partition."""
        if not self.groups or not self.groups[-1]:
            return self
        *other_sides, last_side = self.groups
        cut_off_nodes = [*side for side in other_sides]
        groups = (*other_sides, (*last_side, name))
        wires = (*self.wires, *(wire for node in cut_off_nodes for wire in _cut_both_ways(name, node)))
        text = f"{self.text.removesuffix(self.healed_text)} {name}{self.healed_text}"
        return attrs.evolve(self, nodes=(*self.nodes, name), wires=wires, groups=groups, text=text)


@attrs.frozen
class FaultTable:
    """The stack of active faults, latest last, and the names of all nodes in the manifest's order."""

    nodes: tuple[str, ...]
    faults: tuple[Fault, ...] = ()
    next_id: int = 1

    # --------------------------------------------------------------------------------------------------------- commands

    def add_power_fault(
        self, kind: FaultKind, node: str, now: float, for_s: float | None = None, order: str = ""
    ) -> FaultTable:
        """Add a kill, pause or stop, replacing the node's previous one. A repeated fault only gets a new time limit.

        `for_s` is the time limit, and `order` is the ID of the command (see `Fault.order`).
        """
        self._check_node(node)
        _check_time_limit(for_s)
        existing = next((fault for fault in self.faults if fault.kind is kind and node in fault.nodes), None)
        if existing is not None:
            if for_s is None:
                return self
            renewed = attrs.evolve(existing, since=now, limit_s=for_s)
            return attrs.evolve(self, faults=tuple(renewed if fault is existing else fault for fault in self.faults))
        table = self.without_power_fault(node)._add_fault(kind, f"{kind} {node}", now, for_s, (node,))
        return attrs.evolve(table, faults=(*table.faults[:-1], attrs.evolve(table.faults[-1], order=order)))

    def without_power_fault(self, node: str) -> FaultTable:
        remaining = (fault for fault in self.faults if not (traits_of(fault.kind).is_power and node in fault.nodes))
        return attrs.evolve(self, faults=tuple(remaining))

    def partition(self, groups: Sequence[Sequence[str]], now: float, for_s: float | None = None) -> FaultTable:
        """Add a partition. Nodes in no group join the last one, or form a second group if only one is given."""
        complete_groups = self._complete_groups(groups)
        side = {name: number for number, group in enumerate(complete_groups) for name in group}
        pairs = [(first, second) for first in self.nodes for second in self.nodes if side[first] < side[second]]
        wires = [*_cut_both_ways(*pair) for pair in pairs]
        text = "partition " + " / ".join(" ".join(group) for group in complete_groups)
        return self._add_fault(FaultKind.PARTITION, text, now, for_s, self.nodes, wires, complete_groups)

    def cut(
        self, source: str, target: str, now: float, *, one_way: bool = False, for_s: float | None = None
    ) -> FaultTable:
        """Add a cut from `source` to `target`, and in the other direction too unless `one_way`."""
        self._check_pair(source, target)
        outward = Wire(source, target, cut_out=True, cut_in=not one_way)
        wires = [outward, Wire(target, source, cut_out=not one_way, cut_in=True)]
        text = f"cut {source} {target} --one-way" if one_way else f"cut {source} {target}"
        return self._add_fault(FaultKind.CUT, text, now, for_s, self._in_node_order({source, target}), wires)

    def add_delay_and_loss(
        self,
        source: str,
        target: str,
        now: float,
        *,
        one_way: bool = False,
        delay_ms: float = 0.0,
        jitter_ms: float = 0.0,
        loss: float = 0.0,
        for_s: float | None = None,
    ) -> FaultTable:
        """Add delay and loss from `source` to `target`, and in the other direction too unless `one_way`."""
        self._check_pair(source, target)
        amounts = _check_link_settings(delay_ms, jitter_ms, loss)

        def make_wire(first: str, second: str) -> Wire:
            return Wire(first, second, delay_ms=delay_ms, jitter_ms=jitter_ms, loss=loss)

        if one_way:
            wires = [make_wire(source, target)]
            text = f"link {source} {target} --one-way {amounts}"
        else:
            wires = [make_wire(source, target), make_wire(target, source)]
            text = f"link {source} {target} {amounts}"
        return self._add_fault(FaultKind.LINK, text, now, for_s, self._in_node_order({source, target}), wires)

    def add_traffic_fault(self, rule: TrafficRule, now: float, for_s: float | None = None) -> FaultTable:
        """Add a partition, network cut or link fault between services or slots."""
        _validate_traffic_rule(rule)
        sides = [" ".join(map(self._format_end, side)) or "other tasks" for side in rule.sides]
        one_way = ["--one-way"] if rule.one_way else []
        if rule.has_rest:
            kind = FaultKind.PARTITION
            words = [" / ".join(sides)]
        elif rule.is_cut:
            kind = FaultKind.CUT
            words = [*sides, *one_way]
        else:
            kind = FaultKind.LINK
            words = [*sides, *one_way]
            if rule.delay:
                words.append(_check_link_settings(rule.delay.delay_ms, rule.delay.jitter_ms))
            if rule.resets:
                words.append("reset")
            if rule.refuses:
                words.append("refuse")
        table = self._add_fault(kind, " ".join([kind, *words]), now, for_s, ())
        return attrs.evolve(table, faults=(*table.faults[:-1], attrs.evolve(table.faults[-1], between_services=rule)))

    def with_pace(self, pace: float, now: float, for_s: float | None = None, *, stop: bool = False) -> FaultTable:
        """Set slow motion for all nodes. It replaces any earlier pace fault, so one undo returns to full speed.

        With `stop`, the nodes' timers stand still instead of only running slower.
        """
        if not 1 <= pace <= PACE_MAX:
            raise InvalidFault(f"invalid pace '{pace:g}': must be between 1 and {PACE_MAX}")
        table = self.without_slow_motion()
        if pace == 1:
            return table
        table = table._add_fault(FaultKind.PACE, "pace stop" if stop else f"pace {pace:g}", now, for_s, ())
        fault = attrs.evolve(table.faults[-1], pace=pace, stops_timers=stop)
        return attrs.evolve(table, faults=(*table.faults[:-1], fault))

    # ---------------------------------------------------------------------------------------------------- ending faults

    def undo(self) -> FaultTable:
        """Remove the last fault, and the others of the same command."""
        earlier = (fault for fault in self.faults[:-1] if not fault.order or fault.order != self.faults[-1].order)
        return attrs.evolve(self, faults=tuple(earlier))

    def without(self, id: int) -> FaultTable:
        return attrs.evolve(self, faults=tuple(fault for fault in self.faults if fault.id != id))

    def heal(self, nodes: Iterable[str] = ()) -> FaultTable:
        """Remove all faults, or only those of `nodes`. A partition continues between the remaining nodes."""
        healed = list(nodes)
        for name in healed:
            self._check_node(name)
        if not healed:
            return attrs.evolve(self, faults=())
        remaining = (fault.without_nodes(healed) for fault in self.faults)
        return attrs.evolve(self, faults=tuple(fault for fault in remaining if fault is not None))

    def heal_services(self, healed: Sequence[End], services: Collection[str]) -> FaultTable:
        """Remove the faults of some services and slots. `services` are the names of all existing services."""
        remaining = (fault.without_services(healed, services) for fault in self.faults)
        return attrs.evolve(self, faults=tuple(fault for fault in remaining if fault is not None))

    def expire(self, now: float) -> FaultTable:
        remaining = (fault for fault in self.faults if fault.until is None or fault.until > now)
        return attrs.evolve(self, faults=tuple(remaining))

    def without_slow_motion(self) -> FaultTable:
        remaining = (fault for fault in self.faults if fault.kind is not FaultKind.PACE)
        return attrs.evolve(self, faults=tuple(remaining))

    def with_only_slow_motion(self) -> FaultTable:
        remaining = (fault for fault in self.faults if fault.kind is FaultKind.PACE)
        return attrs.evolve(self, faults=tuple(remaining))

    def without_power_faults(self) -> FaultTable:
        """Remove kills, pauses, stops and slow motion, as `up` does. Link faults remain."""
        remaining = (fault for fault in self.without_slow_motion().faults if not traits_of(fault.kind).is_power)
        return attrs.evolve(self, faults=tuple(remaining))

    def clamp_start_times(self, now: float) -> FaultTable:
        """Cap all start times at `now`, so that setting the clock back does not prolong a fault."""
        clamped = (attrs.evolve(fault, since=min(fault.since, now)) for fault in self.faults)
        return attrs.evolve(self, faults=tuple(clamped))

    def shift_times(self, seconds: float) -> FaultTable:
        """Shift all start times after the system clock was set, so that each fault keeps its remaining time."""
        shifted = (attrs.evolve(fault, since=fault.since + seconds) for fault in self.faults)
        return attrs.evolve(self, faults=tuple(shifted))

    def with_nodes(self, names: Iterable[str]) -> FaultTable:
        """Update the node list: heal the removed nodes, and extend partitions to the new ones."""
        nodes = tuple(names)
        removed_nodes = [name for name in self.nodes if name not in nodes]
        table = self.heal(removed_nodes) if removed_nodes else self
        for name in nodes:
            if name not in self.nodes:
                table = attrs.evolve(table, faults=tuple(fault.with_new_node(name) for fault in table.faults))
        return attrs.evolve(table, nodes=nodes)

    # ---------------------------------------------------------------------------------------------------------- queries

    @property
    def pace(self) -> float:
        return max((fault.pace for fault in self.faults), default=1.0)

    @property
    def stops_timers(self) -> bool:
        return any(fault.stops_timers for fault in self.faults)

    @property
    def next_expiry(self) -> float | None:
        return min((fault.until for fault in self.faults if fault.until is not None), default=None)

    def ended_faults(self, new_table: FaultTable) -> list[Fault]:
        remaining_ids = {fault.id for fault in new_table.faults}
        return [fault for fault in self.faults if fault.id not in remaining_ids]

    def begun_faults(self, new_table: FaultTable) -> list[Fault]:
        return new_table.ended_faults(self)

    def changed_faults(self, new_table: FaultTable) -> list[Fault]:
        """Return the faults of `new_table` that exist in both tables but differ."""
        old_faults = {fault.id: fault for fault in self.faults}
        return [fault for fault in new_table.faults if fault.id in old_faults and fault != old_faults[fault.id]]

    def reports(self) -> tuple[FaultReport, ...]:
        return tuple(
            FaultReport(
                fault.id,
                fault.kind.value,
                fault.text,
                fault.since,
                fault.until,
                fault.nodes,
                fault.pace,
                fault.order,
                fault.traffic,
                stops_timers=fault.stops_timers,
            )
            for fault in self.faults
        )

    def link_faults_by_node(self, ids: Mapping[str, str]) -> dict[str, tuple[LinkFault, ...]]:
        """Return the link faults that each node must enforce, by node ID. `ids` maps node names to IDs.

        Faults on one link are merged and get the latest deadline. The host sends an update whenever one expires.
        """
        enforced: dict[str, list[LinkFault]] = {ids[name]: [] for name in self.nodes}
        merged: dict[tuple[str, str], LinkFault] = {}
        for fault in self.faults:
            for wire in fault.wires:
                link = (wire.source, wire.target)
                merged[link] = _merge_link_fault(merged.get(link), wire, ids[wire.target], fault.until)
        for (source, _), link_fault in sorted(merged.items()):
            enforced[ids[source]].append(link_fault)
        return {id: tuple(faults) for id, faults in enforced.items()}

    # -------------------------------------------------------------------------------------- construction and validation

    def _add_fault(
        self,
        kind: FaultKind,
        text: str,
        now: float,
        for_s: float | None,
        nodes: tuple[str, ...],
        wires: Sequence[Wire] = (),
        groups: Sequence[tuple[str, ...]] = (),
    ) -> FaultTable:
        _check_time_limit(for_s)
        if len(self.faults) >= FAULTS_MAX:
            raise InvalidFault(f"too many active faults (limit {FAULTS_MAX}); heal some first")
        fault = Fault(self.next_id, kind, text, now, for_s, nodes, tuple(wires), tuple(groups))
        return attrs.evolve(self, faults=(*self.faults, fault), next_id=self.next_id + 1)

    def _check_node(self, name: str) -> None:
        if name not in self.nodes:
            raise InvalidFault(f"no such node: {name}; the nodes are {' '.join(self.nodes)}")

    def _format_end(self, end: End) -> str:
        """Format a service or slot as a command argument, with a prefix if it could be mistaken for a node."""
        return f"service/{end}" if str(end) in (*self.nodes, *NODE_ROLES) else str(end)

    def _check_pair(self, source: str, target: str) -> None:
        self._check_node(source)
        self._check_node(target)
        if source == target:
            raise InvalidFault(f"{source} has no link to itself")

    def _in_node_order(self, names: set[str]) -> tuple[str, ...]:
        return tuple(name for name in self.nodes if name in names)

    def _complete_groups(self, groups: Sequence[Sequence[str]]) -> list[tuple[str, ...]]:
        """Validate a partition's groups, and add the nodes that none of them names. Raises InvalidFault."""
        named_nodes = [*group for group in groups]
        for name in named_nodes:
            self._check_node(name)
        duplicates = sorted({name for name in named_nodes if named_nodes.count(name) > 1})
        if duplicates:
            raise InvalidFault(f"{duplicates[0]} is named twice; a node can only be on one side")
        if not groups or any(not group for group in groups):
            raise InvalidFault("a partition needs nodes on each side")
        sides = [set(group) for group in groups]
        rest = set(self.nodes) - set(named_nodes)
        if len(sides) == 1:
            if not rest:
                raise InvalidFault("every node is on one side; list only the nodes of one side")
            sides.append(rest)
        else:
            sides[-1] |= rest
        return [self._in_node_order(group) for group in sides]


def _groups_to_rule_sides(groups: Sequence[Sequence[str]]) -> tuple[tuple[End, ...], ...]:
    return tuple(tuple(End(EndKind.NODE, name) for name in group) for group in groups)


def _is_affected_by_rule(rule: TrafficRule, end: End) -> bool:
    """Whether the rule applies to any task of `end`, which is a service or one of its slots."""
    named_ends = [*side for side in rule.sides]
    if any(end.includes(named_end) for named_end in named_ends):
        return True
    if _is_included(end, rule.healed):
        return False
    is_in_rest = rule.has_rest and end != OUTSIDE_END
    return is_in_rest or _is_included(end, named_ends)


def _is_included(end: End, ends: Iterable[End]) -> bool:
    """Whether `end` is one of `ends`, or a slot of one of them."""
    return any(other.includes(end) for other in ends)


def _validate_traffic_rule(rule: TrafficRule) -> None:
    ends = [*side for side in rule.sides]
    if rule.is_between_nodes:
        raise InvalidFault("one fault names either nodes, or services and tasks")
    if duplicates := [end for end in ends if ends.count(end) > 1]:
        raise InvalidFault(f"{duplicates[0]} is named twice; it can only be on one side")
    if rule.has_rest and (len(rule.sides) < 2 or not all(rule.sides[:-1])):
        raise InvalidFault("a partition needs services or tasks on each side")
    if not rule.has_rest and [len(side) for side in rule.sides] != [1, 1]:
        raise InvalidFault("a link has two ends")
    if rule.has_rest and not rule.is_cut:
        raise InvalidFault("a partition cannot delay, reset or refuse connections")


def _check_link_settings(delay_ms: float, jitter_ms: float, loss: float = 0.0) -> str:
    """Validate a link's delay, jitter and loss, and format them as command arguments."""
    if not 0.0 <= loss <= 1.0:
        raise InvalidFault(f"invalid loss {loss:.0%}: must be between 0% and 100%")
    for setting, value in (("delay", delay_ms), ("jitter", jitter_ms)):
        if not 0.0 <= value <= DELAY_MS_MAX:
            raise InvalidFault(f"invalid {setting} {value:g} ms: must be between 0 and {DELAY_MS_MAX:g} ms")
    if not (delay_ms or jitter_ms or loss):
        raise InvalidFault("a link fault needs a delay, a jitter or a loss")
    words = []
    if delay_ms:
        words.append(f"delay={delay_ms:g}ms")
    if jitter_ms:
        words.append(f"jitter={jitter_ms:g}ms")
    if loss:
        words.append(f"loss={loss * 100:g}%")
    return " ".join(words)


def _cut_both_ways(first: str, second: str) -> list[Wire]:
    """Return the two `Wire` settings, one per node, that block all traffic between the nodes."""
    return [Wire(first, second, cut_out=True, cut_in=True), Wire(second, first, cut_out=True, cut_in=True)]


def _merge_link_fault(existing: LinkFault | None, wire: Wire, target_id: str, until: float | None) -> LinkFault:
    """Add one fault's `wire` to the settings of a link. The later deadline wins, and None means never."""
    if existing is None:
        existing = LinkFault(target_id, until=until)
    elif existing.until is not None:
        existing = attrs.evolve(existing, until=None if until is None else max(existing.until, until))
    existing = attrs.evolve(existing, cut_out=existing.cut_out or wire.cut_out, cut_in=existing.cut_in or wire.cut_in)
    if wire.delays_or_drops:
        return attrs.evolve(existing, delay_ms=wire.delay_ms, jitter_ms=wire.jitter_ms, loss=wire.loss)
    return existing


def _check_time_limit(for_s: float | None) -> None:
    if for_s is not None and not for_s > 0:
        raise InvalidFault(f"invalid time limit {for_s:g} s: must be more than 0")
