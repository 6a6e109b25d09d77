"""Waits until drained nodes run no task, on a local cluster or a Docker swarm: `drain --detach=false`.

The wait judges by the tasks' actual state. Their desired state changes at once, while their programs may run for a
whole `stop_grace_period` more. It does not wait for the replacements to start, but names those that fit on no node.

A node that is down reports nothing, so its tasks may or may not run. That fails the wait, unless the node was down from
the start: nobody then expects it to stop its tasks.
"""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping

import trio

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.options.node import DRAIN_DETACH, DRAIN_TIMEOUT, DRAIN_TIMEOUT_S
from swarmtui.commands.framework.output import Note, Output, WaitProgress
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import creation_order, is_runnable
from swarmtui.objects.states import Availability
from swarmtui.placement.node_usage import holds_reservations

EXIT_UNKNOWN = 3  # the exit code for an operation whose outcome is not known yet
PLACEMENT_LIMIT_S = 3.0  # how long to wait for the scheduler's decision on a replacement, once the nodes are empty

ReadTables = Callable[[], Awaitable[TableSnapshot]]
"""Reads the nodes, the services and the tasks."""


def drain_timeout_s(arguments: Arguments) -> float:
    timeout_s = arguments.get(DRAIN_TIMEOUT)
    return DRAIN_TIMEOUT_S if timeout_s is None else timeout_s


def asks_to_wait(arguments: Arguments) -> bool:
    return arguments.get(DRAIN_DETACH) is False


def warn_of_unused_timeout(out: Output, arguments: Arguments) -> None:
    """Call this if the drain does not wait. Someone who gives a timeout expects the node to be empty afterwards."""
    if arguments.get(DRAIN_TIMEOUT) is not None:
        out.show(Note("--timeout has no effect, because this drain does not wait; to wait, use --detach=false"))


class EmptyingNodes:
    """Follows the tasks that are left on the drained nodes. No I/O.

    `before` is the state from before the drain. Without `stops_jobs`, as on Docker, a job's task runs until it ends.
    """

    def __init__(self, node_ids: Collection[str], before: TableSnapshot, *, stops_jobs: bool) -> None:
        self._stops_jobs = stops_jobs
        self._names = {node.id: node.name for node in before.nodes if node.id in node_ids}
        down_ids = down_nodes(before.nodes)
        self.down_names = [name for id, name in self._names.items() if id in down_ids]
        self._awaited_names = {id: name for id, name in self._names.items() if id not in down_ids}
        self._left = self._find_left(before)
        self._seen = dict(self._left)
        self._grace_ends_at: dict[str, float] = {}  # by task ID

    @property
    def title(self) -> str:
        """The names of the nodes that are awaited, or ""."""
        return " ".join(self._awaited_names.values())

    @property
    def left(self) -> Collection[Task]:
        return self._left.values()

    def observe(self, tables: TableSnapshot, now: float) -> None:
        """Take a poll's result. Raises CommandFailed if the nodes will not be seen to become empty."""
        self._check_nodes(tables)
        self._left = self._find_left(tables)
        self._seen |= self._left
        for task in self.left:
            if not is_runnable(task):
                grace_s = task.spec.container_spec.stop_grace_period_ns / SECOND_NS
                self._grace_ends_at.setdefault(task.id, now + grace_s)

    def is_in_grace_period(self, now: float) -> bool:
        return any(now < self._grace_ends_at.get(id, now) for id in self._left)

    def progress(self, *, done: bool) -> WaitProgress:
        slots = tuple(self._slot_progress(self._left.get(id, task)) for id, task in self._seen.items())
        return WaitProgress(self.title, slots, len(slots) - len(self._left), len(slots), done=done, word="stopped")

    def describe_left(self) -> str:
        return "; ".join(f"{self._task_name(task)} {self._describe_state(task)}" for task in self.left)

    def unplaced_replacements(self, tables: TableSnapshot) -> list[Task]:
        """Return the tasks without a node whose slot last had a task on one of the drained nodes."""
        last_node_ids = {}
        for task in sorted(tables.tasks, key=creation_order):
            if task.node_id:
                last_node_ids[task.service_id, task.slot] = task.node_id
        unplaced = (task for task in tables.tasks if not task.node_id and is_runnable(task))
        return [task for task in unplaced if last_node_ids.get((task.service_id, task.slot)) in self._names]

    def _find_left(self, tables: TableSnapshot) -> dict[str, Task]:
        on_nodes = (task for task in tables.tasks if task.node_id in self._awaited_names)
        # A global task names its node even while it is pending, but is not there yet.
        return {task.id: task for task in on_nodes if holds_reservations(task)}

    def _check_nodes(self, tables: TableSnapshot) -> None:
        """This uses the last poll's tasks, because the managers may give up those of a node that has gone down."""
        nodes = {node.id: node for node in tables.nodes}
        live_ids = nodes.keys() - down_nodes(tables.nodes)
        for id, name in self._awaited_names.items():
            task_names = ", ".join(self._task_name(task) for task in self.left if task.node_id == id)
            if task_names and id not in live_ids:
                event = "went down" if id in nodes else "was removed"
                raise CommandFailed(
                    f"{name} {event} during the drain; if it is only cut off, it may still run {task_names}; "
                    "see: swarmtui status"
                )
            if id in nodes and nodes[id].spec.availability is not Availability.DRAIN:
                raise CommandFailed(f"the drain was cancelled: {name} is set to {nodes[id].spec.availability}")

    def _slot_progress(self, task: Task) -> SlotProgress:
        if task.id not in self._left:
            return SlotProgress(self._task_name(task), SlotMark.RUNNING, "stopped")
        return SlotProgress(self._task_name(task), SlotMark.MOVING, self._describe_state(task))

    def _task_name(self, task: Task) -> str:
        return task.name_on(self._names[task.node_id])

    def _describe_state(self, task: Task) -> str:
        node_name = self._names[task.node_id]
        if not is_runnable(task):
            return f"is still stopping on {node_name}"
        if task.job_iteration and not self._stops_jobs:
            return f"keeps running on {node_name}, because Docker does not stop a job"
        return f"is still {task.status.state.word.lower()} on {node_name}"


