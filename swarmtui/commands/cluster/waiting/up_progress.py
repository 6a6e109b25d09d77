"""The progress of `up`: one line for the cluster, and one for each service."""

from collections.abc import Collection, Iterable, Sequence

from msgspec.structs import replace

from swarmtui.commands.framework.output import Output, ProgressLine, ProjectProgress
from swarmtui.health.convergence import Convergence
from swarmtui.health.slot_progress import SlotMark
from swarmtui.health.troubles import Trouble, explain_delay
from swarmtui.objects.causes import runs_step
from swarmtui.objects.dependencies import RecordLookup, awaited_by, is_kept_ready, why_not_running
from swarmtui.objects.health import enabled_health_check
from swarmtui.objects.records import Service, Task
from swarmtui.objects.states import TaskCause, TaskState


class UpProgress:
    """Holds the current progress lines, and shows all of them whenever one changes."""

    def __init__(self, out: Output, cluster_name: str) -> None:
        self._out = out
        self._cluster = ProgressLine(f"cluster {cluster_name}", SlotMark.MOVING, "starting")
        self._services: tuple[ProgressLine, ...] = ()
        self._rejected: Collection[str] = ()

    def mark_rejected(self, services: Collection[str]) -> None:
        """Name the services that were not applied, whose old tasks must not look like a success."""
        self._rejected = services

    def show_cluster_starting(self, reason: str, state: str = "starting") -> None:
        self._cluster = replace(self._cluster, mark=SlotMark.MOVING, state=state, detail=reason)
        self._show()

    def update(self, nodes: ProgressLine, services: Iterable[ProgressLine]) -> None:
        self._cluster = replace(nodes, name=self._cluster.name)
        self._services = tuple(sorted(map(self._with_rejection, services), key=lambda line: line.name))
        self._show()

    def _with_rejection(self, line: ProgressLine) -> ProgressLine:
        if line.name in self._rejected and line.mark is not SlotMark.FAILED:
            return ProgressLine(line.name, SlotMark.FAILED, "not applied")
        return line

    def finish(self) -> None:
        self._show(done=True)

    def _show(self, done: bool = False) -> None:
        self._out.show(ProjectProgress("up", (self._cluster, *self._services), done))


def nodes_line(ready: int, lost: int, total: int) -> ProgressLine:
    """Build the cluster's line. `lost` counts the nodes that will not become ready without help."""
    detail = f"{ready} of {total} nodes ready"
    if ready + lost < total:
        return ProgressLine("", SlotMark.MOVING, "starting", detail)
    if lost:
        return ProgressLine("", SlotMark.FAILED, "degraded", detail)
    return ProgressLine("", SlotMark.RUNNING, "ready", detail if total > 1 else "")


def trouble_line(trouble: Trouble) -> ProgressLine:
    return ProgressLine(trouble.service, SlotMark.FAILED, trouble.kind.value, trouble.detail)


def service_line(
    service: Service,
    tasks: Sequence[Task],
    convergence: Convergence,
    lookup: RecordLookup,
    *,
    must_complete: bool,
    quiet_pull: bool,
) -> ProgressLine:
    """Build the progress line of a service without problems.

    `must_complete` is true if other services wait for it to exit.
    """
    name = service.name
    count = f"{convergence.running} of {convergence.wanted} tasks" if convergence.wanted > 1 else ""
    if convergence.is_over and not convergence.running:
        if convergence.failures:
            return ProgressLine(name, SlotMark.FAILED, "failed", convergence.failures[0])
        return ProgressLine(name, SlotMark.RUNNING, "completed")
    if not convergence.wanted:
        return ProgressLine(name, SlotMark.RUNNING, "no tasks")
    if not service.is_job and _has_just_ended(convergence):
        if failure := next((slot.failure for slot in convergence.accounts if slot.failure), ""):
            return ProgressLine(name, SlotMark.FAILED, "failed", failure)
        return ProgressLine(name, SlotMark.RUNNING, "completed")
    has_all_replicas = convergence.running >= convergence.wanted  # `up` does not wait for extra tasks to stop
    if has_all_replicas or (convergence.running and convergence.is_settled):
        if must_complete:
            return ProgressLine(name, SlotMark.MOVING, "running", "waiting for it to complete")
        is_checked = enabled_health_check(service.spec.task_template.container_spec) is not None
        return ProgressLine(name, SlotMark.RUNNING, "healthy" if is_checked else "running", count)
    wanted_tasks = [task for task in tasks if task.desired_state <= TaskState.RUNNING]
    pulling_task = None if quiet_pull else next(filter(_is_pulling, wanted_tasks), None)
    if pulling_task:
        return ProgressLine(name, SlotMark.MOVING, "pulling", pulling_task.status.detail)
    if step_task := next((task for task in wanted_tasks if runs_step(task.status)), None):
        return ProgressLine(name, SlotMark.MOVING, f"running pre_start[{step_task.status.detail}]")
    wait_reason = explain_delay(service, convergence, quotes_program=False)  # a failed `up` ends with the output
    awaited = ""
    if waiting_task := next((task for task in tasks if why_not_running(task, lookup)), None):
        awaited = awaited_by(waiting_task, lookup)
        wait_reason = "" if _is_making_plain_progress(waiting_task) else why_not_running(waiting_task, lookup)
    if wait_reason and all(task.desired_state is TaskState.READY or is_kept_ready(task) for task in wanted_tasks):
        return ProgressLine(name, SlotMark.WAITING, "waiting", f"for {awaited}" if awaited else wait_reason)
    state = "updating" if convergence.outdated else "starting"
    return ProgressLine(name, SlotMark.MOVING, state, "; ".join(filter(None, (count, wait_reason))))


def _has_just_ended(convergence: Convergence) -> bool:
    """Whether every task has ended for good. Unlike `is_over`, this does not wait for the leader to record that."""
    ended_count = sum(slot.final is not None for slot in convergence.accounts)
    return ended_count >= convergence.wanted and not convergence.serving_count and not convergence.surplus


def _is_pulling(task: Task) -> bool:
    return task.status.state is TaskState.PREPARING and task.status.cause == TaskCause.PULLING


def _is_making_plain_progress(task: Task) -> bool:
    """Whether the task is starting, and its message adds nothing to the name of its state or to a pull's own line."""
    if task.desired_state is not TaskState.RUNNING:
        return False
    return _is_pulling(task) or task.status.message == task.status.state.word.lower()
