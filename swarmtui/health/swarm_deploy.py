"""Says when a deploy to a Docker swarm stops waiting for a service, from the verdicts of successive polls.

Docker stops a task that fails its health check, and calls it complete if it then exits with 0. Only its container tells
such a dead server from a finished migration. Where that cannot be read, this goes by what the polls have seen.
It assumes that the check has failed, unless the service has no check of its own, the task ended before the check had
time to fail, or the deploy saw it healthy. A task that ended before the deploy is also trusted if it ran for
START_AND_STOP_S longer than a failing check would have allowed.

A *migration* is a service that another needs to complete. Running is not enough, whoever has started its run.
One that Docker has stopped for its health check has failed, whatever its exit code, but that is never assumed.
"""

import math
from collections import Counter
from collections.abc import Collection, Mapping
from typing import NamedTuple

from swarmtui.health.notes import describe_new_tasks
from swarmtui.health.readiness import CHANGE, why_not_ready
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.health.swarm_advice import KEEP_MIGRATION_ADVICE, migration_advice, with_swarm_advice
from swarmtui.health.swarm_migration import DISABLE_CHECK_ADVICE, STOPPED_FOR_CHECK, last_checked_runs
from swarmtui.health.swarm_rollback import START_AND_STOP_S
from swarmtui.health.troubles import (
    Trouble,
    TroubleKind,
    Wording,
    exited_server_trouble,
)
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.health import enabled_health_check, health_timing
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.local_volumes import missing_source
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.crash_loops import EXITS_MIN, failure_hint
from swarmtui.objects.slots.exits import unrequested_exit
from swarmtui.objects.slots.lifecycle import creation_order, has_ended, is_running
from swarmtui.objects.specs import replicas_of
from swarmtui.objects.states import TaskState, UpdateState
from swarmtui.placement.filters import is_available

# The bounds on how long tasks must stay up (the service's `monitor` period).
STEADY_MIN_S = 1.0
STEADY_MAX_S = 5.0
STUCK_S = 15.0  # longer than a removed service normally takes to free its ports and reservations
REJECTIONS_PER_NODE_MAX = 8  # Docker's scheduler prefers the other nodes after 5
SUCCESS_ROLLED_BACK = (
    "the migration succeeded, but Docker took its quick exit for a failure and, "
    "because of failure_action rollback, ran the previous migration after it"
)


class _Decision(NamedTuple):
    """A service's mark, the reason to show beside it, and the kind of trouble if it has one."""

    mark: SlotMark
    reason: str
    kind: TroubleKind | None = None


