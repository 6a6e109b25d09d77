"""Finds the tasks that network faults cut off or slow down."""

from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.console.model.services import TaskRow
from swarmtui.objects.faults.fault_kinds import FaultTarget, traits_of
from swarmtui.objects.faults.traffic import TaskPlace, TrafficRule
from swarmtui.wire.host_calls import FaultReport

CUT = "cut"


@attrs.frozen
class TrafficMark:
    """The label for a task under a network fault. `word` is `cut`, `refused`, or a delay such as `+100ms`."""

    word: str
    is_between_nodes: bool


def traffic_marks(faults: Iterable[FaultReport], tasks: Sequence[TaskRow]) -> Mapping[str, TrafficMark]:
    """Return the labels by task ID. As in the proxy, a network cut overrides any delay, and the latest delay wins."""
    marks = {}
    # A later label replaces an earlier one, so the `link` faults come first, oldest first, and the cuts last.
    for fault in sorted(faults, key=lambda fault: (traits_of(fault.kind).drops_all_messages, fault.id)):
        rule = fault.traffic
        if rule is None:
            continue
        if word := _rule_label(rule):
            is_partition = traits_of(fault.kind).target is FaultTarget.NETWORK
            for task in tasks:
                if not task.past and _should_label_task(task.place, rule, is_partition=is_partition):
                    marks[task.id] = TrafficMark(word, rule.is_between_nodes)
    return marks


def _rule_label(rule: TrafficRule) -> str:
    """Return a rule's label, or "" if it only drops frames or resets connections."""
    if rule.is_cut:
        return CUT
    if rule.refuses:
        return "refused"
    if rule.delay is None:
        return ""
    if rule.delay.delay_ms:
        return f"+{rule.delay.delay_ms:g}ms"
    return f"±{rule.delay.jitter_ms:g}ms" if rule.delay.jitter_ms else ""


def _should_label_task(place: TaskPlace, rule: TrafficRule, *, is_partition: bool) -> bool:
    """Whether the task gets the rule's label. In a partition, only the tasks that were split off get it."""
    side = rule.side_index(place)
    if side is None or not is_partition:
        return side is not None
    if rule.is_between_nodes:
        # The largest side, or the last of several that are equally large, is the one that was not split off.
        return rule.sides[side] != max(reversed(rule.sides), key=len)
    return any(end in rule.sides[side] for end in place.ends)
