"""`rm`: removes the project's stopped services, which the next `up` creates again."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from swarmtui.commands.cluster.query.targets import find_service
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.services.removal import remove_in_order
from swarmtui.commands.framework.command import Arguments, Command, Risk, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.compose import SERVICES
from swarmtui.commands.framework.output import Note
from swarmtui.commands.workspace.selection.identity import read_identity
from swarmtui.commands.workspace.selection.project import select_files_of
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.records import Service
lazy from swarmtui.commands.local.down.rules import read_rules
lazy from swarmtui.commands.local.down.second_file import refuse_services_of_other_files, without_other_files


async def run_rm(context: Context, arguments: Arguments) -> None:
    tables = await fetch(context, "service", "task", "node", consistent=True)
    named = [find_service(word, tables.services) for word in arguments.repeated(SERVICES)]
    services = named or list(filter(is_from_project, tables.services))
    if not arguments.get_flag("stop"):
        exited = {verdict.service.name for verdict in tables.verdicts() if verdict.has_exited}
        services = [service for service in services if service.stopped or service.name in exited]
    if chosen := choose_services(context, arguments, context.cluster.directory, context.cluster.manifest, services):
        await remove_in_order(context, chosen, tables.services)


def choose_services(
    context: Context, arguments: Arguments, directory: Path, cluster: Manifest, services: Sequence[Service]
) -> Sequence[Service]:
    """Return which of these services to remove, once that is confirmed. Raises CommandFailed.

    Several sets of project files can share one directory, and so one cluster. Unless services are named, the
    command removes only those of its own files and profiles.
    """
    if not services:
        context.out.show(Note("no stopped services"))
    elif not arguments.repeated(SERVICES):
        services = _without_unused_services(context, directory, cluster, services)
    elif read_identity(context.place, context.machine, directory, cluster).names_second_file:
        names = [service.name for service in services]
        refuse_services_of_other_files(
            context, select_files_of(context.place, context.machine, directory), cluster, names
        )
    if services:
        _confirm_removal(context, arguments, (service.name for service in services))
    return services


def _without_unused_services(
    context: Context, directory: Path, cluster: Manifest, services: Sequence[Service]
) -> list[Service]:
    """Leave out, with a note, the project's services that the command's files and profiles do not define.

    Raises CommandFailed if the project cannot be read.
    """
    if not any(map(is_from_project, services)):
        return list(services)
    selection = select_files_of(context.place, context.machine, directory)
    rules, problem = read_rules(context, selection, cluster)
    reason = "which these files and profiles do not use"
    if read_identity(context.place, context.machine, directory, cluster, selection).names_second_file:
        reason = "which other files have"
        rules = without_other_files(context, selection, cluster, rules, ())
    if rules.protected is None:  # the project's files could not be read
        advice = "nothing was removed; name the services to remove"
        raise CommandFailed(f"{problem or 'the project cannot be read'}\n{advice}")
    unused_names = []
    if selection.files:
        project_services = filter(is_from_project, services)
        unused_names = [service.name for service in project_services if service.name not in rules.services]
    if unused_names:
        context.out.show(Note(f"keeping {', '.join(unused_names)}, {reason}"))
    return [service for service in services if service.name not in unused_names]


def _confirm_removal(context: Context, arguments: Arguments, services: Iterable[str]) -> None:
    names = ", ".join(services)
    if arguments.get_flag("force"):
        return
    if not (context.confirm and context.confirm(f"Remove {names}?")):
        raise CommandFailed(f"nothing was removed; use --force to remove {names} without confirmation")


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("rm",),
        summary="Remove the project's stopped services",
        detail=(
            "Without names, it removes only the services of this command's files and profiles. "
            "The next up creates them again, with new anonymous volumes. Named volumes are kept."
        ),
        parameters=(
            flag("-f --force", "Do not ask for confirmation"),
            flag("-s --stop", "Also stop and remove running services"),
            flag("-v --volumes", "Ignored; a removed service's anonymous volumes are never reused"),
            SERVICES,
        ),
        run=run_rm,
        risk=Risk.DESTROYS,
        in_console=False,
        examples=("rm -f", "rm -sf db"),
    ),
)
