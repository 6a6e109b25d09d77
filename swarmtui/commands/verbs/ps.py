"""`ps`: lists the tasks of the cluster, a service, a node or a slot."""

from collections.abc import Sequence

from swarmtui.commands.cluster.query.container_state import without_replaced_tasks
from swarmtui.commands.cluster.query.filters import has_filter
from swarmtui.commands.cluster.query.listing_options import (
    CONSISTENT,
    FILTER,
    NO_RESOLVE,
    NO_TRUNC,
    QUIET,
    STATUS,
    filter_tasks,
    given_filters,
    show_tasks,
)
from swarmtui.commands.cluster.query.targets import resolve, tasks_of
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch_for_listing
from swarmtui.commands.cluster.waiting.stop_start import report_stopped
from swarmtui.commands.framework.command import Arguments, Command, Completes, flag, positional
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.output import Line, Note
from swarmtui.health.verdict import ServiceVerdict, find_troubles, judge_services
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState


async def run_ps(context: Context, arguments: Arguments) -> None:
    async def fetch_tables() -> TableSnapshot:
        return await fetch_for_listing(context, arguments, "service", "task", "node")

    filters = given_filters(arguments)
    if words := arguments.get_texts("target"):
        tables, status = await gather(fetch_tables, context.state.status)
        view = TargetView(status, tables.nodes, tables.services, tables.tasks)
        tasks_by_id = {}
        for word in words:
            tasks_by_id.update({task.id: task for task in tasks_of(view, resolve(word, view))})
        tasks = list(tasks_by_id.values())
    else:
        tables = await fetch_tables()
        tasks = list(tables.tasks)
    hidden_tasks: list[Task] = []
    shows_history = arguments.get_flag("all") or has_filter(filters, "desired-state")
    if not shows_history and has_filter(filters, "status"):
        current_ids = {task.id for task in without_replaced_tasks(tables.tasks)}
        tasks = [task for task in tasks if task.id in current_ids]
    elif not shows_history:
        hidden_tasks = [task for task in tasks if _is_history(task)]
        tasks = [task for task in tasks if not _is_history(task)]
    if arguments.get_flag("services"):
        for name in sorted({task.service_name for task in filter_tasks(arguments, tables, tasks)}):
            context.out.show(Line(name))
        return
    await show_tasks(context, arguments, tables, tasks)
    if not arguments.get(QUIET):
        _explain_hidden_tasks(context, tables, hidden_tasks, tasks)
        if not words:
            report_stopped(context.out, tables.services)


def _is_history(task: Task) -> bool:
    return task.desired_state > TaskState.RUNNING and task.status.state.is_terminal


def _explain_hidden_tasks(
    context: Context, tables: TableSnapshot, hidden_tasks: Sequence[Task], shown_tasks: Sequence[Task]
) -> None:
    """Print the problem, if any, of each service that has no task shown, or a hidden one that has failed for good."""
    hidden_task_ids = {task.id for task in hidden_tasks}
    hidden_service_ids = {task.service_id for task in hidden_tasks}
    shown_service_ids = {task.service_id for task in shown_tasks}

    def needs_note(verdict: ServiceVerdict) -> bool:
        if verdict.service.id not in shown_service_ids:
            return True
        return any(slot.failure and slot.final and slot.final.id in hidden_task_ids for slot in verdict.slots)

    services = [service for service in tables.services if service.id in hidden_service_ids]
    verdicts = list(filter(needs_note, judge_services(services, tables.tasks, tables.nodes)))
    is_swarm = context.place.docker is not None
    migration_names = names_to_complete(tables.services)
    for trouble in find_troubles(verdicts, None, context.wall(), migration_names=migration_names, is_swarm=is_swarm):
        context.out.show(Note(str(trouble)))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("ps",),
        summary="List all tasks, or those of a service, node or slot",
        parameters=(
            flag("-a --all", "Include tasks that exited and were replaced"),
            FILTER,
            STATUS,
            QUIET,
            NO_TRUNC,
            NO_RESOLVE,
            CONSISTENT,
            flag("--services", "Only show the names of the tasks' services"),
            positional("target", required=False, repeated=True, metavar="TARGET", completes=Completes.TARGET),
        ),
        run=run_ps,
        on_docker=run_ps,
        brief=True,
    ),
)
