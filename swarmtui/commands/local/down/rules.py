"""Reads what the files and profiles of a `down --volumes` or an `rm` say about the volumes and services."""

import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import attrs
from msgspec.structs import replace

from swarmtui.agent.task.volumes import used_volumes
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.down.plan import Rules
from swarmtui.commands.local.down.rule_choice import InvalidFiles, ValidFiles, choose_rules, needs_full_reset
from swarmtui.commands.local.down.volumes import volume_directories
from swarmtui.commands.workspace.loading.cluster_files import read_project_texts
from swarmtui.commands.workspace.loading.project import read_cluster_project
from swarmtui.commands.workspace.selection.identity import files_in_compose
from swarmtui.commands.workspace.selection.project import Selection, explicit_selector
from swarmtui.commands.workspace.selection.resolved import resolve_project
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import MountType
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.file_text import FileText, is_yaml
from swarmtui.project.procfile import is_procfile
from swarmtui.project.stated_name import may_hide_name
lazy from swarmtui.commands.framework.machine_api import Machine

_REQUIRED_VARIABLE = re.compile(r"\$\{(\w+):?\?")
ANY_VALUE = "65431"  # stands in for an unset variable; it is valid as a text, a name, an image's tag and a port


def read_rules(context: Context, selection: Selection, cluster: Manifest) -> tuple[Rules, str]:
    """Return the rules, and an error in the files that is a reason to refuse the command, or ""."""
    if not (context.place.selector or context.place.project.name):  # else COMPOSE_FILE may be another project's
        selection = files_in_compose(context.place, context.machine, selection, cluster)
    is_full_reset = needs_full_reset(
        cluster, selection.files, selection.defaults, starts_with_procfile=_starts_with_procfile(selection)
    )
    choice = choose_rules(_read_files(context.place, context.machine, selection, cluster), is_full_reset=is_full_reset)
    if choice.warning:
        context.out.show(Note(choice.warning))
    return choice.rules, choice.refusal


def _read_files(
    place: Place, machine: Machine, selection: Selection, cluster: Manifest
) -> ValidFiles | InvalidFiles | None:
    if not selection.files:
        return None
    try:
        rules = read_file_rules(place, machine, selection, cluster)
    except CommandFailed as error:
        is_cluster_named = bool(explicit_selector(place) or place.project.name)
        return InvalidFiles(str(error), is_cluster_named, _lacks_only_variables(place, machine, selection))
    if selection.has_other_defaults:
        with suppress(CommandFailed):  # these files are not the command's, so their errors are not either
            default_rules = read_file_rules(place, machine, replace(selection, files=selection.defaults), cluster)
            return ValidFiles(rules, default_rules.protected or frozenset())
    return ValidFiles(rules)


def read_file_rules(place: Place, machine: Machine, selection: Selection, cluster: Manifest) -> Rules:
    """Return what these files use and protect, even without their required variables. Raises CommandFailed."""
    try:
        file = read_cluster_project(place, machine, selection, cluster, with_manual_jobs=True)
    except CommandFailed as error:
        if _may_name_another_project(place, machine, selection):
            raise
        try:
            with_variables = _with_required_variables(place, machine, selection)
            file = read_cluster_project(with_variables, machine, selection, cluster, with_manual_jobs=True)
        except CommandFailed:
            raise error from None
    return attrs.evolve(rules_of_services(file.services, selection.directory), protected=file.protected_volumes)


def _with_required_variables(place: Place, machine: Machine, selection: Selection) -> Place:
    """Give a value to each unset `${VAR:?}`. A volume whose name depends on it then counts as unused, and is kept."""
    unset = _unset_variables(place, machine, selection)
    environment = {**place.environment, **dict.fromkeys(unset, ANY_VALUE)}
    return attrs.evolve(place, environment=environment)


def _unset_variables(place: Place, machine: Machine, selection: Selection) -> list[str]:
    texts = read_project_texts(resolve_project(place, machine, selection))
    required = [*_REQUIRED_VARIABLE.findall(file.text) for file in texts.files]
    return [name for name in required if not texts.surroundings.environment.get(name)]


def _lacks_only_variables(place: Place, machine: Machine, selection: Selection) -> bool:
    """Whether unset required variables may explain an error in the files, and the files name no other project."""
    if _may_name_another_project(place, machine, selection):
        return False
    return bool(_unset_variables(place, machine, selection))


def _may_name_another_project(place: Place, machine: Machine, selection: Selection) -> bool:
    """Whether the files may state a project name that cannot be read, so that they may be another project's."""
    try:
        texts = read_project_texts(resolve_project(place, machine, selection))
    except CommandFailed:  # a missing env file may have set the name
        return True
    return may_hide_name(texts.files, texts.surroundings.environment)


def rules_of_services(services: Mapping[str, ServiceSpec], directory: Path) -> Rules:
    """Return the volumes that these services use, as rules. `directory` is the cluster's `.swarmtui/`."""
    templates = [service.task_template for service in services.values()]
    mounts = [*template.container_spec.mounts for template in templates if template.is_container]
    volumes = [mount for mount in mounts if mount.type is MountType.VOLUME and mount.source]
    existing_volumes = [path.name for path in volume_directories(directory)]
    processes = (template.container_spec for template in templates if not template.is_container)
    return Rules(
        services=frozenset(services),
        containers=({name: service.task_template.container_spec for name, service in services.items()},),
        container_volumes=frozenset(mount.source for mount in volumes if not mount.external),
        process_volumes=frozenset(name for process in processes for name in used_volumes(process, existing_volumes)),
        mounted_by_name=frozenset(mount.source for mount in volumes if mount.external),
    )


def _starts_with_procfile(selection: Selection) -> bool:
    if not selection.files or is_yaml(selection.files[0].name):
        return False
    first = selection.files[0]
    text = ""
    with suppress(OSError):
        text = decode_text(read_user_file(first))
    return is_procfile(FileText(first.name, text))
