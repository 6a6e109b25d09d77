"""`rm`: removes the project's stopped services, which the next `up` creates again."""

from __future__ import annotations

from collections.abc import Iterable

from swarmtui.commands.deploy.service_changes import ended_service_tasks
from swarmtui.commands.deploy.stack_removal import remove_in_order
from swarmtui.commands.framework.command import Arguments, Command, Context, Risk, flag
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.options.compose import SERVICES
from swarmtui.commands.query.targets import find_service
from swarmtui.commands.query.views import fetch
from swarmtui.objects.file_labels import is_from_project


async def run_rm(context: Context, arguments: Arguments) -> None:
    tables = await fetch(context, "service", "task", "node", consistent=True)
    named = [find_service(word, tables.services) for word in arguments.repeated(SERVICES)]
    services = named or list(filter(is_from_project, tables.services))
    if not arguments.get_flag("stop"):
        exited = {
            name
            for name, tasks in ended_service_tasks(tables).items()
            if all(one.status.state.is_terminal for one in tasks)
        }
        services = [service for service in services if service.stopped or service.name in exited]
    if not services:
        context.out.show(Note("no stopped services"))
        return
    confirm_removal(context, arguments, (service.name for service in services))
    await remove_in_order(context, services, tables.services)


def confirm_removal(context: Context, arguments: Arguments, services: Iterable[str]) -> None:
    names = ", ".join(services)
    if not arguments.get_flag("force") and not (context.confirm and context.confirm(f"Remove {names}?")):
        raise CommandFailed(f"nothing was removed; use --force to remove {names} without confirmation")


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("rm",),
        summary="Remove the project's stopped services",
        detail="The next up creates them again, with new anonymous volumes. Named volumes are kept.",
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
