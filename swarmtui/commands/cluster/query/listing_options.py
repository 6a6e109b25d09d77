"""Options and helpers shared by the `ls`, `ps` and `inspect` commands."""

from collections.abc import Callable, Iterable, Sequence

from swarmtui.commands.cluster.query.container_state import ContainerState, container_state
from swarmtui.commands.cluster.query.filters import apply_filters, parse_filter, task_filters
from swarmtui.commands.cluster.query.listings import task_display_name, task_listing
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch_host_report
from swarmtui.commands.framework.command import Arguments, flag, option
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.index import FORMAT
from swarmtui.commands.framework.output import Failure, Output
from swarmtui.health.ports.listening import listeners_by_task
from swarmtui.health.ports.troubles import unanswering_task_ids
from swarmtui.objects.addresses import slot_port
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.dependencies import RecordLookup, make_lookup, why_not_running
from swarmtui.objects.records import Task
from swarmtui.objects.slots.account import SlotAccount, account_for_slots
from swarmtui.objects.slots.crash_loops import find_crash_loop
from swarmtui.objects.slots.lifecycle import is_runnable

FILTER = option("-f --filter", "Filter the output by KEY=VALUE", metavar="FILTER", repeated=True, reader=parse_filter)
STATUS = option("--status", f"Filter by state: {', '.join(ContainerState)}", metavar="STATE", repeated=True)
QUIET = flag("-q --quiet", "Only show IDs")
NO_TRUNC = flag("--no-trunc", "Do not truncate output")
NO_RESOLVE = flag("--no-resolve", "Show node IDs instead of names")
INSPECT_FORMAT = option("-f --format", FORMAT.help, metavar=FORMAT.metavar)  # as in Docker, only `inspect` has -f
CONSISTENT = flag("--consistent", "Fail instead of showing possibly stale state")


def given_filters(arguments: Arguments) -> list[tuple[str, str]]:
    """Return the (key, value) pairs of --filter and --status."""
    states: tuple[str, ...] = arguments.if_declared(STATUS.name) or ()
    return [*arguments.repeated(FILTER), *(("status", state) for state in states)]


def filter_tasks(arguments: Arguments, tables: TableSnapshot, tasks: Sequence[Task]) -> list[Task]:
    node_names = {} if arguments.get(NO_RESOLVE) else tables.node_names
    names = {task.id: task_display_name(task, node_names) for task in tasks}
    down = down_nodes(tables.nodes)
    by_field = task_filters(names, tables.node_names)
    matches = {**by_field, "status": lambda task, value: container_state(task, down) == value}
    return apply_filters(tasks, given_filters(arguments), matches)


async def show_tasks(context: Context, arguments: Arguments, tables: TableSnapshot, tasks: Iterable[Task]) -> None:
    """Print Docker's table of these tasks, honouring --filter, --no-trunc and --no-resolve."""
    resolve = not arguments.get(NO_RESOLVE)
    shown_tasks = filter_tasks(arguments, tables, list(tasks))
    now = context.wall()
    by_service = tables.tasks_by_service()
    crash_loops: dict[str, str] = {}
    for service in tables.services:
        crash_loops |= _describe_crash_loops(account_for_slots(service, by_service[service.id], tables.nodes), now)
    lookup = make_lookup(tables.services, tables.tasks, tables.nodes, now)
    reasons = {task.id: _describe_wait(task, lookup) or crash_loops.get(task.id, "") for task in shown_tasks}
    row_format = tables.row_format(context, arguments)
    has_ports = any(task.ports or slot_port(task.spec, task.slot) for task in shown_tasks)
    host = await fetch_host_report(context) if has_ports else None
    listing = task_listing(
        shown_tasks,
        tables.nodes,
        row_format,
        resolve=resolve,
        reasons=reasons,
        listeners=listeners_by_task(host),
        unanswering_ids=unanswering_task_ids(host, shown_tasks) if host else (),
    )
    context.out.show(listing)


def _describe_crash_loops(slots: Iterable[SlotAccount], now: float) -> dict[str, str]:
    """Describe each slot's crash loop, by the ID of the task that is the slot's current attempt.

    A task with an older spec may still run in the same slot, and must not be shown as crashing.
    """
    texts = {}
    for slot in slots:
        loop = find_crash_loop([slot], now)
        current = [task for task in slot.attempts if is_runnable(task)]
        if loop is not None and current:
            texts[current[-1].id] = loop.text(now)
    return texts


def look_up_all[T](words: Iterable[str], find: Callable[[str], T]) -> tuple[list[T], list[str]]:
    """Call `find` for each argument. Return the objects found and the error messages."""
    objects: list[T] = []
    missing: list[str] = []
    for word in words:
        try:
            objects.append(find(word))
        except CommandFailed as error:
            missing.append(str(error))
    return objects, missing


def report_missing(out: Output, missing: Sequence[str]) -> None:
    """Print the errors from `look_up_all`, and raise SomeFailed if there are any."""
    for text in missing:
        out.show(Failure(text))
    if missing:
        raise SomeFailed(1)


def _describe_wait(task: Task, lookup: RecordLookup) -> str:
    """Return what the task waits for, unless that only repeats its state, as the messages of Docker's tasks do."""
    reason = why_not_running(task, lookup)
    return "" if reason == task.status.state.word.lower() else reason
