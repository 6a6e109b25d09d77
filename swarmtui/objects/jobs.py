"""Computes the progress of jobs, which are services whose tasks run to completion.

Each task belongs to a *run*, which the leader numbers (`JobStatus.iteration`). A job without a schedule starts a run
when it is created, and when its task spec or replica count changes. A scheduled job starts one at its scheduled times.
`restart` and `service update --force` start a run of either kind.
"""

from collections.abc import Iterable

import attrs

from swarmtui.objects.causes import was_evicted, was_lost_in_restart
from swarmtui.objects.records import JobStatus, Service, Task
from swarmtui.objects.schedules import check_schedule, check_timezone, format_local_time
from swarmtui.objects.specs import (
    REPLICAS_MAX,
    SEALED_PREFIX,
    JobMode,
    ReplicatedJobMode,
    ServiceSpec,
    UpdateConfig,
    replicas_of,
)
from swarmtui.objects.states import RestartCondition, TaskState
from swarmtui.objects.updates import tasks_digest

NEVER_RUN = JobStatus()


def job_status_of(service: Service) -> JobStatus:
    return service.job_status or NEVER_RUN


def job_spec_digest(spec: ServiceSpec) -> str:
    """Return a digest of the task spec and replica count. A change starts a new run of an unscheduled job."""
    return f"{tasks_digest(spec)}/{replicas_of(spec.mode) or 0}"


def is_run_requested(service: Service) -> bool:
    """Whether the spec requests a run that the leader has not started yet."""
    status = job_status_of(service)
    if service.schedule:
        return service.spec.task_template.force_update > status.force_update
    if not status.iteration:
        return True
    if status.work.startswith(SEALED_PREFIX):  # Its key is lost, so a change of the spec proves nothing.
        return service.spec.task_template.force_update > status.force_update
    # Comparing the versions is a shortcut that avoids the digest. A new version alone, as for a label, starts no run.
    return status.spec_version != service.spec_version and status.work != job_spec_digest(service.spec)


def is_of_current_run(task: Task, service: Service) -> bool:
    return task.job_iteration == job_status_of(service).iteration > 0 and not is_run_requested(service)


@attrs.frozen
class JobRun:
    """The progress of a job's current or last run, counted in slots.

    `error` is the first failed task's error, and `active` are the tasks that are running or about to run.
    """

    total: int
    completed: int = 0
    failed: int = 0
    error: str = ""
    active: tuple[Task, ...] = ()
    is_over: bool = False

    @property
    def is_complete(self) -> bool:
        return self.is_over and self.completed == self.total > 0

    @property
    def scheduling_errors(self) -> tuple[str, ...]:
        """Why the pending tasks fit on no node. Empty while another task has a node, since its end will make room."""
        if any(task.slot and task.status.state > TaskState.PENDING for task in self.active):
            return ()
        waiting = (task.status for task in self.active if task.status.state <= TaskState.PENDING)
        return tuple(status.error for status in waiting if status.error)

    def __str__(self) -> str:
        """Format as `3/5 completed` or `3/5 completed, 1 failed`."""
        if self.failed:
            return f"{self.completed}/{self.total} completed, {self.failed} failed"
        return f"{self.completed}/{self.total} completed"


def run_progress(service: Service, tasks: Iterable[Task]) -> JobRun:
    """Return the progress of the job's current or last run. `tasks` may include other services and earlier runs."""
    status = job_status_of(service)
    replicas = replicas_of(service.mode)
    if is_run_requested(service):
        return JobRun(replicas or 0)
    if not status.is_running:
        return JobRun(status.total, status.completed, status.failed, status.error, is_over=True)
    run_tasks = (task for task in tasks if task.service_id == service.id and task.job_iteration == status.iteration)
    by_age = sorted(run_tasks, key=lambda task: task.spec_version)
    newest = {task.slot or task.node_id: task for task in by_age if task.desired_state < TaskState.REMOVE}
    unfinished = [task for task in newest.values() if task.status.state is not TaskState.COMPLETE]
    active = tuple(task for task in unfinished if task.desired_state <= TaskState.RUNNING)
    failed = [task for task in unfinished if task.desired_state > TaskState.RUNNING and not _lost_its_node(task)]
    completed = len(newest) - len(unfinished)
    error = ""
    if failed:
        error = failed[0].status.error or "its node went down or was drained"
    total = completed + len(failed) + len(active) if replicas is None else replicas
    return JobRun(total, completed, len(failed), error, active)


def _lost_its_node(task: Task) -> bool:
    """Whether this is a global job's task whose node left before it finished. The run does not wait for that node."""
    has_failed = task.status.state in (TaskState.FAILED, TaskState.REJECTED) and not was_evicted(task.status)
    return not task.slot and not has_failed and task.spec.restart_policy.condition is not RestartCondition.NONE


def has_finished(service: Service, tasks: Iterable[Task]) -> bool:
    """Whether a job, or another service that runs once, ended by itself and was neither stopped nor lost."""
    if service.is_job:
        run = run_progress(service, tasks)
        return not service.schedule and run.is_over and run.completed + run.failed >= run.total
    statuses = [task.status for task in tasks if task.service_id == service.id]
    runs_once = service.spec.task_template.restart_policy.condition is not RestartCondition.ANY
    if not runs_once or not statuses or not all(status.state.is_terminal for status in statuses):
        return False
    last = max(statuses, key=lambda status: status.timestamp)
    return last.state in (TaskState.COMPLETE, TaskState.FAILED) and not was_lost_in_restart(last)


def desired_task_count(service: Service, run: JobRun) -> int:
    """Return how many of the job's tasks should be running now."""
    if run.is_over or service.stopped:
        return 0
    remaining = max(0, run.total - run.completed - run.failed)
    return min(remaining, service.mode.at_once) if isinstance(service.mode, ReplicatedJobMode) else remaining


def describe_job(service: Service, run: JobRun) -> str:
    """Describe a job's progress, as in `3/5 completed` or `1/1 completed, next 2026-03-01 03:00`."""
    status = job_status_of(service)
    if not service.schedule or not run.is_over:
        return str(run)
    next_run = f"next {format_local_time(status.next_at)}" if status.next_at else "no run scheduled"
    return f"{run}, {next_run}" if status.iteration else next_run


def check_job(spec: ServiceSpec) -> None:
    """Raise ValueError if the spec is a job with settings that are invalid for jobs."""
    mode = spec.mode
    if not isinstance(mode, JobMode):
        return
    if spec.update_config != UpdateConfig() or spec.rollback_config != UpdateConfig():
        raise ValueError("a job cannot have an update or rollback config: jobs are rerun, not updated")
    if isinstance(mode, ReplicatedJobMode) and not 0 <= mode.max_concurrent <= REPLICAS_MAX:
        raise ValueError(
            f"invalid max_concurrent {mode.max_concurrent}: expected 1 to {REPLICAS_MAX}, or 0 for no limit"
        )
    if mode.schedule and not check_schedule(mode.schedule):
        raise ValueError("a schedule cannot be blank")
    if check_timezone(mode.timezone) and not mode.schedule:
        raise ValueError("a time zone needs a schedule")
