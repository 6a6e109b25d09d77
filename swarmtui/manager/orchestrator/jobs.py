"""Runs jobs to completion (swarmkit manager/orchestrator/jobs). See `objects.jobs` for triggers and `timetable` for
schedules.

A run begins and ends with a write of the service's `JobStatus`. Its progress is derived from its tasks, so a new leader
can continue it. A slot is done when its task has succeeded or the restart policy allows no more attempts. Tasks of an
earlier run are stopped before any new task is created. A scheduled time that falls during a run is skipped.

Unlike in swarmkit, slots count from 1 and their history is pruned, as for any service. A global job without a schedule
also runs on nodes that join later, as Docker's manual promises.
"""

from collections.abc import Generator, Mapping
from itertools import islice
from typing import ClassVar

import attrs

from swarmtui.manager.orchestrator import timetable
from swarmtui.manager.orchestrator.base import Orchestrator
from swarmtui.manager.orchestrator.global_ import node_change_affects_tasks, step_for_node
from swarmtui.manager.orchestrator.slots import Slot, Slots, SlotStep
from swarmtui.manager.orchestrator.update_and_rollback import UpdatePlan
from swarmtui.manager.reconciler import Decision, IncrementalDecision, Moment, Narration, get_cluster
from swarmtui.manager.tasks import is_stopped, set_desired
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import RecordChange
from swarmtui.objects.jobs import is_run_requested, job_spec_digest, job_status_of, run_progress
from swarmtui.objects.node_states import is_down
from swarmtui.objects.operations import OPERATIONS_MAX, Create
from swarmtui.objects.records import JobStatus, Node, Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.specs import GlobalJobMode, JobMode, ReplicatedJobMode
from swarmtui.objects.states import TaskState

Grouped = Mapping[tuple[int, str], Slot]
"""A service's slots, as `Slots.group` returns them."""


