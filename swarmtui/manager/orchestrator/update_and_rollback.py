"""Rolling updates, rollbacks and restarts: replaces outdated tasks slot by slot (swarmkit manager/orchestrator/update).

Each plan is derived from the store, so a new leader continues where the old one stopped. `update_facts` gathers the
facts, `find_case` names the first row that applies, and `plan_case` plans it. `update_pace` says whose turn it is, and
`update_status` returns the status to write.

    case         the service                                     plan
    RESTARTED    is only being restarted, and has no old task    finish the replacements under way
    RESTARTING   is only being restarted                         replace slots in turn, and write no status
    RECOVERED    has a paused update, and every slot is well     complete the update
    PAUSED       has a paused update                             finish the replacements under way
    FAILED       has too many failed slots                       pause, or restore the previous spec
    UPDATED      has no old task, and an outcome in each slot    complete the update, if there is one
    RETRIED      has tried a paused update's failed slots again  end the retry, so that the other slots follow
    RETRYING     is trying them again                            replace only the slots that failed
    UPDATING     any other                                       replace slots in turn

A restored spec is rolled out like any other. A service that is stopped or scaled to 0 has no case: its update stays
open, because no task can show whether the new version works.

A service may have more replicas than fit on the nodes. If N slots had no node before the update, up to N slots may stay
without a node and the update still proceeds.
"""

import enum
from collections.abc import Iterable, Sequence

import attrs

from swarmtui.manager.orchestrator.slots import Slot, Slots, SlotStep
from swarmtui.manager.orchestrator.update_facts import UpdateFacts, gather_facts
from swarmtui.manager.orchestrator.update_pace import Batch, count_busy_in_restart, count_busy_in_update, next_batch
from swarmtui.manager.orchestrator.update_slots import has_recovered, replace_outdated
from swarmtui.manager.orchestrator.update_status import begin_update, complete_update, end_retry, pause_or_roll_back
from swarmtui.manager.tasks import set_all_desired
from swarmtui.objects.records import Service
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import is_retrying, with_pending_status


class Case(enum.Enum):
    RESTARTED = enum.auto()
    RESTARTING = enum.auto()
    RECOVERED = enum.auto()
    PAUSED = enum.auto()
    FAILED = enum.auto()
    UPDATED = enum.auto()
    RETRIED = enum.auto()
    RETRYING = enum.auto()
    UPDATING = enum.auto()


@attrs.frozen
class UpdatePlan:
    """The next actions of an update.

    `service` is the record to write, or None if unchanged. `begins` means that these steps begin an update or a
    restart. `fails` means that the update has failed, which must be written before anything else is done.
    """

    steps: tuple[SlotStep, ...] = ()
    service: Service | None = None
    deadline: float | None = None
    begins: bool = False
    fails: bool = False


def idle_plan(service: Service) -> UpdatePlan:
    """Return the plan for a service that is stopped or scaled to 0."""
    updated = with_pending_status(service)
    return UpdatePlan(service=None if updated is service else updated)


class Updater:
    """Plans the rolling updates of one orchestrator's services.

    Its only state is the monotonic time at which each new task started running or ended.
    """

    def __init__(self) -> None:
        self._started_or_ended_at: dict[str, dict[str, float]] = {}  # keyed by service ID, then task ID

    def forget(self, service_id: str) -> None:
        """Drop the times recorded for a service. Call this only once the store shows that its update is over."""
        self._started_or_ended_at.pop(service_id, None)

    def plan(self, slots: Slots, idle_slots: Iterable[Slot], restarting: Sequence[Slot]) -> UpdatePlan:
        """Plan the next steps of a service's update.

        `idle_slots` are the occupied slots that need no other step, in update order. `restarting` are the slots in
        which a task is being created, restarted or moved. Neither includes slots that are being removed.
        """
        service = slots.service
        if service.wants_none:
            return idle_plan(service)
        known_times = self._started_or_ended_at.setdefault(service.id, {})
        facts = gather_facts(slots, list(idle_slots), restarting, known_times)
        for new in facts.new_tasks:
            known_times[new.task.id] = new.started_or_ended_at
        case = find_case(slots, facts)
        if case is Case.RESTARTED:
            self.forget(service.id)
        return plan_case(case, slots, facts)


# ---- cases


