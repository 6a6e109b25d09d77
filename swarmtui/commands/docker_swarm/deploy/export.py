"""`stack config`: prints a project as one file for `docker stack deploy`."""

from swarmtui.commands.docker_swarm.deploy.translation import translate_project
from swarmtui.commands.docker_swarm.deploy.unnamed_settings import refuse_unnamed_overrides
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.risk import ACCEPT_RISK, Hazard
from swarmtui.commands.framework.output import Document, Note
from swarmtui.commands.workspace.selection.stack_files import select_files
from swarmtui.project.export.stack_file import SwarmFile, as_yaml
from swarmtui.project.export.wider_access import UNSUPPORTED


def show_docker_stack_file(context: Context, arguments: Arguments) -> None:
    resolved = select_files(context.place, context.machine, arguments)
    refuse_unnamed_overrides(context.place, arguments, resolved)
    converted = translate_project(context.place, arguments, resolved).file
    hazards = restriction_hazards(converted)
    if hazards and not arguments.get(ACCEPT_RISK):
        raise CommandFailed("\n".join(hazard.refusal for hazard in hazards))
    context.out.show(Document(converted.tables, text=as_yaml(converted.tables).rstrip("\n")))
    for note in (*converted.notes, *(hazard.problem for hazard in hazards)):
        context.out.show(Note(note))


def restriction_hazards(file: SwarmFile) -> list[Hazard]:
    advice = "remove it, or leave the service out with a profile"
    return [Hazard(f"{service}: {key} {UNSUPPORTED}", advice) for service, key in file.ignored_restrictions]
