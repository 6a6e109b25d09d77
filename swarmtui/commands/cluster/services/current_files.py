"""Reads the files behind a service's secrets and configs again, for `restart`.

Compose mounts these files, so a restarted container sees their current content. swarmtui stores copies instead.
"""

import attrs

from swarmtui.client.secrets import reference_binder
from swarmtui.commands.cluster.resources.secrets import recorded_sources, remember_files, stage_source
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Line
from swarmtui.objects.records import Service
from swarmtui.objects.secret_references import with_references
from swarmtui.objects.specs import FileReference, ServiceSpec


async def upload_changed_files(context: Context, service: Service) -> ServiceSpec:
    """Upload changed secret and config files, and return a spec that refers to them. Raises CommandFailed."""
    sources = recorded_sources(context.cluster.directory, service)
    for source in sources.values():
        if await stage_source(context, source):
            context.out.show(Line(f"updated {source.kind} {source.name}"))

    def without_stale_id(kind: str, reference: FileReference) -> FileReference:
        return attrs.evolve(reference, id="") if (kind, reference.name) in sources else reference

    spec = (await reference_binder(context.cluster))(with_references(service.spec, without_stale_id))
    remember_files(context.cluster.directory, spec, sources.values())
    return spec
