"""Reads the files behind a service's secrets and configs again, for `restart`.

Compose mounts these files, so a restarted container sees their current content. swarmtui stores copies instead.
"""

from __future__ import annotations

from pathlib import Path

import attrs

from swarmtui.client.secrets import reference_binder
from swarmtui.commands.deploy.apply_secrets import remember_files, stage_source
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Line
from swarmtui.datadir.markers.value_files import read_value_files
from swarmtui.objects.records import Service
from swarmtui.objects.secret_references import service_references, with_references
from swarmtui.objects.specs import FileReference, ServiceSpec
from swarmtui.project.compose.secrets import ValueSource


async def upload_changed_files(context: Context, service: Service) -> ServiceSpec:
    """Upload changed secret and config files, and return a spec that refers to them. Raises CommandFailed."""
    sources = _recorded_sources(context.cluster.directory, service)
    for source in sources.values():
        if await stage_source(context, source):
            context.out.show(Line(f"updated {source.kind} {source.name}"))

    def without_stale_id(kind: str, reference: FileReference) -> FileReference:
        return attrs.evolve(reference, id="") if (kind, reference.name) in sources else reference

    spec = (await reference_binder(context.cluster))(with_references(service.spec, without_stale_id))
    remember_files(context.cluster.directory, spec, sources.values())
    return spec


def _recorded_sources(directory: Path, service: Service) -> dict[tuple[str, str], ValueSource]:
    """Return the files of the service's values. A value that was set by hand has the file of the one that `up` gave."""
    files = read_value_files(directory, service.name)
    applied = {(kind, one.name): one.id for kind, one in service_references(service.file_spec)}
    return {
        (kind, one.name): ValueSource(
            kind, one.key or one.name, one.name, file=str(directory.parent / file.path), labels=file.labels
        )
        for kind, one in service_references(service.spec)
        if (file := files.get(one.id) or files.get(applied.get((kind, one.name), "")))
    }
