"""Gathers the facts that the plan depends on, from one snapshot of the store. Nothing is changed."""

from collections.abc import Sequence

import attrs
from msgspec.structs import replace

from swarmtui.client.errors import Refused
from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.resources.secrets import (
    collect_rejection,
    non_external_sources,
    plan_value,
)
from swarmtui.commands.cluster.services.port_ranges import plan_ports
from swarmtui.commands.framework.context import Context
from swarmtui.commands.local.apply.changed_mounts import find_changed_mounts, mounts_to_apply
from swarmtui.commands.local.apply.inputs import ApplyFacts, ApplyRequest, NewValue, Verb
from swarmtui.commands.local.apply.orphan_writers import find_orphan_writers
from swarmtui.commands.local.apply.private_ports import (
    find_services_to_keep,
    is_replaced_only_for_port,
    with_stored_ports,
)
from swarmtui.commands.local.apply.reassigned_ports import find_orphan_ports
from swarmtui.commands.local.apply.retries import find_retries
from swarmtui.commands.local.images.newer_images import newer_images
from swarmtui.commands.local.ports.taken.by_cluster import find_taken_by_clusters
from swarmtui.commands.local.ports.taken.by_program import find_taken_by_programs
from swarmtui.commands.local.ports.taken.port import dependencies_among
from swarmtui.datadir.markers.left_out import removed_services
from swarmtui.objects.dependencies import dependency_graph, with_all_dependencies
from swarmtui.objects.image_pins import built_image
from swarmtui.objects.records import Service
from swarmtui.objects.secret_references import KINDS, service_references
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.client.secrets import bind_references
lazy from swarmtui.commands.local.apply.edited_programs import find_edited_programs


async def read_snapshot(context: Context, file: ClusterFile) -> TableSnapshot:
    values = KINDS if file.sources else ()  # configs can be large
    return await fetch(context, "service", "task", "node", "cluster", *values, consistent=True)


async def read_facts(context: Context, request: ApplyRequest, tables: TableSnapshot) -> ApplyFacts:
    facts = await read_file_facts(context, request.file, tables)
    facts = await _with_kept_containers(context, request, facts)
    file = attrs.evolve(request.file, services=facts.wanted_specs)
    orphan_data, old_tasks = await find_orphan_writers(context, file, request.stack, tables)
    facts = replace(facts, orphan_data=orphan_data, old_tasks=old_tasks)
    if not request.stack:
        facts = replace(facts, orphan_ports=await find_orphan_ports(context.machine, file, tables.services))
    selected = [service for service in tables.services if service.name in file.services]
    if request.verb is not Verb.DEPLOY and not request.is_restore:
        facts = replace(facts, newer_images=await _find_newer_images(context, selected))
    if request.verb is Verb.UP and not request.is_restore:
        mounts = find_changed_mounts(context, selected, tables)
        facts = replace(facts, changed_mounts=mounts_to_apply(mounts, with_likely_edits=request.judges_edits))
        facts = replace(facts, retries=await find_retries(context, file.services, tables))
    if request.edits:
        facts = replace(facts, edited_programs=await find_edited_programs(context, request, tables))
    if request.verb is not Verb.DEPLOY:
        facts = await _with_held_ports(context, request, facts)
    if request.was_running:
        return facts
    return replace(facts, orphans_at_start=removed_services(context.cluster.directory, tables.services))


async def _with_kept_containers(context: Context, request: ApplyRequest, facts: ApplyFacts) -> ApplyFacts:
    wanted_specs = dict(facts.wanted_specs)
    replaced = []
    for service in await find_services_to_keep(context, wanted_specs, facts.tables.services, request.recreate.names):
        wanted_specs[service.name] = with_stored_ports(wanted_specs[service.name], service.spec)
        if is_replaced_only_for_port(wanted_specs[service.name], service):
            replaced.append(service.name)
    return replace(facts, wanted_specs=wanted_specs, replaced_for_ports=replaced)


async def _with_held_ports(context: Context, request: ApplyRequest, facts: ApplyFacts) -> ApplyFacts:
    """Add the ports of the processes' dependencies that another program or cluster holds."""
    processes = [spec for spec in facts.wanted_specs.values() if not spec.task_template.is_container]
    dependencies = dependencies_among(facts.wanted_specs, processes)
    if dependencies and request.was_running:  # otherwise `up` has looked for other clusters before it started this one
        facts = replace(
            facts,
            taken_by_clusters=await find_taken_by_clusters(context.machine, dependencies, context.cluster.directory),
            running_processes=_running_processes(facts.tables),
        )
    needed_names = _names_with_ports_to_probe(facts)
    dependencies = [spec for spec in dependencies if spec.name in needed_names]
    return replace(facts, taken_by_programs=await find_taken_by_programs(context, dependencies, facts.tables.services))


def _names_with_ports_to_probe(facts: ApplyFacts) -> set[str]:
    """Name the services whose port can change the plan, although the nodes check it too. A probe can take a while.

    These are the dependencies of the running processes.
    """
    return with_all_dependencies(facts.running_processes, dependency_graph(facts.wanted_specs.values()))


def _running_processes(tables: TableSnapshot) -> set[str]:
    held_ids = {service.id for service in tables.services if service.held}  # their tasks are of the previous run
    started = (task for task in tables.tasks if has_process(task) and task.service_id not in held_ids)
    return {task.service_name for task in started if not task.spec.is_container}


async def read_file_facts(context: Context, file: ClusterFile, tables: TableSnapshot) -> ApplyFacts:
    """Return only the facts about what the file asks for: its services, ports, secrets and configs."""
    wanted_specs, port_notes = await plan_ports(context, file.services, tables.services)
    facts = ApplyFacts(tables=tables, wanted_specs=wanted_specs, port_notes=port_notes)
    return _with_values(context, file, facts) if file.sources else facts


def _with_values(context: Context, file: ClusterFile, facts: ApplyFacts) -> ApplyFacts:
    """Add the secrets and configs that must be stored, and bind the services to their newest values."""
    sources = non_external_sources(file.services.values(), file.sources)
    unavailable = {(source.kind, source.name) for source in sources}
    errors: list[str] = []
    new_values = []
    for source in sources:
        with collect_rejection(errors):
            operation = plan_value(context.cluster, source, facts.tables)
            if operation:
                new_values.append(NewValue(source, operation))
            unavailable.remove((source.kind, source.name))

    values = [*facts.tables.values, *(value.operation.record for value in new_values)]
    wanted_specs = dict(facts.wanted_specs)
    lacking_values = {}
    for name, spec in facts.wanted_specs.items():
        try:
            wanted_specs[name] = bind_references(values, spec)
        except Refused as error:
            lacking_values[name] = str(error)
        for kind, reference in service_references(spec):
            if (kind, reference.name) in unavailable:
                lacking_values[name] = f"not applied: {kind} {reference.name} is unavailable"
    return replace(
        facts, wanted_specs=wanted_specs, new_values=new_values, value_errors=errors, lacking_values=lacking_values
    )


async def _find_newer_images(context: Context, services: Sequence[Service]) -> dict[str, str]:
    """Return the newer image of each service that has one. Built images are skipped: a new one changes the spec."""
    pulled = [service for service in services if service.image_id != built_image(service.spec)]
    by_id = await newer_images(context, pulled)
    return {service.name: by_id[service.id] for service in services if service.id in by_id}