def find_case(slots: Slots, facts: UpdateFacts) -> Case:
    if slots.monitoring.is_skipped:
        return Case.RESTARTED if facts.is_all_new else Case.RESTARTING
    if facts.status is not None and facts.status.state.is_paused:
        return Case.RECOVERED if _is_recovered(slots, facts) else Case.PAUSED
    if _has_too_many_failures(facts):
        return Case.FAILED
    if _is_updated(slots, facts):
        return Case.UPDATED
    if is_retrying(slots.service):
        return Case.RETRIED if _is_retried(slots, facts) else Case.RETRYING
    return Case.UPDATING


def _is_recovered(slots: Slots, facts: UpdateFacts) -> bool:
    if not facts.is_all_new or facts.has_surplus or facts.restarting:
        return False
    return all(has_recovered(slots, slot) for slot in facts.all_slots)


def _has_too_many_failures(facts: UpdateFacts) -> bool:
    if facts.status is None:
        return False
    failure_ratio = len(facts.outcomes.failed) / max(facts.status.slots, 1)
    return failure_ratio > facts.config.max_failure_ratio


def _is_updated(slots: Slots, facts: UpdateFacts) -> bool:
    if not facts.is_all_new or facts.has_surplus or count_busy_in_update(slots, facts):
        return False
    return not (facts.must_begin or facts.awaits_outcomes)


def _is_retried(slots: Slots, facts: UpdateFacts) -> bool:
    return not (_slots_to_retry(slots, facts) or facts.must_begin or facts.awaits_outcomes)


def _slots_to_retry(slots: Slots, facts: UpdateFacts) -> list[Slot]:
    """Return the waiting slots that have had a task of the new version before."""
    return [slot for slot in facts.next_slots if slots.matches_spec(slot.tasks[-1])]


# ---- plans


def plan_case(case: Case, slots: Slots, facts: UpdateFacts) -> UpdatePlan:
    match case:
        case Case.RESTARTED | Case.PAUSED:
            return UpdatePlan(_shut_down_surplus(facts))
        case Case.RESTARTING:
            return _plan_restart(slots, facts)
        case Case.RECOVERED | Case.UPDATED:
            return UpdatePlan(service=complete_update(slots))
        case Case.FAILED:
            return _plan_failure(slots, facts)
        case Case.RETRIED:
            return UpdatePlan(service=end_retry(slots.service))
        case Case.RETRYING:
            return _plan_update(slots, facts, _slots_to_retry(slots, facts))
        case Case.UPDATING:
            return _plan_update(slots, facts, facts.next_slots)


def _plan_restart(slots: Slots, facts: UpdateFacts) -> UpdatePlan:
    batch = next_batch(slots, facts, facts.next_slots, count_busy_in_restart(slots, facts))
    steps = _shut_down_surplus(facts) + _replace(slots, facts, batch)
    # A restart has no status, so only its tasks show whether it has begun.
    has_begun = any(slots.matches_spec(slot.tasks[-1]) for slot in facts.all_slots if slot.tasks)
    return UpdatePlan(steps, deadline=batch.deadline, begins=not has_begun)


def _plan_failure(slots: Slots, facts: UpdateFacts) -> UpdatePlan:
    assert facts.status is not None
    last_failed = max(facts.outcomes.failed, key=lambda task: task.status.timestamp)
    return UpdatePlan(service=pause_or_roll_back(last_failed, slots, facts.status, facts.config), fails=True)


def _plan_update(slots: Slots, facts: UpdateFacts, candidates: Sequence[Slot]) -> UpdatePlan:
    batch = next_batch(slots, facts, candidates, count_busy_in_update(slots, facts))
    steps = _shut_down_surplus(facts) + _replace(slots, facts, batch)
    if not facts.must_begin:
        return UpdatePlan(steps, deadline=batch.deadline)
    begun = begin_update(slots, facts.status, facts.affected_count, facts.placed_count)
    return UpdatePlan(steps, begun, batch.deadline, begins=facts.outdated_count > 0)


def _shut_down_surplus(facts: UpdateFacts) -> tuple[SlotStep, ...]:
    return tuple(
        SlotStep(set_all_desired(replacement.surplus, TaskState.SHUTDOWN))
        for replacement in facts.replacements
        if replacement.surplus
    )


def _replace(slots: Slots, facts: UpdateFacts, batch: Batch) -> tuple[SlotStep, ...]:
    return tuple(replace_outdated(slots, slot, facts.config) for slot in batch.slots)
