"""Computes how far a service is from its desired state, by counting the accounts of its slots.

A slot has converged when it runs a task with the service's current spec.
"""

from collections.abc import Collection, Iterable, Sequence

from msgspec import Struct

from swarmtui.health.slot_progress import SlotProgress
from swarmtui.health.slot_text import describe_slot, why_unplaced
from swarmtui.objects.causes import was_lost_in_restart
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.account import SlotAccount, account_for_slots, may_run_on
from swarmtui.objects.slots.lifecycle import died_with_its_node, is_running
from swarmtui.objects.specs import GlobalJobMode, Placement, ReplicatedMode
from swarmtui.objects.states import Availability
from swarmtui.objects.updates import is_plain_restart, is_under_way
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
    running: int  # slots that run a task with the current spec
    wanted: int  # slots that the service should have
    surplus: int  # tasks that are starting or running but should stop
    unplaceable: int = 0
    stuck: tuple[str, ...] = ()
    ended: int = 0
    failures: tuple[str, ...] = ()
    outdated: int = 0
    updating: bool = False
    queued: int = 0  # slots of a running job that are waiting for their turn
    kept: int = 0  # unplaceable or failed slots whose old task is still running
    is_restart: bool = False  # the update is a rolling restart, which stops at the first failed slot
    lost_in_restart: bool = False  # whether a restart of its node ended one of the tasks that failed
    why_no_node: str = ""  # why a global service has no slots
    needs_node: bool = False  # it has no slots although it publishes a port, so its callers fail
    accounts: Sequence[SlotAccount] = ()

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
        # A rolling restart stops at its first failure, so the slots that it has not reached stay as they are.
        held_back_count = self.outdated if self.is_restart and self.failures else 0
        return self.ended > 0 and not self.surplus and self.running + self.ended + held_back_count >= self.wanted

    @property
    def is_settled(self) -> bool:
        """Whether the service has converged or can get no further.

        In the second case, each missing slot is unplaceable, has ended for good, or waits behind an unplaceable slot.
        """
        waiting_count = self.outdated if self.unplaceable else 0
        accounted_count = self.running + self.unplaceable + self.ended + waiting_count
        return self.is_converged or (not self.surplus and accounted_count + self.queued >= self.wanted)

    @property
    def no_node_note(self) -> str:
        """Why a global service without a port has no tasks, or "". That is no trouble, but a way to turn it off."""
        if not self.why_no_node or self.needs_node:
            return ""
        return f"{self.service} has no tasks: {self.why_no_node}"

    @property
    def has_done_its_work(self) -> bool:
        """Whether every task has completed. Docker pauses an update even then, if a one-shot exits quickly."""
        return self.ended >= self.wanted > 0 and not self.failures

    @property
    def failure_summary(self) -> str:
        """A summary of the tasks that failed for good, or "" if there are none."""
        if not self.failures:
            return ""
        reasons = "; ".join(dict.fromkeys(self.failures))
        outcome = "failed and will not be restarted"
        if any(slot.final is not None and slot.final.status.ended_by_user for slot in self.accounts):
            # After `kill --for`, the host starts them again, and the records do not show that.
            outcome = "failed and will not be restarted by the restart policy"
        summary = f"{len(self.failures)} of {self.wanted} tasks {outcome}: {reasons}"
        if any(slot.failure and slot.serving for slot in self.accounts):
            return f"{summary}; the old tasks keep running"
        return summary


