"""`service rebalance`, and waiting for tasks to move. The leader moves them, so it is safe to interrupt the command."""

from collections import Counter
from collections.abc import Callable, Collection, Sequence

import attrs

from swarmtui.commands.cluster.query.targets import find_service
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting.empty_nodes import EXIT_UNKNOWN, drain_timeout_s, warn_of_unused_timeout
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.framework.command import Arguments, Command, Completes, Risk, flag, option, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.output import Column, Listing, Note, Row, WaitProgress
from swarmtui.commands.verbs.members import DETACH
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.dependencies import make_lookup, why_not_running
from swarmtui.objects.fixed_ports import why_tasks_cannot_overlap
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.quantities import SECOND_NS, parse_duration_s
from swarmtui.objects.records import Move, Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import Availability, TaskState
from swarmtui.placement.rebalance import MOVES_MAX, plan_moves, why_no_rebalance

TABLES = ("node", "service", "task")
MOVE_COLUMNS = (Column("TASK", "Name"), Column("FROM", "From"), Column("TO", "To"), Column("WHY", "Why", shrinks=True))
TIMEOUT = option(
    "--timeout",
    "Stop waiting after this long without progress",
    metavar="DURATION",
    default="30s",
    reader=parse_duration_s,
)


def _parse_move_count(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= MOVES_MAX:
        raise ValueError(f"invalid number of moves {text!r}: expected 1 to {MOVES_MAX}")
    return int(text)


MAX_MOVES = option("--max-moves", "Maximum number of tasks to replace", metavar="N", reader=_parse_move_count)


async def run_rebalance(context: Context, arguments: Arguments) -> None:
    dry_run = arguments.get_flag("dry_run")
    tables = await fetch(context, *TABLES, quiet=False, consistent=not dry_run)
    service = find_service(arguments.get_text("service"), tables.services)
    name = service.name
    if refusal := why_no_rebalance(service):
        raise CommandFailed(refusal)
    if service.moves and not service.stopped:
        raise CommandFailed(f"{name} is already being rebalanced; see swarmtui service ps {name}")
    moves = plan_moves(service, tables.nodes, tables.tasks, context.wall(), arguments.get(MAX_MOVES) or MOVES_MAX)
    if not moves:
        context.out.show(Note(f"{name} is already spread as evenly as possible; see swarmtui explain {name}"))
        return
    if not dry_run:
        update = Update(attrs.evolve(service, moves=moves), version=service.version)
        await context.cluster.transact(Transaction((update,)))
    context.out.show(Listing(MOVE_COLUMNS, _rows_for_moves(service, moves, tables), quiet="Name"))
    if dry_run or arguments.get(DETACH):
        return

    def is_over(latest: TableSnapshot, _slots: Sequence[SlotProgress]) -> bool:
        is_rebalancing = any(stored.id == service.id and stored.moves for stored in latest.services)
        return not latest.stale and not is_rebalancing

    tasks = {task.id: task for task in tables.tasks}
    timeout_s = arguments.value(TIMEOUT) + service.spec.update_config.delay_ns / SECOND_NS
    slots = await _follow_moves(context, name, tables, [tasks[move.task_id] for move in moves], is_over, timeout_s)
    if unfinished := [slot for slot in slots if slot.mark is not SlotMark.RUNNING]:
        moved = f"{len(slots) - len(unfinished)} of {counted(len(slots), 'move')}"
        raise CommandFailed(f"the rebalance of {name} stopped after {moved}: {_describe_first_blocker(unfinished)}")


def _rows_for_moves(service: Service, moves: Sequence[Move], tables: TableSnapshot) -> list[Row]:
    names = tables.node_names
    service_tasks = {task.id: task for task in tables.tasks if task.service_id == service.id}
    task_counts = Counter(
        names.get(task.node_id) for task in service_tasks.values() if task.desired_state <= TaskState.RUNNING
    )
    spread_labels = " and ".join(
        preference.rpartition(".")[2] for preference in service.spec.task_template.placement.preferences
    )
    rows = []
    for move in moves:
        task = service_tasks[move.task_id]
        source = names[task.node_id]
        target = names[move.node_id]
        why = f"{source} has {task_counts[source]}, {target} has {task_counts[target]}"
        if spread_labels:
            why += f"; spread by {spread_labels}"
        rows.append(Row({"Name": task.name, "ID": task.id, "From": source, "To": target, "Why": why}))
        task_counts.update({source: -1, target: 1})
    return rows


async def wait_for_drain(
    context: Context, arguments: Arguments, before: TableSnapshot, node_ids: Collection[str]
) -> None:
    """Wait until these nodes are empty and their former tasks run elsewhere, unless --detach is given.

    `before` is the state from before the drain began.
    """
    on_nodes = (task for task in before.tasks if task.node_id in node_ids)
    running = [task for task in on_nodes if task.status.state is task.desired_state is TaskState.RUNNING]
    moving: list[Task] = []
    for service in before.services:
        service_tasks = sorted((task for task in running if task.service_id == service.id), key=lambda task: task.slot)
        if not service_tasks or not isinstance(service.mode, ReplicatedMode):
            continue
        if why := why_tasks_cannot_overlap(service.spec):
            context.out.show(Note(f"{service.name} stops first: two of its tasks cannot {why}"))
        moving += service_tasks
    if arguments.get(DETACH):
        warn_of_unused_timeout(context.out, arguments)
        return

    def is_over(latest: TableSnapshot, slots: Sequence[SlotProgress]) -> bool:
        for node in latest.nodes:
            if node.id in node_ids and node.spec.availability is not Availability.DRAIN and not latest.stale:
                raise CommandFailed(f"the drain was cancelled: {node.name} is set to {node.spec.availability}")
        live_node_ids = set(node_ids) - down_nodes(latest.nodes)
        if not all(slot.mark is SlotMark.RUNNING for slot in slots):
            return False
        tasks_on_nodes = (task for task in latest.tasks if task.node_id in live_node_ids)
        return not any(TaskState.ASSIGNED <= task.status.state <= TaskState.RUNNING for task in tasks_on_nodes)

    names = " ".join(before.node_names[node_id] for node_id in node_ids)
    await _follow_moves(context, names, before, moving, is_over, drain_timeout_s(arguments))
    context.out.show(Note(f"no tasks are left on {names}"))


async def _follow_moves(
    context: Context,
    title: str,
    before: TableSnapshot,
    moving: Sequence[Task],
    is_over: Callable[[TableSnapshot, Sequence[SlotProgress]], bool],
    timeout_s: float,
) -> Sequence[SlotProgress]:
    """Show the progress of the moving tasks until `is_over` returns true, and return the final progress."""
    context.interrupted = "tasks are still being replaced; check with: swarmtui ps"
    poller = Poller()
    retired_ids = {task.id for task in before.tasks if task.desired_state > TaskState.RUNNING}
    async for _ in poller:
        tables = await fetch(context, *TABLES)
        successors: dict[tuple[str, int], list[Task]] = {}
        for task in sorted(tables.tasks, key=lambda task: task.spec_version):
            if task.desired_state < TaskState.REMOVE and task.id not in retired_ids:
                successors.setdefault((task.service_id, task.slot), []).append(task)
        moves = []  # each moving task with the tasks of its slot, oldest first
        for old in moving:
            slot_tasks = successors.get((old.service_id, old.slot))
            if slot_tasks:
                moves.append((old, slot_tasks))
        slots = tuple(_move_progress(old, tasks, tables, context.wall()) for old, tasks in moves)
        moved = sum(slot.mark is SlotMark.RUNNING for slot in slots)
        # A replacement that follows a failure is no progress, or a crash loop would keep the wait going.
        poller.observe((tasks[-1] for _, tasks in moves if not tasks[-1].failures), moved)
        is_done = is_over(tables, slots)
        gives_up = poller.has_stalled(timeout_s)
        context.out.show(WaitProgress(title, slots, moved, len(slots), done=is_done or gives_up, word="moved"))
        if is_done:
            break
        if gives_up:
            why_stale = tables.frozen or "there is no quorum"
            why = why_stale if tables.stale else _describe_first_blocker(slots)
            raise FailedWith(
                f"no progress for {timeout_s:g} s: {why}; the operation continues in the background", EXIT_UNKNOWN
            )
    return slots


def _move_progress(old: Task, slot_tasks: Sequence[Task], tables: TableSnapshot, now: float) -> SlotProgress:
    """Describe how far the move of `old` has come. `slot_tasks` are the tasks of its slot, oldest first."""
    names = tables.node_names
    new = slot_tasks[-1]
    source = names.get(old.node_id, "its node")
    if new.spec_version <= old.spec_version:
        return SlotProgress(old.name, SlotMark.WAITING, f"still on {source}")
    old_still_runs = any(task.id == old.id and task.desired_state is TaskState.RUNNING for task in slot_tasks)
    text = new.status.state.word.lower()
    if new.node_id in names:
        text += f" on {names[new.node_id]}"
    if new.status.state is TaskState.RUNNING and not old_still_runs and not new.status.error:
        return SlotProgress(old.name, SlotMark.RUNNING, text)
    errors = [task.status.error for task in slot_tasks if task.spec_version > old.spec_version and task.status.error]
    why = errors[-1] if errors else why_not_running(new, make_lookup(tables.services, tables.tasks, tables.nodes, now))
    if why:
        text += f": {why}"
    if old_still_runs:
        text += f"; the old task still runs on {source}"
    return SlotProgress(old.name, SlotMark.FAILED if errors else SlotMark.MOVING, text, trouble=bool(errors))


def _describe_first_blocker(slots: Sequence[SlotProgress]) -> str:
    """Describe one unfinished move, preferring one that has an error."""
    unfinished = sorted(
        (slot for slot in slots if slot.mark is not SlotMark.RUNNING), key=lambda slot: not slot.trouble
    )
    return f"{unfinished[0].name} {unfinished[0].text}" if unfinished else "tasks are still stopping"


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("service", "rebalance"),
        summary="Spread a service evenly, replacing as few tasks as possible",
        detail="Services are not rebalanced automatically when a node joins or recovers. Tasks are replaced using "
        "the service's update order, parallelism and delay. The first failure stops the rebalance.",
        parameters=(
            flag("--dry-run", "Show the plan without applying it"),
            MAX_MOVES,
            DETACH,
            TIMEOUT,
            positional("service", completes=Completes.SERVICE),
        ),
        run=run_rebalance,
        risk=Risk.CHANGE,
        examples=("service rebalance --dry-run web", "service rebalance web"),
    ),
)
