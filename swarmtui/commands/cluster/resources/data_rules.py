"""Records what a project's files say about its data, for the commands and nodes that do not read these files."""

import re
import shlex
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.markers.kept_volumes import DIRECTORY_NAME, keep_volume, record_volume_name, recorded_volume_name
from swarmtui.datadir.markers.shared_volumes import SharedVolumes, record_shared_volumes
from swarmtui.objects.stacks import prefix_of
from swarmtui.objects.templates import VOLUMES_DIRECTORY
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.util import file_status
lazy from swarmtui.agent.task.volumes import used_volumes

# Every valid volume name matches this. Other names are skipped, because a marker file is named after its volume.
_VOLUME_NAME = re.compile(r"[\w-][\w.-]{0,180}")


def shared_volumes_of(file: ClusterFile) -> SharedVolumes:
    return SharedVolumes(file.allow_volumes, file.build_contexts)


def record_data_rules(directory: Path, file: ClusterFile, stack: str = "") -> None:
    """Record which volumes `down --volumes` must never delete, and which may have several writers."""
    with suppress(OSError):  # `up` reports a directory that is not writable
        for name in filter(_VOLUME_NAME.fullmatch, file.protected_volumes):
            keep_volume(directory, name)
            keep_volume(directory, prefix_of(stack) + name)
        for key, name in _process_volume_names(file).items():
            record_volume_name(directory, prefix_of(stack) + key, name)
        record_shared_volumes(directory, shared_volumes_of(file), stack)


def find_changed_volume_names(directory: Path, file: ClusterFile, stack: str = "") -> list[str]:
    """Return an error for each volume of a process whose `name` has changed since its directory was created.

    A process's volume is a directory that is named after the volume's key, so the new name would get the old data.
    """
    errors = []
    for key, name in _process_volume_names(file).items():
        full_key = prefix_of(stack) + key
        path = directory / VOLUMES_DIRECTORY / full_key
        recorded_name = recorded_volume_name(directory, full_key)
        if recorded_name not in ("", name) and file_status.exists(path):
            errors.append(
                f"volume {key} is now named {name}, but a process has one directory for it, "
                f"with the data of {recorded_name}; "
                f'for a directory per name, write the name in the service: {{{{.Volume "{name}"}}}}; '
                f"to use the same data, run: rm {shlex.quote(str(directory / DIRECTORY_NAME / full_key))}"
            )
    return errors


def _process_volume_names(file: ClusterFile) -> dict[str, str]:
    """Return the `name` of each volume that a process uses, by its key."""
    if not file.volume_names:
        return {}
    processes = (spec.task_template for spec in file.services.values() if not spec.task_template.is_container)
    used_keys = {key for process in processes for key in used_volumes(process.container_spec, file.volume_names)}
    return {key: name for key, name in file.volume_names.items() if key in used_keys and _VOLUME_NAME.fullmatch(key)}
