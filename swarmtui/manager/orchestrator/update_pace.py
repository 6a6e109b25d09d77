"""Decides whose turn it is in an update or a restart, by `parallelism` and the update delay. All functions are pure.

A slot is *busy* while it counts against `parallelism`: while its new task starts, and during the delay after that.
"""

from collections.abc import Sequence

import attrs

from swarmtui.manager.orchestrator.slots import Slot, Slots
from swarmtui.manager.orchestrator.update_facts import UpdateFacts
from swarmtui.manager.orchestrator.update_slots import (
    fits_no_node,
    has_or_had_node,
    is_failing,
    is_on_trial,
    waits_for_dependency,
)
from swarmtui.objects.health import HEALTHY_AFTER_S
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.slots.lifecycle import has_ended
from swarmtui.objects.slots.outcomes import AttemptOutcome, task_outcome
from swarmtui.objects.states import FailureAction
from swarmtui.objects.updates import is_under_way


@attrs.frozen
class Batch:
    """The slots to replace now, and the time at which a delay ends that holds up the others."""

    slots: Sequence[Slot]
    deadline: float | None


def count_busy_in_update(slots: Slots, facts: UpdateFacts) -> int:
    """Count the replacements that are under way. The slots that may lack a node do not count."""
    excused_count = min(sum(map(fits_no_node, facts.busy_slots)), facts.unplaced_max)
    interrupted_count = sum(_is_interrupted(slots, slot) for slot in facts.restarting)
    return len(facts.busy_slots) - excused_count + interrupted_count


def count_busy_in_restart(slots: Slots, facts: UpdateFacts) -> int:
    """Count the replacements that are under way. A restart cannot pause, so a failing slot stays busy instead."""
    busy = {slot for slot in facts.busy_slots if has_or_had_node(slots, slot)}
    busy |= {slot for slot in facts.restarting if any(map(slots.matches_spec, slot.runnable))}
    if _are_old_tasks_at_risk(facts):
        busy |= {slot for slot in facts.all_slots if is_failing(slots, slot)}
    return len(busy)


def next_batch(slots: Slots, facts: UpdateFacts, candidates: Sequence[Slot], busy_count: int) -> Batch:
    """Return the candidates that may be replaced while `busy_count` replacements are under way.

    Until one new task has proved healthy, the delay is at least `HEALTHY_AFTER_S`, and lasts until the task's node has
    reported its trial. Otherwise a version that crashes at once would replace every slot before its failure is noticed.
    """
    needs_proof = _are_old_tasks_at_risk(facts) and not facts.is_version_proven
    delay_s = facts.config.delay_ns / SECOND_NS
    if needs_proof:
        delay_s = max(delay_s, HEALTHY_AFTER_S)

    delay_end_times: list[float] = []
    for new in facts.new_tasks:
        delay_ends_at = new.started_or_ended_at + delay_s
        if delay_ends_at > slots.moment.now:
            delay_end_times.append(delay_ends_at)
            busy_count += 1
        elif needs_proof and is_on_trial(new.task):
            busy_count += 1

    parallelism = facts.config.parallelism
    free_count = max(0, parallelism - busy_count) if parallelism else len(candidates)
    later = candidates[free_count:]
    # Tasks that wait for a dependency are replaced at once, regardless of `parallelism`. They are not running yet, and
    # would otherwise start with the old version.
    out_of_turn = [slot for slot in later if waits_for_dependency(slots, slot)]
    deadline = min(delay_end_times, default=None) if later else None
    return Batch((*candidates[:free_count], *out_of_turn), deadline)


def _are_old_tasks_at_risk(facts: UpdateFacts) -> bool:
    """Whether working tasks need protection from a bad version: some still run, and failures are not ignored."""
    has_working_task = any(not has_ended(task) for slot in facts.next_slots for task in slot.runnable)
    return has_working_task and facts.config.failure_action is not FailureAction.CONTINUE


def _is_interrupted(slots: Slots, slot: Slot) -> bool:
    """Whether the slot's new task is being replaced before it has passed or failed."""
    return is_under_way(slots.service) and any(
        task.by_update and task.monitor_s and slots.matches_spec(task) and task_outcome(task) is AttemptOutcome.PENDING
        for task in slot.runnable
    )