class DeployedService:
    """Follows one service. Before the deploy, the tasks `earlier_exit_ids` had ended, and `earlier_live_ids` not."""

    def __init__(
        self,
        name: str,
        earlier_exit_ids: Collection[str],
        earlier_live_ids: Collection[str] = (),
        *,
        is_migration: bool = False,
    ) -> None:
        self.name = name
        self.trouble: Trouble | None = None  # why it has failed, or will have if the wait ends now
        self.healthy_at: float | None = None  # when the service first became healthy
        self.stopped_run: Task | None = None  # a migration's last task, if Docker has stopped it for its health check
        self.is_migration = is_migration
        self._earlier_exit_ids = earlier_exit_ids
        self._earlier_live_ids = earlier_live_ids
        self._earlier_run_slots: set[int | str] = set()  # kept here because Docker deletes old tasks
        self._own_run: list[Task] = []  # the tasks of a migration's run that the deploy started
        self._last_own_ends: dict[int | str, Task] = {}  # the last of those that has ended, by slot
        self._seen_exit_ids = set(earlier_exit_ids)
        self._exit_counts = Counter[str]()  # by slot; counted here because Docker deletes old tasks
        self._rejections = Counter[str]()  # for a missing bind source, by node ID
        self._last_exit_at = -math.inf
        self._last_error = ""
        self._last_advice = ""
        self._has_last_exit_run = False  # whether that task's program was started at all
        self._running_polls = Counter[str]()  # by task ID
        self._unstarted_at: dict[str, float] = {}  # the last poll that saw each task before its start
        self._ended_at: dict[str, float] = {}  # the first poll that saw it ended
        self._inspected_ids: set[str] = set()
        self._check_failures: dict[str, bool] = {}
        self._live_tasks: set[tuple[str, TaskState, TaskState]] | None = None
        self._unchanged_since = 0.0
        self._has_polled = False

    def restart_timers(self) -> None:
        """Restart the timers after an outage, because time without a leader says nothing about the service."""
        self._live_tasks = None

    def tasks_to_inspect(self, verdict: ServiceVerdict) -> list[Task]:
        """Return the tasks that may be dead servers or stopped migrations, and have not been inspected yet."""
        tasks = last_checked_runs(verdict.service, verdict.tasks) if self.is_migration else _exited_servers(verdict)
        return [task for task in tasks if task.id not in self._inspected_ids]

    def tasks_of_release(self, verdict: ServiceVerdict) -> list[Task]:
        """Return the tasks of the version that the deploy has applied. Those of an older one may still be crashing."""
        service = verdict.service
        if not is_rolled_back(service):
            return [task for task in verdict.tasks if matches_spec(task, service)]
        earlier_ids = {*self._earlier_exit_ids, *self._earlier_live_ids}
        return [task for task in verdict.tasks if task.id not in earlier_ids and not matches_spec(task, service)]

    def record_inspection(self, tasks: Collection[Task], check_failures: Mapping[str, bool]) -> None:
        """Record whether each task failed its check. `check_failures` lacks those whose containers were not read."""
        self._inspected_ids.update(task.id for task in tasks)
        self._check_failures.update(check_failures)

    def observe(
        self, verdict: ServiceVerdict, now: float, others_healthy_at: float = -math.inf, quiet_s: float = 0.0
    ) -> SlotProgress:
        """Record a poll. The mark is RUNNING if the service is ready, and FAILED if it cannot recover.

        A service without `depends_on` may crash until its database is up. It is in a crash loop only if it
        also exited after `others_healthy_at`. `quiet_s` is how long its tasks were unchanged before the first poll.
        """
        live_tasks = {(task.id, task.status.state, task.desired_state) for task in verdict.tasks if not has_ended(task)}
        if live_tasks != self._live_tasks:
            self._live_tasks = live_tasks
            self._unchanged_since = now if self._has_polled else now - quiet_s
        self._has_polled = True
        self._record_states(verdict, now)
        self._record_exits(verdict, now)
        if self.is_migration and not verdict.service.is_job:
            self._record_run(verdict)
        self.stopped_run = self._find_stopped_run(verdict)
        mark, reason, kind = self._decide(verdict, now - self._unchanged_since, others_healthy_at)
        counts = "" if self._is_falsely_complete else _describe_counts(verdict)
        text = "; ".join(filter(None, (counts, reason)))
        self.trouble = self._make_trouble(kind, text, verdict) if kind else None
        if mark is SlotMark.RUNNING and self.healthy_at is None:
            self.healthy_at = now
        return SlotProgress(self.name, mark, text)

    def observe_removal(self) -> SlotProgress:
        """Record a poll that has not found the service."""
        text = "the service was removed"
        self.stopped_run = None
        advice = f"see: swarmtui events --no-follow --filter text={self.name}"
        self.trouble = Trouble(self.name, TroubleKind.FAILED, text, advice, Wording.NAMED)
        return SlotProgress(self.name, SlotMark.FAILED, text)

    def _find_stopped_run(self, verdict: ServiceVerdict) -> Task | None:
        if not self.is_migration or is_rolled_back(verdict.service):
            return None
        last_runs = last_checked_runs(verdict.service, verdict.tasks)
        return next((task for task in last_runs if self._check_failures.get(task.id)), None)

    @property
    def _is_falsely_complete(self) -> bool:
        """Whether Docker counts the stopped run as a success, and therefore never retries it."""
        return self.stopped_run is not None and self.stopped_run.status.state is TaskState.COMPLETE

    def _make_trouble(self, kind: TroubleKind, text: str, verdict: ServiceVerdict) -> Trouble:
        service = verdict.service
        if self._was_success_rolled_back(verdict):
            advice = f"{KEEP_MIGRATION_ADVICE}, and deploy again"
        elif self.stopped_run:
            advice = DISABLE_CHECK_ADVICE
        elif self.is_migration:
            advice = migration_advice(kind, service, verdict.convergence)
        elif kind is TroubleKind.ROLLED_BACK and self._last_advice:
            advice = self._last_advice
        else:
            trouble = Trouble(self.name, kind, text, _advice(kind, verdict), Wording.NAMED)
            return with_swarm_advice(trouble, service, verdict.tasks, verdict.nodes, verdict.convergence)
        return Trouble(self.name, kind, text, advice, Wording.NAMED)

    def _was_success_rolled_back(self, verdict: ServiceVerdict) -> bool:
        """Whether Docker has rolled a migration back, although every run of the new release has exited with code 0."""
        if not self.is_migration or not is_rolled_back(verdict.service):
            return False
        states = {task.status.state for task in self.tasks_of_release(verdict)}
        return TaskState.COMPLETE in states and states.isdisjoint((TaskState.FAILED, TaskState.REJECTED))

    def _record_states(self, verdict: ServiceVerdict, now: float) -> None:
        for task in verdict.tasks:
            if task.status.state < TaskState.STARTING:
                self._unstarted_at[task.id] = now
            elif is_running(task):
                self._running_polls[task.id] += 1
            elif has_ended(task):
                self._ended_at.setdefault(task.id, now)

    def _record_exits(self, verdict: ServiceVerdict, now: float) -> None:
        slots = {task_exit.task_id: slot.name for slot in verdict.slots for task_exit in slot.exits}
        for task in sorted(self.tasks_of_release(verdict), key=creation_order):
            task_exit = unrequested_exit(task)
            if task.id in self._seen_exit_ids or task_exit is None:
                continue
            self._seen_exit_ids.add(task.id)
            if task.id in slots:
                self._exit_counts[slots[task.id]] += 1
            if missing_source(task):
                self._rejections[task.node_id] += 1
            else:
                self._rejections.clear()
            self._last_exit_at = now
            self._last_error = task.status.error or "exit code 0"
            self._last_advice = task.status.advice
            self._has_last_exit_run = task_exit.ran

    def _record_run(self, verdict: ServiceVerdict) -> None:
        """Find the tasks that the deploy has started. Docker's retries of an earlier run are not among them."""
        tasks = [task for task in verdict.tasks if matches_spec(task, verdict.service)]
        self._earlier_run_slots.update(_slot_of(task) for task in tasks if task.id in self._earlier_live_ids)
        recent_tasks = (task for task in tasks if task.id not in self._earlier_exit_ids)
        self._own_run = [task for task in recent_tasks if _slot_of(task) not in self._earlier_run_slots]
        for task in sorted(filter(has_ended, self._own_run), key=creation_order):
            self._last_own_ends[_slot_of(task)] = task

    def _awaits_retry(self) -> bool:
        """Whether the migration's latest run has failed, and none is under way.

        Docker creates the next task at once, but wants it only ready until the restart delay has passed.
        """
        if any(task.desired_state is TaskState.RUNNING and not has_ended(task) for task in self._own_run):
            return False
        exits = filter(None, map(unrequested_exit, self._last_own_ends.values()))
        return any(task_exit.failed for task_exit in exits)

    def _decide(self, verdict: ServiceVerdict, unchanged_s: float, others_healthy_at: float) -> _Decision:
        service = verdict.service
        error = f": {self._last_error}" if self._last_error else ""
        state = service.update_status.state if service.update_status else None
        if self._is_falsely_complete:
            return _Decision(SlotMark.FAILED, STOPPED_FOR_CHECK, TroubleKind.UNHEALTHY)
        if message := _why_update_failed(verdict):
            if self._was_success_rolled_back(verdict):
                return _Decision(SlotMark.FAILED, SUCCESS_ROLLED_BACK, TroubleKind.ROLLED_BACK)
            kind = TroubleKind.ROLLED_BACK if state is UpdateState.ROLLBACK_COMPLETED else TroubleKind.PAUSED
            return _Decision(SlotMark.FAILED, message + error, kind)
        if any(slot.failure and slot.final in self._own_run for slot in verdict.slots):
            return _Decision(SlotMark.FAILED, _describe_obstacle(verdict), TroubleKind.FAILED)
        activity = _describe_activity(verdict)
        if not activity and (obstacle := _describe_obstacle(verdict)):
            mark = SlotMark.FAILED if unchanged_s >= STUCK_S else SlotMark.WAITING
            has_only_failures = verdict.convergence.failures and not verdict.convergence.stuck
            return _Decision(mark, obstacle, TroubleKind.FAILED if has_only_failures else TroubleKind.STUCK)
        if state is UpdateState.ROLLBACK_STARTED:
            return _Decision(SlotMark.MOVING, f"rolling back{error}")
        is_ready = not activity and _is_ready(verdict)
        has_migrated = bool(self._own_run) and verdict.has_completed
        if is_ready and (has_migrated or unchanged_s >= _steady_period_s(service)):
            return self._decide_when_steady(verdict, state)
        keeps_failing = max(self._exit_counts.values(), default=0) >= EXITS_MIN and not self._may_find_source(verdict)
        if keeps_failing and self._last_exit_at > others_healthy_at:
            kind = TroubleKind.CRASHING if self._has_last_exit_run else TroubleKind.NOT_STARTING
            return _Decision(SlotMark.FAILED, f"keeps failing{error}", kind)
        if self._awaits_retry():
            return _Decision(SlotMark.MOVING, f"waiting for a retry after its run failed{error}", TroubleKind.FAILED)
        activity = "verifying" if is_ready else activity or "waiting for Docker"
        if why_new := describe_new_tasks(verdict.convergence):
            activity += f"; {why_new}"
        return _Decision(SlotMark.MOVING, f"{activity}; last exit{error}" if error else activity)

    def _may_find_source(self, verdict: ServiceVerdict) -> bool:
        """Whether nodes have only lacked the source of a bind mount, and Docker has yet to try another."""
        if not self._rejections or max(self._rejections.values()) > REJECTIONS_PER_NODE_MAX:
            return False
        placement = verdict.service.spec.task_template.placement
        untried = (node for node in verdict.nodes if node.id not in self._rejections)
        has_choice = replicas_of(verdict.service.mode) is not None
        return has_choice and any(is_available(node) and meets_placement(node, placement) for node in untried)

    def _decide_when_steady(self, verdict: ServiceVerdict, state: UpdateState | None) -> _Decision:
        """Decide about a service whose tasks have all been running, or complete, for long enough."""
        if self.is_migration and any(map(is_running, self.tasks_of_release(verdict))):
            return _Decision(SlotMark.MOVING, "waiting for it to complete")
        if state is UpdateState.UPDATING:
            return _Decision(SlotMark.MOVING, "update in progress")
        tasks = _exited_servers(verdict)
        if stopped := next((task for task in tasks if self._check_failures.get(task.id)), None):
            reason = "Docker has stopped it for failing its health check, and will not restart it"
            cause = f": {stopped.status.error}" if stopped.status.error else ""
            return _Decision(SlotMark.FAILED, reason + cause, TroubleKind.UNHEALTHY)
        if tasks and all(map(self._has_likely_failed_check, tasks)):
            reason = "it has ended for good, and was never seen to pass its health check"
            return _Decision(SlotMark.FAILED, reason, TroubleKind.EXITED)
        return _Decision(SlotMark.RUNNING, "")

    def _has_likely_failed_check(self, task: Task) -> bool:
        if task.id in self._check_failures:
            return self._check_failures[task.id]
        check = enabled_health_check(task.spec.container_spec)
        if check is None:
            return False
        timing = health_timing(check)
        if self._longest_run_s(task) < timing.shortest_time_to_unhealthy_s:
            return False
        if task.id in self._earlier_exit_ids:  # no poll saw it, but Docker would not let a failing task live longer
            return task.status.healthy_s <= timing.time_to_unhealthy_s + START_AND_STOP_S
        return self._running_polls[task.id] <= 1  # a task that exits with 0 while starting is "running" for a moment

    def _longest_run_s(self, task: Task) -> float:
        """Return how long an ended task ran at most. Docker's own times include the pull of the image."""
        between_polls_s = self._ended_at[task.id] - self._unstarted_at.get(task.id, -math.inf)
        return min(task.status.healthy_s, between_polls_s)


