"""The account of a slot: which task serves in it, how its attempts ended, and whether another task will be created.

Everything that reports on a service starts here, so that no two reports disagree. Whether another task will come is
decided by the leader's own `restart_rule`. An account does not depend on the time.
"""

import enum
from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.objects.causes import has_failed_step
from swarmtui.objects.constraints import meets_placement
from swarmtui.objects.matching import matches_spec, predates_start
from swarmtui.objects.node_states import takes_new_tasks
from swarmtui.objects.records import FailureStreak, Node, Service, Task
from swarmtui.objects.slots.exits import SERVER_EXITED, TaskExit, failure_streak, unrequested_exit
from swarmtui.objects.slots.lifecycle import creation_order, has_ended, is_runnable, is_running
from swarmtui.objects.slots.outcomes import has_completed, has_exited_too_soon
from swarmtui.objects.slots.restart_rule import (
    ReplacementCause,
    is_attempt,
    is_retried_by_update,
    may_restart,
    restart_cause,
)
from swarmtui.objects.slots.succession import in_succession
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import NodeState, TaskState


class Outlook(enum.Enum):
    """What will happen to the service's current version in a slot."""

    ALIVE = enum.auto()  # A task of that version is waiting, starting, running or stopping.
    COMING = enum.auto()  # There is none, and the leader will create one.
    COMPLETED = enum.auto()  # Its task has done its work, and no other will come.
    FAILED = enum.auto()  # Its task has failed or was lost, and no other will come.


class SlotAccount(Struct, frozen=True, kw_only=True):
    """The state of one slot. Tasks are `in_succession`, and those on nodes that are down count as gone."""

    name: str  # the slot's number, or for a global service its node's name
    node: Node | None  # the node of a global service's slot
    is_wanted: bool  # False if the service is stopped or was scaled down, or if a global service may not use the node
    tasks: Sequence[Task]  # all of them, with the history
    runnable: Sequence[Task]  # those that the leader wants, of any version
    stopping: Sequence[Task]  # those that still have a process, but should stop
    serving: Task | None  # the running task, of the current version if there is one
    is_updated: bool  # whether `serving` has the current version
    attempts: Sequence[Task]  # the tasks of the current version, since it was last applied or started
    exits: Sequence[TaskExit]  # of the attempts
    streak: FailureStreak | None
    outlook: Outlook
    final: Task | None  # the last task, if the outlook is COMPLETED or FAILED
    failure: str  # why the outlook is FAILED

    @property
    def has_failed_step(self) -> bool:
        return self.final is not None and has_failed_step(self.final.status)

    @property
    def has_ended(self) -> bool:
        """Whether no other task of the current version will come, and the leader has recorded that."""
        return self.final is not None and not is_runnable(self.final)


def account_for_slots(
    service: Service, tasks: Iterable[Task], nodes: Iterable[Node] = (), off: Collection[str] = ()
) -> list[SlotAccount]:
    """Return an account of each slot in which the service has tasks, ordered by slot number.

    `off` has the IDs of nodes that do not run, although the managers may not know that yet.
    """
    by_id = {node.id: node for node in nodes}
    down = {node.id for node in by_id.values() if node.status.state is NodeState.DOWN}.union(off)
    by_slot: dict[tuple[int, str], list[Task]] = {}
    for task in tasks:
        if task.service_id == service.id:
            by_slot.setdefault((task.slot, "" if task.slot else task.node_id), []).append(task)
    accounts = [account_for_slot(service, by_slot[key], by_id, down) for key in sorted(by_slot)]
    if isinstance(service.mode, ReplicatedMode) and not service.stopped:
        return _without_surplus_slots(accounts, service.mode.replicas)
    return accounts


