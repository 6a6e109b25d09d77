"""`service ls | ps`. They are separate from the module `service`, which is slow to import."""

from collections.abc import Iterable

from swarmtui.commands.cluster.query.filters import SERVICE_FILTERS, apply_filters
from swarmtui.commands.cluster.query.listing_options import (
    CONSISTENT,
    FILTER,
    NO_RESOLVE,
    NO_TRUNC,
    QUIET,
    look_up_all,
    report_missing,
    show_tasks,
)
from swarmtui.commands.cluster.query.listings import service_listing
from swarmtui.commands.cluster.query.targets import find_service
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch_for_listing, fetch_host_report
from swarmtui.commands.framework.command import Arguments, Command, Completes, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.health.ports.listening import listeners_by_task
from swarmtui.health.verdict import find_swarm_notes, find_troubles
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.records import Service

SERVICES = positional("services", repeated=True, completes=Completes.SERVICE, metavar="SERVICE")


async def run_ls(context: Context, arguments: Arguments) -> None:
    tables = await fetch_for_listing(context, arguments, "service", "task", "node")
    await show_services(context, arguments, tables, tables.services)


async def show_services(
    context: Context, arguments: Arguments, tables: TableSnapshot, services: Iterable[Service]
) -> None:
    """Print Docker's table of the services that match the filters, followed by their problems."""
    services = apply_filters(services, arguments.repeated(FILTER), SERVICE_FILTERS)
    host = None if arguments.get(QUIET) else await fetch_host_report(context)
    row_format = tables.row_format(context, arguments)
    context.out.show(service_listing(services, tables.tasks, tables.nodes, row_format, listeners_by_task(host)))
    if not arguments.get(QUIET):
        names = {service.name for service in services}
        verdicts = [verdict for verdict in tables.verdicts() if verdict.service.name in names]
        is_swarm = context.place.docker is not None
        migration_names = names_to_complete(tables.services)
        troubles = find_troubles(verdicts, host, context.wall(), migration_names=migration_names, is_swarm=is_swarm)
        for trouble in troubles:
            context.out.show(Note(str(trouble)))
        if is_swarm:
            for note in find_swarm_notes(verdicts, context.wall()):
                context.out.show(Note(note.text))


async def run_ps(context: Context, arguments: Arguments) -> None:
    tables = await fetch_for_listing(context, arguments, "service", "task", "node")
    services, missing = look_up_all(arguments.repeated(SERVICES), lambda word: find_service(word, tables.services))
    ids = {service.id for service in services}
    if services:
        await show_tasks(context, arguments, tables, [task for task in tables.tasks if task.service_id in ids])
    report_missing(context.out, missing)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("service", "ls"),
        summary="List services",
        parameters=(FILTER, QUIET, CONSISTENT),
        run=run_ls,
        on_docker=run_ls,
        brief=True,
    ),
    Command(
        name=("service", "ps"),
        summary="List the tasks of one or more services",
        parameters=(FILTER, QUIET, NO_TRUNC, NO_RESOLVE, CONSISTENT, SERVICES),
        run=run_ps,
        on_docker=run_ps,
        brief=True,
    ),
)
