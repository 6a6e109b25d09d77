"""Says in plain words what a lesson needs of a cluster that the student has changed."""

from collections.abc import Sequence

import attrs

from swarmtui.lessons.variables import LessonCondition, Variables
from swarmtui.objects.faults.fault_kinds import traits_of
from swarmtui.wire.host_calls import FaultReport


def describe_needs(
    conditions: Sequence[LessonCondition],
    variables: Variables,
    faults: Sequence[FaultReport],
    own_faults: Sequence[FaultReport],
) -> list[str]:
    """Return a phrase for each thing that is missing. `own_faults` are those that the lesson's last commands left."""
    needs = []
    for condition in conditions:
        if condition.holds(variables) and not _has_other_faults(condition, faults, own_faults):
            continue
        if condition.variable == "faults" and (repairs := _repairs(faults, own_faults)):
            needs += repairs
        elif (condition.variable, condition.sign) == ("leader", "==") and "leader" in variables:
            needs.append(_with_transfer(condition, variables))
        else:
            needs.append(condition.describe(variables))
    return needs


def _has_other_faults(
    condition: LessonCondition, faults: Sequence[FaultReport], own_faults: Sequence[FaultReport]
) -> bool:
    """Whether the condition counts the lesson's own faults, and the student has put others in their place."""
    own = _harmful_texts(own_faults)
    return condition == LessonCondition("faults", "==", str(len(own))) and _harmful_texts(faults) != own


def _harmful_texts(faults: Sequence[FaultReport]) -> list[str]:
    return sorted(fault.text for fault in faults if traits_of(fault.kind).is_harmful)


def _with_transfer(condition: LessonCondition, variables: Variables) -> str:
    need = condition.describe(variables)
    if variables.get(f"{condition.value}.role") == "follower":
        return f"{need} (:raft transfer {condition.value})"
    return need


def _repairs(faults: Sequence[FaultReport], own_faults: Sequence[FaultReport]) -> list[str]:
    """Say how to end the faults that the student has added, and how to bring back those of the lesson."""
    active = {fault.text for fault in faults}
    own = {fault.text for fault in own_faults}
    added = [fault for fault in faults if fault.text not in own and traits_of(fault.kind).is_harmful]
    ended = [fault for fault in own_faults if fault.text not in active]
    return [*map(_describe_end, _merge_power_faults(added)), *map(_describe_return, _merge_power_faults(ended))]


def _merge_power_faults(faults: Sequence[FaultReport]) -> list[FaultReport]:
    """Merge the faults of one kind that kill, stop or pause a node each, as one command serves them all."""
    merged: dict[str, FaultReport] = {}
    for fault in faults:
        key = fault.kind if traits_of(fault.kind).is_power else fault.text
        if key in merged:
            merged[key] = attrs.evolve(merged[key], nodes=merged[key].nodes + fault.nodes)
        else:
            merged[key] = fault
    return list(merged.values())


def _describe_end(fault: FaultReport) -> str:
    names = " ".join(fault.nodes)
    traits = traits_of(fault.kind)
    if traits.is_power:
        return f"{names} running again (:{traits.ended_by} {names})"
    return f'an end to "{fault.text}" (:{traits.ended_by})'


def _describe_return(fault: FaultReport) -> str:
    names = " ".join(fault.nodes)
    traits = traits_of(fault.kind)
    if traits.is_power:
        return f"{names} {traits.power_state} again (:{fault.kind} {names})"
    subject = "network" if traits.is_network else "timers"
    return f"the {subject} as before (:{fault.text})"
