"""Reads what the files and profiles of a `down --volumes` or an `rm` say about the volumes and services."""

import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import attrs
from msgspec.structs import replace

from swarmtui.agent.task.volumes import used_volumes
from swarmtui.commands.down.plan import Rules
from swarmtui.commands.down.volumes import volume_directories
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.loading.cluster_files import read_project_texts
from swarmtui.commands.loading.project import read_cluster_project
from swarmtui.commands.selection.identity import files_in_compose
from swarmtui.commands.selection.project import Selection, explicit_selector
from swarmtui.commands.selection.resolved import resolve_project
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import MountType
from swarmtui.parsing.text_files import decode_text
from swarmtui.parsing.user_files import read_user_file
from swarmtui.project.file_text import FileText, is_yaml
from swarmtui.project.procfile import is_procfile
from swarmtui.project.stated_name import may_hide_name

UNKNOWN_FILES = Rules(protected=None)
_REQUIRED_VARIABLE = re.compile(r"\$\{(\w+):?\?")
ANY_VALUE = "65431"  # stands in for an unset variable; it is valid as a text, a name, an image's tag and a port


def read_rules(context: Context, selection: Selection, cluster: Manifest) -> tuple[Rules, str]:
    """Return the rules, and an error in the files that is a reason to refuse the command, or ""."""
    if not (context.place.selector or context.place.project.name):  # else COMPOSE_FILE may be another project's
        selection = files_in_compose(context, selection, cluster)
    is_full_reset = _is_full_reset(selection, cluster)
    if not selection.files:
        rules = Rules(is_full_reset=True) if is_full_reset else UNKNOWN_FILES
        return rules, ""
    try:
        rules = attrs.evolve(read_file_rules(context, selection, cluster), is_full_reset=is_full_reset)
    except CommandFailed as error:
        unknown_rules = Rules(is_full_reset=is_full_reset, protected=None)
        # Invalid files refuse the command, unless this is a full reset, the user has selected the cluster with
        # --cluster or -p, or required variables that are unset in this shell may explain the error.
        may_go_on = is_full_reset or explicit_selector(context) or context.place.project.name
        if not may_go_on and not _lacks_only_variables(context, selection):
            return unknown_rules, str(error)
        context.out.show(Note(str(error)))
        return unknown_rules, ""  # the cluster must stay deletable, so keep whatever the files might protect
    if not selection.has_other_defaults:
        return rules, ""
    try:
        default_rules = read_file_rules(context, replace(selection, files=selection.defaults), cluster)
    except CommandFailed:  # these files are not the command's, so their errors are not either
        return rules, ""
    return attrs.evolve(rules, protected=(rules.protected or frozenset()) | (default_rules.protected or set())), ""


def read_file_rules(context: Context, selection: Selection, cluster: Manifest) -> Rules:
    """Return what these files use and protect, even without their required variables. Raises CommandFailed."""
    try:
        file = read_cluster_project(context, selection, cluster, with_manual_jobs=True)
    except CommandFailed as error:
        if _may_name_another_project(context, selection):
            raise
        try:
            with_variables = _with_required_variables(context, selection)
            file = read_cluster_project(with_variables, selection, cluster, with_manual_jobs=True)
        except CommandFailed:
            raise error from None
    return attrs.evolve(rules_of_services(file.services, selection.directory), protected=file.protected_volumes)


def _with_required_variables(context: Context, selection: Selection) -> Context:
    """Give a value to each unset `${VAR:?}`. A volume whose name depends on it then counts as unused, and is kept."""
    unset = _unset_variables(context, selection)
    environment = {**context.place.environment, **dict.fromkeys(unset, ANY_VALUE)}
    return attrs.evolve(context, place=attrs.evolve(context.place, environment=environment))


def _unset_variables(context: Context, selection: Selection) -> list[str]:
    texts = read_project_texts(resolve_project(context, selection))
    required = [*_REQUIRED_VARIABLE.findall(file.text) for file in texts.files]
    return [name for name in required if not texts.surroundings.environment.get(name)]


def _lacks_only_variables(context: Context, selection: Selection) -> bool:
    """Whether unset required variables may explain an error in the files, and the files name no other project."""
    return not _may_name_another_project(context, selection) and bool(_unset_variables(context, selection))


def _may_name_another_project(context: Context, selection: Selection) -> bool:
    """Whether the files may state a project name that cannot be read, so that they may be another project's."""
    try:
        texts = read_project_texts(resolve_project(context, selection))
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


def _is_full_reset(selection: Selection, cluster: Manifest) -> bool:
    """Whether `down --volumes` also deletes the volumes that the files do not use, as it does outside Compose projects.

    A Procfile beside a Compose file counts as a Compose project, because either may have created the volumes.
    """
    if not selection.files:
        return not cluster.compose_project and not is_yaml(cluster.cluster_file)
    if not any(is_yaml(path.name) for path in (*selection.files, *selection.defaults)):
        return True
    first = selection.files[0]
    if is_yaml(first.name):
        return False
    text = ""
    with suppress(OSError):
        text = decode_text(read_user_file(first))
    return not is_procfile(FileText(first.name, text))