def is_rolled_back(service: Service) -> bool:
    """Whether Docker has returned to the previous spec. A deploy clears or hides the status of an earlier rollback."""
    return service.update_status is not None and service.update_status.state.is_rollback


def _advice(kind: TroubleKind, verdict: ServiceVerdict) -> str:
    """Return where to see the cause. `with_swarm_advice` knows the way out of an update."""
    service = verdict.service
    match kind:
        case TroubleKind.STUCK:
            return f"see: swarmtui service ps {service.name}"
        case TroubleKind.ROLLED_BACK:  # the failed tasks may never have run, and are no longer among the attempts
            return f"see: swarmtui service ps --no-trunc {service.name}"
    return failure_hint(service, verdict.slots)


def _slot_of(task: Task) -> int | str:
    return task.slot or task.node_id


def _exited_servers(verdict: ServiceVerdict) -> list[Task]:
    """Return the tasks of a service with a published port, if all have exited with code 0 for good."""
    if verdict.has_completed and exited_server_trouble(verdict.service, verdict.convergence):
        return verdict.completed_tasks
    return []


def _why_update_failed(verdict: ServiceVerdict) -> str:
    """Return Docker's message if it has paused the update or rolled it back."""
    status = verdict.service.update_status
    if status is None:
        return ""
    trouble = verdict.trouble(math.inf)
    is_paused = trouble is not None and trouble.kind is TroubleKind.PAUSED
    if is_paused or status.state in (UpdateState.ROLLBACK_PAUSED, UpdateState.ROLLBACK_COMPLETED):
        return status.message or status.state
    return ""