def account_for_slot(
    service: Service, tasks: Iterable[Task], nodes: Mapping[str, Node], down: Collection[str]
) -> SlotAccount:
    """Return the account of the slot that has these tasks, of which there must be at least one."""
    tasks = in_succession(tasks, service, nodes.get)
    staying = [task for task in tasks if task.desired_state < TaskState.REMOVE]
    reachable = [task for task in tasks if task.node_id not in down]
    runnable = [task for task in reachable if is_runnable(task)]
    attempts = [task for task in staying if is_attempt(task, service, nodes.get(task.node_id))]
    running = [task for task in runnable if is_running(task)]
    updated = [task for task in attempts if is_running(task) and task.node_id not in down]
    outlook = _outlook(service, staying, nodes, down)
    final = staying[-1] if outlook in (Outlook.COMPLETED, Outlook.FAILED) else None
    number = tasks[0].slot
    node = None if number else nodes.get(tasks[0].node_id)
    node_name = node.name if node is not None else tasks[0].node_id
    return SlotAccount(
        name=str(number or node_name),
        node=node,
        is_wanted=bool(staying) and not service.stopped and (bool(number) or may_run_on(node, service)),
        tasks=tasks,
        runnable=runnable,
        stopping=[task for task in reachable if _is_stopping(task)],
        serving=next(reversed(updated or running), None),
        is_updated=bool(updated),
        attempts=attempts,
        exits=list(filter(None, map(unrequested_exit, attempts))),
        streak=failure_streak(attempts),
        outlook=outlook,
        final=final,
        failure=_why_failed(staying[-1], nodes) if outlook is Outlook.FAILED else "",
    )


def may_run_on(node: Node | None, service: Service) -> bool:
    """Whether the leader gives this global service a task on the node."""
    return node is not None and takes_new_tasks(node) and meets_placement(node, service.spec.task_template.placement)


def _is_stopping(task: Task) -> bool:
    return TaskState.STARTING <= task.status.state <= TaskState.RUNNING and not is_runnable(task)


def _outlook(service: Service, staying: Sequence[Task], nodes: Mapping[str, Node], down: Collection[str]) -> Outlook:
    """Return the outlook of a slot. `staying` are its tasks that are not marked for removal, oldest first."""
    current = [task for task in staying if matches_spec(task, service, nodes.get(task.node_id))]
    alive = [task for task in current if not has_ended(task) and task.node_id not in down]
    if any(is_runnable(task) or _is_stopping(task) for task in alive):
        return Outlook.ALIVE
    # If the newest task is of another version, the current version has yet to get its turn in this slot.
    if not current or current[-1] is not staying[-1]:
        return Outlook.COMING
    last = current[-1]
    if not has_ended(last) and last.node_id not in down:
        return Outlook.COMING  # it was shut down before it started
    if _is_replaced(last, staying, service, nodes.get(last.node_id)):
        return Outlook.COMING
    return Outlook.COMPLETED if has_completed(last) else Outlook.FAILED


def _is_replaced(last: Task, staying: Sequence[Task], service: Service, node: Node | None) -> bool:
    """Whether the leader replaces a slot's last task, which has ended or is on a node that is down."""
    if predates_start(last, service) or is_retried_by_update(last, service):
        return True
    cause = restart_cause(last, node) if has_ended(last) else ReplacementCause.LOST
    assert cause is not None
    if cause is ReplacementCause.ENDED and last.spec.restart_policy.max_attempts and not is_runnable(last):
        return False  # The leader has given up. Trust that, because a Docker swarm counts the attempts differently.
    return may_restart(last, cause, staying, service)


def _why_failed(last: Task, nodes: Mapping[str, Node]) -> str:
    node = nodes.get(last.node_id)
    node_name = node.name if node is not None else "its node"
    if not has_ended(last):
        return f"{node_name} is down"
    if last.status.state is TaskState.COMPLETE:
        return SERVER_EXITED if has_exited_too_soon(last) else "exited with code 0, and has no restart attempts left"
    if restart_cause(last, node) is ReplacementCause.DRAINED:
        return f"{node_name} is drained"
    return last.status.error or last.status.state.word


def _without_surplus_slots(accounts: Sequence[SlotAccount], replicas: int) -> list[SlotAccount]:
    """Leave out the slots that a scale-down has removed, once their tasks have ended.

    A slot without a runnable task is kept only if it is needed to reach the number of replicas.
    """
    idle = [slot for slot in accounts if not any(map(is_runnable, slot.tasks))]
    missing = max(0, replicas - (len(accounts) - len(idle)))
    candidates = [slot for slot in idle if slot.is_wanted]
    # Prefer the slots that have ended for good, and then those with the newest task.
    candidates.sort(key=lambda slot: (slot.has_ended, creation_order(slot.tasks[-1])), reverse=True)
    surplus = {slot.name for slot in idle} - {slot.name for slot in candidates[:missing]}
    remaining = []
    for slot in accounts:
        if slot.name not in surplus:
            remaining.append(slot)
        elif slot.stopping:
            remaining.append(replace(slot, is_wanted=False, exits=(), streak=None))
    return remaining