def warn_of_down_nodes(out: Output, nodes: EmptyingNodes) -> None:
    for name in nodes.down_names:
        out.show(Note(f"{name} is down, so it is not awaited; if it is only cut off, its tasks may still run"))


async def wait_until_empty(context: Context, nodes: EmptyingNodes, read: ReadTables, timeout_s: float) -> None:
    """Wait until the nodes are empty. Raises CommandFailed, with exit code 3 after `timeout_s` without progress."""
    context.interrupted = "the drain continues, and tasks may still run there; check with: swarmtui node ps"
    if nodes.title:
        await _follow_stops(context.out, nodes, read, timeout_s)
    for line in await _describe_replacements(nodes, read):
        context.out.show(Note(line))
    if nodes.title:
        context.out.show(Note(f"no tasks are left on {nodes.title}"))


async def _follow_stops(out: Output, nodes: EmptyingNodes, read: ReadTables, timeout_s: float) -> None:
    poller = Poller()
    async for _ in poller:
        tables = await read()
        now = trio.current_time()
        if not tables.stale:
            nodes.observe(tables, now)
        states = ((task.id, task.status.state, task.desired_state) for task in nodes.left)
        poller.observe((), *states, is_one_shot_running=nodes.is_in_grace_period(now))
        is_empty = not nodes.left and not tables.stale
        gives_up = poller.has_stalled(timeout_s)
        progress = nodes.progress(done=is_empty or gives_up)
        if progress.slots:
            out.show(progress)
        if is_empty:
            return
        if gives_up:
            raise FailedWith(
                f"no progress for {timeout_s:g} s: {tables.why_stale or nodes.describe_left()}; the drain continues; "
                f"wait again with: swarmtui drain --detach=false {nodes.title}",
                EXIT_UNKNOWN,
            )


async def _describe_replacements(nodes: EmptyingNodes, read: ReadTables) -> list[str]:
    """Name the replacements that fit on no node. One without an error has not been looked at by the scheduler yet."""
    poller = Poller()
    async for _ in poller:
        unplaced = nodes.unplaced_replacements(await read())
        if all(task.status.error for task in unplaced) or poller.has_stalled(PLACEMENT_LIMIT_S):
            break
    tasks_by_service = defaultdict(list)
    for task in unplaced:
        if task.status.error:
            tasks_by_service[task.service_name].append(task)
    return list(_describe_unplaced(tasks_by_service))


def _describe_unplaced(tasks_by_service: Mapping[str, list[Task]]) -> Iterator[str]:
    for name, tasks in sorted(tasks_by_service.items()):
        verb = "fits" if len(tasks) == 1 else "fit"
        yield f"{counted(len(tasks), 'replacement')} of {name} {verb} on no node: {tasks[0].status.error}"
