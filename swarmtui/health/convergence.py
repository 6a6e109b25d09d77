"""Computes how far a service is from its desired state.

A slot has converged when it runs a task with the service's current spec.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

import attrs
from msgspec import Struct

from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.objects.causes import was_lost_in_restart
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.counting import down_nodes, may_stay_unreplaced, without_removed_slots
from swarmtui.objects.crashing import failure_hint
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.matching import matches_spec, predates_start
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import Availability, NodeState, RestartCondition, TaskState
from swarmtui.objects.updates import is_plain_restart
from swarmtui.util.natural_order import natural_sort_key


class Convergence(Struct, frozen=True):
    """A service's progress towards its desired state, counted in slots.

    `unplaceable` slots fit on no node, for the reasons in `stuck`. In `ended` slots the task has finished and will not
    be restarted; `failures` has the errors of those that failed. `outdated` slots still run an earlier spec, and
    `updating` is true while an update is replacing such tasks or monitoring their replacements. A global service's
    outdated slot on a paused node becomes unplaceable once the other slots are done.
    """

    service: str
    slots: tuple[SlotProgress, ...]
    running: int
    wanted: int
    surplus: int  # tasks that are starting or running but should stop
    unplaceable: int = 0
    stuck: tuple[str, ...] = ()
    ended: int = 0
    failures: tuple[str, ...] = ()
    outdated: int = 0
    updating: bool = False
    queued: int = 0  # slots of a running job that are waiting for their turn
    kept: int = 0  # unplaceable slots whose old task is still running
    is_restart: bool = False  # the update is a rolling restart, which stops at the first failed slot
    lost_in_restart: bool = False  # whether a restart of its node ended one of the tasks that failed

    @property
    def serving_count(self) -> int:
        """The number of slots with a running task, whether up to date or not."""
        return self.running + self.outdated + self.kept

    @property
    def is_converged(self) -> bool:
        return self.running == self.wanted and not self.surplus

    @property
    def is_over(self) -> bool:
        """Whether some tasks have ended for good and no other slot can make progress."""
        held = self.outdated if self.is_restart and self.failures else 0
        return self.ended > 0 and not self.surplus and self.running + self.ended + held >= self.wanted

    @property
    def is_settled(self) -> bool:
        """Whether the service has converged or can get no further.

        In the second case, each missing slot is unplaceable, has ended for good, or waits behind an unplaceable slot.
        """
        accounted = self.running + self.unplaceable + self.ended + (self.outdated if self.unplaceable else 0)
        return self.is_converged or (not self.surplus and accounted + self.queued >= self.wanted)

    @property
    def failure_summary(self) -> str:
        """A summary of the tasks that failed for good, or "" if there are none."""
        if not self.failures:
            return ""
        reasons = "; ".join(dict.fromkeys(self.failures))
        return f"{len(self.failures)} of {self.wanted} tasks failed and will not be restarted: {reasons}"


def compute_convergence(service: Service, tasks: Iterable[Task], nodes: Iterable[Node]) -> Convergence:
    """Compute a service's convergence from its tasks. Tasks on down nodes count as gone."""
    if service.is_job and not service.stopped:
        return _job_convergence(service, list(tasks))
    nodes = list(nodes)
    down = down_nodes(nodes)
    by_id = {node.id: node for node in nodes}
    own = [_mark_ended_if_node_lost(task, by_id.get(task.node_id)) for task in tasks if task.service_id == service.id]
    own = without_removed_slots(service, own)
    # Find each slot's newest task (highest spec version) before the tasks on down nodes are dropped below.
    newest_of: dict[str, Task] = {}
    for task in sorted(own, key=lambda task: -task.spec_version):
        newest_of.setdefault(_slot_name(task, by_id), task)
    own = [
        task for task in own if task.node_id not in down or _has_ended_for_good(task, service, by_id.get(task.node_id))
    ]
    by_slot: dict[str, list[Task]] = {}
    for task in own:
        by_slot.setdefault(_slot_name(task, by_id), []).append(task)
    progress: list[SlotProgress] = []
    running, outdated, surplus, stuck = 0, 0, 0, []
    ended: list[Task] = []
    kept, skipped = 0, []
    for name in sorted(by_slot, key=natural_sort_key):
        wanted_here = [task for task in by_slot[name] if task.desired_state <= TaskState.RUNNING]
        surplus += sum(
            TaskState.STARTING <= task.status.state <= TaskState.RUNNING < task.desired_state for task in by_slot[name]
        )
        if not wanted_here:
            newest = newest_of[name]
            is_over = _has_ended_for_good(newest, service, by_id.get(newest.node_id))
            if is_over and _will_be_replaced(newest, service):
                progress.append(SlotProgress(name, SlotMark.WAITING, "new"))
            elif is_over:
                ended.append(newest)
                progress.append(_ended_slot_progress(name, newest))
            continue
        slot = _slot_progress(name, service, wanted_here, by_id)
        progress.append(slot)
        running += slot.mark is SlotMark.RUNNING
        outdated += slot.mark in (SlotMark.MOVING, SlotMark.WAITING) and any(map(_is_running, wanted_here))
        if slot.mark is SlotMark.FAILED:
            stuck.append(slot.text)
            kept += any(map(_is_running, wanted_here))
        elif slot.mark is not SlotMark.RUNNING and all(_is_skipped(task, by_id) for task in wanted_here):
            skipped.append(paused_node_text(name))
    if running + len(ended) + len(stuck) + len(skipped) == len(progress):  # the update has nothing else left to do
        stuck, outdated, kept = [*stuck, *skipped], outdated - len(skipped), kept + len(skipped)
    if service.stopped:
        return Convergence(service.name, (), 0, 0, running + surplus)
    wanted = service.mode.replicas if isinstance(service.mode, ReplicatedMode) else len(progress)
    # Right after a scale-down, the leader may not have told the extra tasks to stop yet.
    surplus += max(0, len({task.slot for task in own if task.desired_state <= TaskState.RUNNING}) - wanted)
    return Convergence(
        service.name,
        tuple(progress),
        running,
        wanted,
        surplus,
        len(stuck),
        tuple(dict.fromkeys(stuck)),
        len(ended),
        tuple(task.status.error or task.status.state.word for task in ended if _has_failed(task)),
        outdated,
        outdated > 0 or (service.update_status is not None and service.update_status.state.is_under_way),
        kept=kept,
        is_restart=is_plain_restart(service),
        lost_in_restart=any(was_lost_in_restart(task.status) for task in ended),
    )


