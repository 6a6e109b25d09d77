"""Gives a Compose container's secrets and configs the permissions of their source files, which Compose would mount."""

from __future__ import annotations

import os
import stat

import attrs

from swarmtui.objects.compose_containers import follows_compose
from swarmtui.objects.secret_references import CONFIG, with_references
from swarmtui.objects.specs import FileReference
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.secrets import ValueSource


def with_source_modes(file: ClusterFile) -> ClusterFile:
    """Set the mode of each secret and config from its source file, unless the project sets `mode`."""
    modes = {(source.kind, source.name): _mode_of(source) for source in file.sources if not source.external}

    def with_mode(kind: str, reference: FileReference) -> FileReference:
        if reference.mode is not None:
            return reference
        return attrs.evolve(reference, mode=modes.get((kind, reference.name)))

    services = {
        name: with_references(spec, with_mode) if follows_compose(spec.task_template) else spec
        for name, spec in file.services.items()
    }
    return attrs.evolve(file, services=services)


def _mode_of(source: ValueSource) -> int | None:
    """Return the file mode, or None for a private secret, which the node makes readable by the container's user."""
    try:
        mode = os.stat(source.file).st_mode if source.file else stat.S_IROTH
    except (OSError, ValueError):  # reported when its value is read
        return None
    if source.kind == CONFIG or mode & stat.S_IROTH:
        return 0o555 if mode & stat.S_IXUSR else 0o444
    return None
