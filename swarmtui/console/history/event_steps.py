"""Turns the events about faults, drains and the pace into steps, which have their rows among the messages."""

from collections.abc import Iterable, Iterator, Mapping

from swarmtui.explain.event_fields import new_availability
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import FaultAction, HostFault, PowerChange
from swarmtui.objects.faults.fault_kinds import FaultKind, traits_of
from swarmtui.objects.states import Availability
from swarmtui.steps.step import STAMPS_PER_S, Cause, Power, Step
from swarmtui.wire import host_calls

Sides = tuple[tuple[str, ...], ...]

_POWER_OF_CHANGE: Mapping[str, tuple[Power, str]] = {
    host_calls.Power.STOPPED: (Power.STOPPED, "has stopped"),
    host_calls.Power.EXITED: (Power.KILLED, "has exited"),
}
_AVAILABILITY_TEXTS: Mapping[str, str] = {
    Availability.DRAIN: "is drained of tasks, and still votes",
    Availability.ACTIVE: "may take tasks again",
}


class EventSteps:
    """Takes the events of each source in their order."""

    def __init__(self) -> None:
        self._power_faults: dict[str, int] = {}  # the ID of each node's latest
        self._pace_fault = 0  # the ID of the latest
        self._ended: set[str] = set()  # the nodes whose process has ended
        self._partitions: dict[int, Sides] = {}  # by the fault's ID

    def steps_of(self, event: Event, names: Mapping[str, str]) -> Iterator[Step]:
        """Yield an event's steps. `names` has the nodes' names by their IDs."""
        stamp = round(event.time * STAMPS_PER_S)
        if fault := HostFault.from_event(event):
            traits = traits_of(fault.kind)
            if traits.is_power:
                yield from self._power_steps(fault, stamp)
            elif traits.is_network and fault.nodes and not fault.services:
                yield self._network_step(fault, event.text, stamp)
            elif fault.kind == FaultKind.PACE:
                yield from self._pace_steps(fault, event.text, stamp)
        elif change := PowerChange.from_event(event):
            yield from self._process_steps(change, stamp)
        elif (availability := new_availability(event)) in _AVAILABILITY_TEXTS and event.object in names:
            yield Step(names[event.object], stamp, Cause.NOTE, text=_AVAILABILITY_TEXTS[availability])

    def _pace_steps(self, fault: HostFault, text: str, stamp: int) -> Iterator[Step]:
        """A pace that another one has replaced ends after that has begun, and gets no step."""
        if fault.action == FaultAction.BEGIN:
            self._pace_fault = fault.id
            yield Step("", stamp, Cause.NOTE, text=f"slow motion: {text}")
        elif fault.action == FaultAction.END and fault.id == self._pace_fault:
            yield Step("", stamp, Cause.NOTE, text="slow motion ends")

    def _process_steps(self, change: PowerChange, stamp: int) -> Iterator[Step]:
        if change.power in _POWER_OF_CHANGE:
            power, text = _POWER_OF_CHANGE[change.power]
            self._ended.add(change.node)
            yield Step(change.node, stamp, Cause.FAULT, text=text, power=power)
        elif change.power == host_calls.Power.RUNNING and change.node in self._ended:
            yield self._start(change.node, stamp)

    def _start(self, node: str, stamp: int) -> Step:
        """The node reports its start too, but forgets that step once it has taken enough others."""
        self._ended.discard(node)
        self._power_faults[node] = 0  # so that the end of its fault is no second start
        return Step(node, stamp, Cause.HEAL, text="is started again", power=Power.RUNNING)

    def _power_steps(self, fault: HostFault, stamp: int) -> Iterator[Step]:
        traits = traits_of(fault.kind)
        for node in fault.nodes:
            if fault.action == FaultAction.BEGIN:
                self._power_faults[node] = fault.id
                power = traits.power_state if traits.halts_at_once else ""
                yield Step(node, stamp, Cause.FAULT, text=f"is {power or 'told to stop'}", power=power)
            elif fault.action == FaultAction.END and self._power_faults.get(node, fault.id) == fault.id:
                if not traits.ends_process:
                    yield Step(node, stamp, Cause.HEAL, text="resumes", power=Power.RUNNING)
                else:
                    yield self._start(node, stamp)

    def _network_step(self, fault: HostFault, text: str, stamp: int) -> Step:
        has_ended = fault.action == FaultAction.END
        step = Step("", stamp, Cause.HEAL if has_ended else Cause.FAULT, text=text)
        if fault.sides:
            if has_ended:
                self._partitions.pop(fault.id, None)
            else:
                self._partitions[fault.id] = tuple(map(tuple, fault.sides))
            step.sides = _common_sides(self._partitions.values())
        return step


def _common_sides(partitions: Iterable[Sides]) -> Sides:
    """Return the groups of nodes that none of these partitions separates."""
    groups: Sides = ()
    for sides in partitions:
        overlaps = (tuple(name for name in group if name in side) for group in groups for side in sides)
        groups = tuple(filter(None, overlaps)) if groups else sides
    return groups
