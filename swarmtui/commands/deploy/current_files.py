"""Reads the files behind a service's secrets and configs again, for `restart`.

Compose mounts these files, so a restarted container sees their current content. swarmtui stores copies instead.
"""

from __future__ import annotations

import attrs

from swarmtui.client.secrets import reference_binder
from swarmtui.commands.deploy.apply_secrets import stage_source
from swarmtui.commands.deploy.project import load_project
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.options.up import UpOptions
from swarmtui.objects.secret_references import service_references, with_references
from swarmtui.objects.specs import FileReference, ServiceSpec
from swarmtui.project.compose.secrets import ValueSource


async def upload_changed_files(context: Context, spec: ServiceSpec) -> ServiceSpec:
    """Upload changed secret and config files, and return a spec that refers to them. Raises CommandFailed."""
    used = {(kind, reference.name) for kind, reference in service_references(spec)}
    sources = {
        (one.kind, one.name): one
        for one in _project_sources(context, spec)
        if one.file and (one.kind, one.name) in used
    }
    for source in sources.values():
        if await stage_source(context, source):
            context.out.show(Line(f"updated {source.kind} {source.name}"))

    def without_stale_id(kind: str, reference: FileReference) -> FileReference:
        return attrs.evolve(reference, id="") if (kind, reference.name) in sources else reference

    return (await reference_binder(context.cluster))(with_references(spec, without_stale_id))


def _project_sources(context: Context, spec: ServiceSpec) -> tuple[ValueSource, ...]:
    """Return the project's secret and config sources. Read errors are ignored, so that `restart` still works."""
    place = attrs.evolve(context.place, selector=str(context.cluster.directory))
    try:
        file = load_project(attrs.evolve(context, place=place), UpOptions()).file
    except CommandFailed as error:
        context.out.show(
            Note(f"{spec.name} keeps its secrets and configs, because the project cannot be read: {error}")
        )
        return ()
    return file.sources if file is not None else ()