def compute_convergence(
    service: Service, tasks: Iterable[Task], nodes: Iterable[Node], off: Collection[str] = ()
) -> Convergence:
    """Compute a service's convergence. Tasks count as gone if their node is down, or its ID is in `off`."""
    tasks = list(tasks)
    nodes = list(nodes)
    accounts = account_for_slots(service, tasks, nodes, off)
    if service.is_job and not service.stopped:
        return _job_convergence(service, tasks, nodes, accounts)
    surplus = sum(len(slot.stopping) for slot in accounts)
    if service.stopped:
        running_count = sum(slot.serving is not None for slot in accounts)
        return Convergence(service.name, (), 0, 0, running_count + surplus, accounts=accounts)

    counted_slots = sorted(
        (slot for slot in accounts if _is_counted(slot, off)), key=lambda slot: natural_sort_key(slot.name)
    )
    progress = [describe_slot(slot) for slot in counted_slots]
    ended_slots = [slot for slot in counted_slots if slot.has_ended and (slot.failure or not slot.runnable)]
    failed_slots = [slot for slot in ended_slots if slot.failure]
    running_count = sum(slot.is_updated for slot in counted_slots)
    outdated_slots = [slot for slot in counted_slots if _awaits_replacement(slot)]
    stuck_reasons = list(filter(None, map(why_unplaced, counted_slots)))
    skipped_slots = [slot for slot in outdated_slots if _is_on_paused_node(slot)]
    if running_count + len(ended_slots) + len(stuck_reasons) + len(skipped_slots) == len(counted_slots):
        # Updates skip paused nodes. Once every other slot is done, only those nodes keep this one from finishing.
        stuck_reasons += [paused_node_text(slot.name) for slot in skipped_slots]
        outdated_slots = [slot for slot in outdated_slots if not _is_on_paused_node(slot)]

    why_no_node = ""
    if isinstance(service.mode, ReplicatedMode):
        wanted_count = service.mode.replicas
        # Right after a scale-down, the leader may not have told the extra tasks to stop yet.
        surplus += max(0, sum(bool(slot.runnable) for slot in accounts) - wanted_count)
    elif counted_slots:
        wanted_count = len(counted_slots)
    else:
        why_no_node = explain_no_node(service, nodes)
        wanted_count = 0 if why_no_node else 1  # the leader has not created its first task yet
    return Convergence(
        service.name,
        tuple(progress),
        running_count,
        wanted_count,
        surplus,
        unplaceable=len(stuck_reasons),
        stuck=tuple(dict.fromkeys(stuck_reasons)),
        ended=len(ended_slots),
        failures=tuple(slot.failure for slot in failed_slots),
        outdated=len(outdated_slots),
        updating=bool(outdated_slots) or is_under_way(service),
        kept=sum(map(_serves_old_version, counted_slots)) - len(outdated_slots),
        is_restart=is_plain_restart(service),
        lost_in_restart=any(slot.final is not None and died_with_its_node(slot.final) for slot in failed_slots),
        why_no_node=why_no_node,
        needs_node=bool(why_no_node and service.spec.endpoint_spec.ports),
        accounts=accounts,
    )


def _is_counted(slot: SlotAccount, off: Collection[str]) -> bool:
    """Whether the slot is one of the service's. A global service has none on a node that does not run."""
    is_off = slot.node is not None and slot.node.id in off
    return bool(slot.runnable) or (slot.is_wanted and not is_off)


def _serves_old_version(slot: SlotAccount) -> bool:
    return slot.serving is not None and not slot.is_updated


def _awaits_replacement(slot: SlotAccount) -> bool:
    """Whether the slot runs an old task, and its new one has neither failed for good nor been found unplaceable."""
    return _serves_old_version(slot) and not slot.failure and not why_unplaced(slot)


def _is_on_paused_node(slot: SlotAccount) -> bool:
    """Whether this is a global service's slot that updates leave alone."""
    is_paused = slot.node is not None and slot.node.spec.availability is Availability.PAUSE
    return is_paused and all(map(is_running, slot.runnable))


def explain_no_node(service: Service, nodes: Sequence[Node]) -> str:
    """Say why no node may run this global service, or return "" if one may."""
    if any(may_run_on(node, service) for node in nodes):
        return ""
    placement = service.spec.task_template.placement
    if not placement.constraints or any(meets_placement(node, placement) for node in nodes):
        return "no suitable node is available"
    for constraint in placement.constraints:
        if not any(meets_placement(node, Placement((constraint,))) for node in nodes):
            return f"no node meets the constraint {constraint}"
    return f"no node meets all of the constraints {', '.join(placement.constraints)}"


def paused_node_text(node_name: str) -> str:
    return f"{node_name} keeps its old task while its availability is pause"


def _is_lost_attempt(task: Task, job: Service) -> bool:
    """Whether the task belongs to the job's latest run and was ended by a restart of its node."""
    is_latest_run = job.job_status is not None and task.job_iteration == job.job_status.iteration
    return task.service_id == job.id and is_latest_run and was_lost_in_restart(task.status)


def _job_convergence(
    service: Service, tasks: Sequence[Task], nodes: Sequence[Node], accounts: Sequence[SlotAccount]
) -> Convergence:
    """Compute the convergence of a job, which counts as settled as soon as it has started."""
    run = run_progress(service, tasks)
    wanted_count = run.total if run.is_over else max(1, run.total)  # a global job has no slots at first
    running_count = sum(map(is_running, run.active))
    ended_count = wanted_count if run.is_over else run.completed + run.failed
    accounted_count = running_count + ended_count + len(run.scheduling_errors)
    why_no_node = ""
    if isinstance(service.mode, GlobalJobMode) and not wanted_count:
        why_no_node = explain_no_node(service, nodes)
    return Convergence(
        service.name,
        slots=(),
        running=running_count,
        wanted=wanted_count,
        surplus=0,
        unplaceable=len(run.scheduling_errors),
        stuck=tuple(dict.fromkeys(run.scheduling_errors)),
        ended=ended_count,
        failures=(run.error,) * run.failed,
        lost_in_restart=bool(run.failed) and any(_is_lost_attempt(task, service) for task in tasks),
        # Until one task has run or been refused a node, the job has not started, and no slot counts as queued.
        queued=wanted_count - accounted_count if accounted_count else 0,
        why_no_node=why_no_node,
        accounts=accounts,
    )
