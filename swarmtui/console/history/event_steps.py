"""Turns the events about faults and drains into steps, so that they have their rows among the managers' messages."""

from collections.abc import Iterable, Iterator, Mapping

from swarmtui.explain.event_fields import new_availability
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import FaultAction, HostFault, PowerChange
from swarmtui.objects.faults.fault_kinds import traits_of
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
        elif (change := PowerChange.from_event(event)) and change.power in _POWER_OF_CHANGE:
            power, text = _POWER_OF_CHANGE[change.power]
            yield Step(change.node, stamp, Cause.FAULT, text=text, power=power)
        elif (availability := new_availability(event)) in _AVAILABILITY_TEXTS and event.object in names:
            yield Step(names[event.object], stamp, Cause.NOTE, text=_AVAILABILITY_TEXTS[availability])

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
                else:  # it runs again from its own first step on
                    yield Step(node, stamp, Cause.HEAL, text="is started again")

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