def paused_node_text(node_name: str) -> str:
    return f"{node_name} keeps its old task while its availability is pause"


def _is_skipped(task: Task, nodes: Mapping[str, Node]) -> bool:
    """Whether an update leaves this running task alone, as it does with a global service's task on a paused node."""
    node = None if task.slot else nodes.get(task.node_id)
    return node is not None and node.spec.availability is Availability.PAUSE and _is_running(task)


def _mark_ended_if_node_lost(task: Task, node: Node | None) -> Task:
    """If the node is down or drained and the task is never restarted, mark it as ended: no agent reports that."""
    is_final = task.desired_state is TaskState.SHUTDOWN and task.spec.restart_policy.condition is RestartCondition.NONE
    if node is None or not task.slot or not is_final:
        return task
    if node.status.state is NodeState.DOWN and not task.status.state.is_terminal:
        why = f"{node.name} is down"
    elif node.spec.availability is Availability.DRAIN and task.status.state is TaskState.SHUTDOWN:
        why = f"{node.name} is drained"
    else:
        return task
    return attrs.evolve(task, status=attrs.evolve(task.status, state=TaskState.SHUTDOWN, error=why, cause=""))


def _is_lost_attempt(task: Task, job: Service) -> bool:
    is_latest_run = job.job_status is not None and task.job_iteration == job.job_status.iteration
    return task.service_id == job.id and is_latest_run and was_lost_in_restart(task.status)