def _is_ready(verdict: ServiceVerdict) -> bool:
    if verdict.service.is_job:
        run = run_progress(verdict.service, verdict.tasks)
        return run.completed >= run.total
    return not why_not_ready(verdict, CHANGE, math.inf)


def _describe_obstacle(verdict: ServiceVerdict) -> str:
    convergence = verdict.convergence
    is_global = replicas_of(verdict.service.mode) is None
    if is_global and (convergence.why_no_node or not any(slot.attempts or slot.runnable for slot in verdict.slots)):
        return "no node is eligible"
    failures = (f"not restarted after: {failure}" for failure in convergence.failures)
    return "; ".join(dict.fromkeys((*convergence.stuck, *failures)))


def _describe_activity(verdict: ServiceVerdict) -> str:
    """Count the tasks that are on their way, as in `1 preparing, 2 stopping`."""
    states = Counter[str]()
    for slot in verdict.slots:
        states.update("stopping" for _ in slot.stopping)
        for task in slot.runnable:
            is_unplaceable = task.status.state is TaskState.PENDING and task.status.error
            is_serving = is_running(task) and not verdict.service.is_job
            if not (has_ended(task) or is_unplaceable or is_serving):
                states[task.status.state.name.lower()] += 1
    return ", ".join(f"{count} {state}" for state, count in sorted(states.items()))


def _describe_counts(verdict: ServiceVerdict) -> str:
    if verdict.service.is_job:
        return str(run_progress(verdict.service, verdict.tasks))
    convergence = verdict.convergence
    completed_count = len(verdict.completed_tasks)
    if completed_count and not convergence.running and not exited_server_trouble(verdict.service, convergence):
        return f"{completed_count}/{convergence.wanted} completed"
    word = "updated" if convergence.serving_count > convergence.running else "running"
    return f"{convergence.running}/{convergence.wanted} {word}"


def _steady_period_s(service: Service) -> float:
    monitor_s = service.spec.update_config.monitor_ns / SECOND_NS
    return min(max(monitor_s, STEADY_MIN_S), STEADY_MAX_S) if monitor_s else STEADY_MAX_S