class JobOrchestrator(Orchestrator):
    name: ClassVar[str] = "jobs"

    def on_node_change(self, before: object, after: object, node_id: str) -> None:
        if node_change_affects_tasks(before, after) or is_down(self.store.get(Node, node_id)):
            self._mark_jobs_dirty()

    def rescan(self, moment: Moment) -> None:
        self._mark_jobs_dirty()

    def _mark_jobs_dirty(self) -> None:
        self.mark_dirty(service.id for service in self.store.all(Service) if service.is_job)

    def decide_incrementally(self, key: str, moment: Moment) -> IncrementalDecision:
        service = self.store.get(Service, key)
        if service is None or not isinstance(service.mode, JobMode) or get_cluster(self.store).shutting_down:
            return None
        if service.run_state is RunState.HELD:
            return None
        mode = service.mode
        status = job_status_of(service)
        if service.stopped:
            halted = self._final_status(service, moment) if status.is_running else status
            return self._write_status(service, timetable.without_next_run(halted)) or self.stop_all(service)
        if is_run_requested(service):
            return self._begin_run(service, mode, moment, ordered_by=service.spec_version)
        steps, is_busy = yield from self._plan_steps(service, moment)
        if status.is_running and not is_busy:
            progress = run_progress(service, self.store.tasks(service_id=key))
            final = self._final_status(service, moment)
            return self._write_status(service, final, f"run {status.iteration} finished: {progress}")
        if is_busy and not status.is_running:
            return self._write_status(service, attrs.evolve(status, ended_at=0.0), f"run {status.iteration} resumed")
        return self._start_run_if_due(service, mode, moment) or self.to_decision(service, steps, UpdatePlan())

    # ---- runs

    def _start_run_if_due(self, service: Service, mode: JobMode, moment: Moment) -> Decision | None:
        """Return the decision to begin a scheduled run if one is due, or else to bring the job's status up to date."""
        status = job_status_of(service)
        text = ""
        if timetable.is_due(status, mode, moment.wall):
            if not status.is_running:
                return self._begin_run(service, mode, moment)
            text = f"scheduled run skipped: run {status.iteration} has not finished"
        status = _refreshed_status(service, mode, moment)
        if mode.schedule:
            self.requeue_at(service.id, moment.now + timetable.next_poll_in_s(status, moment.wall))
        return self._write_status(service, status, text)

    def _begin_run(self, service: Service, mode: JobMode, moment: Moment, ordered_by: int = 0) -> Decision | None:
        """Return the decision to begin the next run. `ordered_by` is the requesting spec version, or 0 if scheduled."""
        status = _refreshed_status(service, mode, moment)
        status = attrs.evolve(
            status, iteration=status.iteration + 1, started_at=moment.wall, ended_at=0.0, ordered_by=ordered_by
        )
        text = f"run {status.iteration} started" if ordered_by else f"run {status.iteration} started on schedule"
        # Running an unscheduled job again counts as an update of it, so its dependents may have to restart.
        is_update = status.iteration > 1 and not mode.schedule
        return self._write_status(service, status, text, is_update=is_update)

    def _final_status(self, service: Service, moment: Moment) -> JobStatus:
        """Return the job's status with its current run ended now, and that run's results."""
        progress = run_progress(service, self.store.tasks(service_id=service.id))
        return attrs.evolve(
            job_status_of(service),
            ended_at=moment.wall,
            total=progress.total,
            completed=progress.completed,
            failed=progress.failed,
            error=progress.error,
        )

    def _write_status(
        self, service: Service, status: JobStatus, text: str = "", *, is_update: bool = False
    ) -> Decision | None:
        """Return the decision to store a job's status, if it changed. With `is_update`, also restart dependents."""
        if status == job_status_of(service):
            return None
        narration = Narration(
            EventKind.SERVICE, f"job {service.name}: {text}", service.id, RecordChange(name=service.name)
        )
        plan = UpdatePlan(service=attrs.evolve(service, job_status=status), begins=is_update)
        steps = [SlotStep(narrations=(narration,))] if text else []
        return self.to_decision(service, steps, plan)

    # ---- tasks

    def _plan_steps(self, service: Service, moment: Moment) -> Generator[None, None, tuple[list[SlotStep], bool]]:
        """Return the steps that the job's slots need, and whether the run has work left."""
        mode = service.mode
        status = job_status_of(service)
        slots = self.slots(service, moment)
        tasks = list(self.store.tasks(service_id=service.id))
        takes_new_nodes = isinstance(mode, GlobalJobMode) and not mode.schedule
        # A global job's last run stays open to nodes that join later. For any other finished job, no run is current.
        current_iteration = status.iteration if status.is_running or takes_new_nodes else None
        steps = [SlotStep(set_desired(task, TaskState.REMOVE)) for task in tasks if _is_surplus_task(task, slots)]
        if not steps:
            past_tasks = (task for task in tasks if task.job_iteration != current_iteration)
            steps = [SlotStep(set_desired(task, TaskState.SHUTDOWN)) for task in past_tasks if _may_run(task, slots)]
        if steps or current_iteration is None:
            return steps, status.is_running
        grouped = yield from slots.group(task for task in tasks if task.job_iteration == current_iteration)
        if isinstance(mode, ReplicatedJobMode):
            steps = _replicated_steps(slots, grouped, mode)
        else:
            steps = self._global_steps(slots, grouped)
        has_work_left = any(step.operations for step in steps) or any(map(is_runnable, tasks))
        return steps, has_work_left

    def _global_steps(self, slots: Slots, grouped: Grouped) -> list[SlotStep]:
        steps = []
        for node in sorted(self.store.all(Node), key=lambda node: (node.name, node.id)):
            slot = grouped.get((0, node.id)) or Slot.empty(0, node.id)
            steps.append(step_for_node(slots, slot, node) or slots.restart(slot))
        return steps


def _replicated_steps(slots: Slots, grouped: Grouped, mode: ReplicatedJobMode) -> list[SlotStep]:
    """Restart the active slots and fill the lowest unused ones, up to the concurrency limit."""
    steps = [slots.restart(slot) for slot in grouped.values() if slot.runnable]
    used_numbers = {slot.number for slot in grouped.values() if slot.tasks}
    unused_numbers = (number for number in range(1, mode.replicas + 1) if number not in used_numbers)
    start_count = max(0, min(mode.at_once - len(steps), OPERATIONS_MAX))
    for number in islice(unused_numbers, start_count):
        slot = grouped.get((number, "")) or Slot.empty(number, "")
        steps.append(SlotStep((Create(slots.next_task(slot)),)))
    return steps


def _is_surplus_task(task: Task, slots: Slots) -> bool:
    """Whether the task must be removed because the job was scaled down or, for a global job, its node was removed."""
    mode = slots.service.mode
    if task.desired_state >= TaskState.REMOVE:
        return False
    return task.slot > mode.replicas if isinstance(mode, ReplicatedJobMode) else slots.node(task.node_id) is None


def _may_run(task: Task, slots: Slots) -> bool:
    """Whether the task is meant to run, or may still have a running process."""
    return is_runnable(task) or not is_stopped(task, is_down(slots.node(task.node_id)))


def _refreshed_status(service: Service, mode: JobMode, moment: Moment) -> JobStatus:
    """Return the job's status, updated for the current spec and time."""
    status = timetable.with_next_run(job_status_of(service), mode, moment.wall)
    if status.spec_version == service.spec_version:
        return status
    return attrs.evolve(
        status,
        spec_version=service.spec_version,
        work=job_spec_digest(service.spec),
        force_update=service.spec.task_template.force_update,
    )
