"""Puts each step on the right side of a fault, where the times of the reports do not.

A node reports its log a moment after it has changed, and the host reports a repair after its effect. So by its time
alone, a step could show a paused or dead node acting, or a message arriving across a cut.
"""

from collections.abc import Iterator, Sequence

import attrs

from swarmtui.console.model.exchange import Delivery
from swarmtui.console.stories.fault_steps import by_command, ends_fault, fault_step
from swarmtui.console.stories.leader_steps import JUST_BEFORE_S
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Phase, Step
from swarmtui.explain.faults import REPORT_DELAY_S, blocking_fault, is_fault_or_repair
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import HostFault

FAULT_PHASES = (Phase.FAULT, Phase.HEAL, Phase.QUORUM)
STATE_PHASES = (Phase.MEMBERS, Phase.CONFLICT)  # their rows say what a node is, not what it does


def with_fault_steps(steps: Sequence[Step], faults: Sequence[Event], events: Sequence[Event]) -> list[Step]:
    """Add a step for each command of these faults and repairs. A node's return precedes what it then did."""
    added = []
    for command in by_command(faults):
        moment = command[-1].time
        recent = (step for step in steps if moment - REPORT_DELAY_S < step.moment <= moment)
        allowed = [step.moment - JUST_BEFORE_S for step in recent if _was_allowed_by(command, step, events)]
        added.append(fault_step(command, min(allowed, default=moment)))
    return sorted([*steps, *added], key=lambda step: step.moment)


def _was_allowed_by(command: Sequence[Event], step: Step, events: Sequence[Event]) -> bool:
    """Whether the command ends the halt of a node that takes a role in this step."""
    ended_ids = {fault.id for fault in map(HostFault.from_event, filter(ends_fault, command)) if fault}
    halts = (blocking_fault(name, name, step.moment - JUST_BEFORE_S, events) for name in step.roles)
    return any(halt is not None and halt.details.id in ended_ids for halt in halts)


def in_order_with_faults(steps: Sequence[Step], reports: Reports) -> list[Step]:
    """Show each step before a fault that would have prevented it, or else after that fault's end."""
    faults = [event for event in reports.events if is_fault_or_repair(event)]
    managers = {node.name for node in reports.snapshot.managers}  # a returned node is drawn as a follower
    shown: list[Step] = []
    for step in steps:
        shown.append(step)
        for source, target in _needed_paths(step):
            moment = shown[-1].moment
            fault = blocking_fault(source, target, moment, faults)
            ends = managers & {source, target}
            if fault is None:
                shown[-1] = _with_returned(shown[-1], {name for name in ends if _is_just_back(name, moment, faults)})
            elif _may_precede(fault.event, shown):
                shown = [_not_after(fault.event.time - JUST_BEFORE_S, earlier) for earlier in shown]
            elif blocking_fault(source, target, moment + REPORT_DELAY_S, faults) is None:
                shown[-1] = _with_returned(shown[-1], ends)
    return shown


def _needed_paths(step: Step) -> Iterator[tuple[str, str]]:
    """Yield the source and target of each message that arrives. A node that acts is both."""
    if step.phase in (*FAULT_PHASES, *STATE_PHASES):
        return
    for exchange in step.exchanges:
        yield from ((name, name) for name in exchange.nodes)
        for arrow in exchange.arrows:
            yield arrow.source, arrow.target if arrow.delivery is Delivery.ARRIVED else arrow.source


def _may_precede(fault: Event, steps: Sequence[Step]) -> bool:
    """Whether the last step can have happened before the fault, given the steps that led to it."""
    earlier = steps[:-1] or steps
    if any(step.phase in FAULT_PHASES and step.moment >= fault.time for step in earlier):
        return False
    return earlier[-1].moment - REPORT_DELAY_S < fault.time


def _is_just_back(name: str, moment: float, faults: Sequence[Event]) -> bool:
    """Whether the node has only just been started or resumed, so that the history may still show it as halted."""
    return blocking_fault(name, name, moment - REPORT_DELAY_S, faults) is not None


def _not_after(moment: float, step: Step) -> Step:
    return step if step.moment <= moment else attrs.evolve(step, moment=moment, is_timed=False)


def _with_returned(step: Step, names: set[str]) -> Step:
    return attrs.evolve(step, scene=attrs.evolve(step.scene, returned=step.scene.returned | names))
