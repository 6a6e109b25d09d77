"""Reads what the files and profiles of a `down --volumes` or an `rm` say about the volumes and services."""

from __future__ import annotations

from pathlib import Path

import attrs
from msgspec.structs import replace

from swarmtui.agent.task.volumes import used_volumes
from swarmtui.commands.deploy.project import read_cluster_project
from swarmtui.commands.down.plan import Rules
from swarmtui.commands.down.volumes import volume_directories
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.selection.identity import files_in_compose
from swarmtui.commands.selection.project import Selection, explicit_selector
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.states import MountType
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.file_text import is_yaml
from swarmtui.project.loader import is_cluster_file

UNKNOWN_FILES = Rules(protected=None)


def read_rules(context: Context, selection: Selection, cluster: Manifest) -> tuple[Rules, str]:
    """Return the rules, and the error for which the command should rather be refused, or ""."""
    if not (context.place.selector or context.place.project.name):  # else COMPOSE_FILE may be another project's
        selection = files_in_compose(context, selection, cluster)
    is_full_reset = _is_full_reset(selection, cluster)
    if not selection.files:
        return Rules(is_full_reset=True) if is_full_reset else UNKNOWN_FILES, ""

    def read(paths: tuple[Path, ...]) -> ClusterFile:
        return read_cluster_project(context, replace(selection, files=paths), cluster)

    try:
        file = read(selection.files)
    except CommandFailed as error:
        # The cluster must stay deletable, so -p and --cluster go on and keep whatever the files might protect.
        goes_on = is_full_reset or explicit_selector(context) or context.place.project.name
        return Rules(is_full_reset=is_full_reset, protected=None), "" if goes_on else str(error)
    rules = _rules_of(file, selection.directory, is_full_reset=is_full_reset)
    if selection.defaults in ((), selection.files):
        return rules, ""
    try:
        usual = _rules_of(read(selection.defaults), selection.directory, is_full_reset=is_full_reset)
    except CommandFailed:  # these files are not the command's, so their errors are not either
        return rules, ""
    rules = attrs.evolve(rules, protected=file.protected_volumes | (usual.protected or set()))
    if selection.is_named or explicit_selector(context) or not is_yaml(selection.files[0].name):
        return rules, ""
    # The command names no files. The cluster means those that it keeps, but Compose would read the default ones.
    return attrs.evolve(
        rules,
        services=rules.services & usual.services,
        containers=(*rules.containers, *usual.containers),
        container_volumes=rules.container_volumes & usual.container_volumes,
        process_volumes=rules.process_volumes & usual.process_volumes,
    ), ""


def _rules_of(file: ClusterFile, directory: Path, *, is_full_reset: bool) -> Rules:
    templates = [service.task_template for service in file.services.values()]
    mounts = [mount for one in templates if one.is_container for mount in one.container_spec.mounts]
    volumes = [mount for mount in mounts if mount.type is MountType.VOLUME and mount.source]
    existing = [path.name for path in volume_directories(directory)]
    processes = (one.container_spec for one in templates if not one.is_container)
    return Rules(
        is_full_reset=is_full_reset,
        protected=file.protected_volumes,
        services=frozenset(file.services),
        containers=({name: one.task_template.container_spec for name, one in file.services.items()},),
        container_volumes=frozenset(mount.source for mount in volumes if not mount.external),
        process_volumes=frozenset(name for process in processes for name in used_volumes(process, existing)),
        mounted_by_name=frozenset(mount.source for mount in volumes if mount.external),
    )


def _is_full_reset(selection: Selection, cluster: Manifest) -> bool:
    """Whether this is not a Compose project. One with a Procfile beside its Compose file may have started either."""
    if not selection.files:
        return not cluster.compose_project and not is_yaml(cluster.cluster_file)
    first = selection.files[0].name
    return is_cluster_file(first) or not any(is_yaml(path.name) for path in (*selection.files, *selection.defaults))
