"""Simulates job commands and clock changes, and checks the invariants of job runs."""

from collections import Counter

import attrs

from swarmtui.objects.jobs import NEVER_RUN, is_run_requested, job_status_of
from swarmtui.objects.records import JobStatus, Service, Task
from swarmtui.objects.specs import GlobalJobMode, JobMode, ReplicatedJobMode, ServiceMode, with_forced_update
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import apply_rollback, apply_start, apply_stop, with_spec
from swarmtui.raft.errors import require
from swarmtui.sim.scheduling.state import SchedulingState
from swarmtui.store import Store

SCHEDULE = "*/2 * * * * *"
JOB_MODES: tuple[ServiceMode, ...] = (
    ReplicatedJobMode(3, 2),
    GlobalJobMode(),
    ReplicatedJobMode(2, 1, schedule=SCHEDULE, timezone="UTC"),
    GlobalJobMode(schedule=SCHEDULE, timezone="UTC"),
)
SLOTS_MAX = 4
CLOCK_ERRORS_S = (0.0, -3.0, 3.0, -86_400.0, 86_400.0)


class Jobs:
    """Changes and checks the jobs of a run. `clock_errors` is each node's wall clock error in seconds."""

    def __init__(self, scheduling: SchedulingState) -> None:
        self.scheduling = scheduling
        self.rng = scheduling.rng
        self.counts = scheduling.cluster.counts
        self.clock_errors: dict[str, float] = {}
        self._statuses: dict[str, JobStatus] = {}
        self._done: set[tuple[str, int, int | str]] = set()  # the completed slots, as (service, run, slot or node)
        self._ran_since_healing: set[str] = set()  # the jobs that their schedule has started after the fault phase

    def random_change(self, job: Service) -> Service:
        """Return the job rerun, scaled, rolled back, stopped or started. Sometimes also change the leader's clock."""
        leader = self.scheduling.cluster.leader
        chance = self.rng.random()
        if job.schedule and leader is not None and self.rng.random() < 0.5:
            self.clock_errors[leader.id] = self.rng.choice(CLOCK_ERRORS_S)
            self.counts["clocks set"] += 1
        if job.stopped:
            return apply_start(job)
        if chance < 0.15:
            return apply_stop(job)
        if chance < 0.3 and job.previous_spec is not None:
            return apply_rollback(job, self.scheduling.wall_time)
        if chance < 0.6 and isinstance(job.mode, ReplicatedJobMode):
            mode = attrs.evolve(job.mode, replicas=self.rng.randint(0, SLOTS_MAX))
            return with_spec(job, attrs.evolve(job.spec, mode=mode))
        return with_spec(job, with_forced_update(job.spec))

    def prepare_for_recovery(self, job: Service) -> Service:
        """Return the job as the recovery phase needs it.

        A stopped job is started. A job with a schedule would never be finished, so its schedule is removed, but only
        after the schedule has started one run in the healed cluster.
        """
        if job.stopped:
            return apply_start(job)
        if job.id in self._ran_since_healing and isinstance(job.mode, JobMode):
            return attrs.evolve(job, spec=attrs.evolve(job.spec, mode=attrs.evolve(job.mode, schedule="", timezone="")))
        return job

    def on_applied(self, store: Store) -> None:
        for job in store.all(Service):
            if job.is_job:
                self._check_status(job)
                self._check_tasks(job, list(store.tasks(service_id=job.id)), store.index)

    def _check_status(self, job: Service) -> None:
        previous = self._statuses.get(job.id, NEVER_RUN)
        status = job_status_of(job)
        self._statuses[job.id] = status
        require(
            status.iteration - previous.iteration in (0, 1), "runs are counted one by one", before=previous, now=status
        )
        self.counts["runs over"] += int(previous.is_running and not status.is_running)
        if status.iteration > previous.iteration and not status.ordered_by:  # the schedule has started a run
            is_once = 0 < previous.next_at <= status.started_at < status.next_at
            require(is_once, "a time gives one run, and not before it has come", before=previous, now=status)
            require(not previous.is_running, "a schedule never cuts a run short", before=previous, now=status)
            self.counts["runs by schedule"] += 1
            if not self.scheduling.in_fault_phase:
                self._ran_since_healing.add(job.id)

    def _check_tasks(self, job: Service, tasks: list[Task], index: int) -> None:
        runs = Counter(task.job_iteration for task in tasks if task.desired_state <= TaskState.RUNNING)
        require(len(runs) <= 1, "the tasks of one run at a time", job=job.name, runs=runs)
        if isinstance(job.mode, ReplicatedJobMode):
            require(runs.total() <= job.mode.max_concurrent, "no more at once than allowed", job=job.name, runs=runs)
        newest: dict[tuple[str, int, int | str], Task] = {}
        for task in sorted(tasks, key=lambda task: task.spec_version):
            newest[job.id, task.job_iteration, task.slot or task.node_id] = task
        for slot, task in newest.items():
            require(task.spec_version < index or slot not in self._done, "what is done is not done again", task=task)
            if task.desired_state is TaskState.REMOVE:
                self._done.discard(slot)
            elif task.status.state is TaskState.COMPLETE and task.desired_state is TaskState.SHUTDOWN:
                self._done.add(slot)


def why_unfinished(job: Service, eligible_node_count: int) -> str:
    """Describe what the job has yet to do, or return "". A global job must complete once per eligible node."""
    status = job_status_of(job)
    required_count = job.mode.replicas if isinstance(job.mode, ReplicatedJobMode) else eligible_node_count
    is_over = not (job.stopped or job.schedule or status.is_running or is_run_requested(job))
    if is_over and status.completed >= required_count:
        return ""
    return f"{job.name}: {required_count} completed, not {status}"