def _job_convergence(service: Service, tasks: Sequence[Task]) -> Convergence:
    """Compute the convergence of a job, which counts as settled as soon as it has started."""
    run = run_progress(service, tasks)
    wanted = run.total if run.is_over else max(1, run.total)  # a global job has no slots at first
    running, ended = sum(map(_is_running, run.active)), wanted if run.is_over else run.completed + run.failed
    accounted = running + ended + len(run.scheduling_errors)
    return Convergence(
        service.name,
        slots=(),
        running=running,
        wanted=wanted,
        surplus=0,
        unplaceable=len(run.scheduling_errors),
        stuck=tuple(dict.fromkeys(run.scheduling_errors)),
        ended=ended,
        failures=(run.error,) * run.failed,
        lost_in_restart=bool(run.failed) and any(_is_lost_attempt(task, service) for task in tasks),
        queued=wanted - accounted if accounted else 0,
    )


def _slot_name(task: Task, nodes: Mapping[str, Node]) -> str:
    node = nodes.get(task.node_id)
    return str(task.slot or (node.name if node is not None else "") or task.node_id)


def _is_running(task: Task) -> bool:
    return task.status.state is TaskState.RUNNING and task.desired_state is TaskState.RUNNING


def _has_ended_for_good(task: Task, service: Service, node: Node | None) -> bool:
    """Whether the task has ended and will not be restarted, so that it keeps its slot until an update."""
    stays = task.status.state.is_terminal and task.desired_state is TaskState.SHUTDOWN
    return stays and matches_spec(task, service, node) and bool(task.slot or _can_run_global_task(node, service))


def _will_be_replaced(task: Task, service: Service) -> bool:
    """Whether an ended task will be replaced, as happens after `start` or a scale-up."""
    return predates_start(task, service) or (
        0 < task.version < service.version and not may_stay_unreplaced(task, service)
    )


def _can_run_global_task(node: Node | None, service: Service) -> bool:
    if node is None or node.status.state is NodeState.DOWN or node.spec.availability is not Availability.ACTIVE:
        return False
    return meets_placement(node, service.spec.task_template.placement)


def _has_failed(task: Task) -> bool:
    return task.status.state is not TaskState.COMPLETE


def _ended_slot_progress(name: str, task: Task) -> SlotProgress:
    word = task.status.state.name.lower()
    if not _has_failed(task):
        return SlotProgress(name, SlotMark.WAITING, f"{word}, not restarted")
    text = f"{word}, not restarted" + (f": {task.status.error}" if task.status.error else "")
    return SlotProgress(name, SlotMark.FAILED, text, trouble=True)


def _slot_progress(name: str, service: Service, tasks: Sequence[Task], nodes: Mapping[str, Node]) -> SlotProgress:
    clean = [task for task in tasks if matches_spec(task, service, nodes.get(task.node_id))]
    task = max(
        clean or tasks, key=lambda task: (task.desired_state, task.status.state <= TaskState.RUNNING, task.spec_version)
    )
    state = task.status.state
    if clean and _is_running(task):
        return SlotProgress(name, SlotMark.RUNNING, "running")
    own_node = None if task.slot else nodes.get(task.node_id)
    awaits_own_node = own_node is not None and own_node.status.state is not NodeState.READY
    if state <= TaskState.PENDING and task.status.error and not awaits_own_node:
        return SlotProgress(name, SlotMark.FAILED, task.status.error, trouble=True)
    if state.is_terminal:
        text = f"{state.name.lower()}: {task.status.error or 'to be replaced'}"
        return SlotProgress(name, SlotMark.MOVING, text, trouble=bool(task.status.error))
    mark = SlotMark.WAITING if state < TaskState.ASSIGNED else SlotMark.MOVING
    return SlotProgress(name, mark, state.name.lower())


def paused_update_advice(service: Service, tasks: Sequence[Task], convergence: Convergence) -> str:
    has_new_version = service.previous_spec is not None and not service.restarted
    back = f"roll back with: swarmtui service rollback {service.name}, or " if has_new_version else ""
    if convergence.failures or service.spec.task_template.restart_policy.condition is RestartCondition.NONE:
        # Resuming replaces only outdated tasks, so it would not retry the failed ones.
        return f"{failure_hint(service, tasks)}; {back}try again with: swarmtui service update --force {service.name}"
    return f"{back}resume with: swarmtui service update {service.name}"
