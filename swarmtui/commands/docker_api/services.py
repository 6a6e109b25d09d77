"""Answers `docker service`. The docker command implements `docker stack` with the same requests."""

from collections.abc import Iterable, Sequence
from http import HTTPStatus

import attrs

from swarmtui.client.changes import roll_back
from swarmtui.commands.cluster.query.filters import SERVICE_FILTERS, apply_filters
from swarmtui.commands.cluster.query.inspect_json import with_defaults
from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.cluster.services.port_ranges import with_chosen_ports
from swarmtui.commands.cluster.services.renew import change_and_renew
from swarmtui.commands.docker_api.networks import all_networks
from swarmtui.commands.docker_api.posted_spec import check_spec, read_spec, requested_runtime
from swarmtui.commands.docker_api.posted_volumes import with_chosen_volumes
from swarmtui.commands.docker_api.reads import check_version, find_object, read_tables
from swarmtui.commands.docker_api.service_json import idle_reason, service_json, spec_json, task_counts_json
from swarmtui.commands.docker_api.spec_patch import patch_spec
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note
from swarmtui.docker_swarm.api_messages import ApiError, HttpRequest, Json, Response
from swarmtui.docker_swarm.validation import service_refusals
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.identifiers import random_service_name
from swarmtui.objects.operations import Remove, Transaction
from swarmtui.objects.records import Service
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import Runtime
from swarmtui.objects.updates import apply_force, apply_resume, has_open_update, with_spec


async def list_all(context: Context, request: HttpRequest) -> Response:
    with_status = request.get_flag("status")
    table_names = ("service", "task", "node") if with_status else ("service",)
    tables = await read_tables(context, *table_names)
    tasks = tables.tasks_by_service()
    down_node_ids = down_nodes(tables.nodes)
    listing = []
    for service in apply_filters(tables.services, request.filters(), SERVICE_FILTERS):
        fields = service_json(service, context.cluster.manifest)
        if with_status:
            fields["ServiceStatus"] = task_counts_json(service, tasks[service.id], down_node_ids)
        listing.append(fields)
    return Response(listing)


async def inspect(context: Context, request: HttpRequest) -> Response:
    tables = await read_tables(context, "service", "cluster")
    service = find_object("service", request.name, tables.services)
    if request.get_flag("insertDefaults"):
        service = with_defaults(service, tables.clusters[0])
    return Response(service_json(service, context.cluster.manifest))


async def create(context: Context, request: HttpRequest) -> Response:
    body = request.json()
    services = (await read_tables(context, "service")).services
    networks = await all_networks(context, services)
    spec, ignored = read_spec(body, requested_runtime(body, Runtime.CONTAINER), networks, context.cluster.manifest)
    spec = await _choose_ports(context, attrs.evolve(spec, name=spec.name or random_service_name()))
    check_spec(spec)
    spec, warnings = await with_chosen_volumes(context, spec, None, services)
    id = await context.cluster.services.create(spec.name, spec=spec)
    warnings += _refusal_warnings(body)
    if stack_of(spec.labels):  # `docker stack deploy` drops the warnings about a new service
        for text in warnings:
            context.out.show(Note(f"{spec.name}: {text}"))
    return Response({"ID": id, "Warnings": [*_ignored_field_warnings(ignored), *warnings] or None}, HTTPStatus.CREATED)


async def update(context: Context, request: HttpRequest) -> Response:
    body = request.json()
    tables = await read_tables(context, "service", "cluster")
    service = find_object("service", request.name, tables.services)
    check_version(request, service)
    if (rollback := request.query.get("rollback", "none")) != "none":
        return await _roll_back(context, service, rollback)
    spec, warnings = await _updated_spec(context, body, service, tables)
    is_forced = spec.task_template.force_update != service.spec.task_template.force_update
    renewal = Renewal.of([service.name]) if is_forced else NO_RENEWAL
    service = await change_and_renew(
        context.cluster, service, lambda current: _with_spec(current, spec), renewal, require_same_spec=True
    )
    if reason := idle_reason(service):
        warnings.append(reason)
    return Response({"Warnings": warnings or None})


async def remove(context: Context, request: HttpRequest) -> Response:
    service = find_object("service", request.name, (await read_tables(context, "service")).services)
    await context.cluster.transact(Transaction((Remove(Service.TABLE, service.id),)))
    return Response()


async def _roll_back(context: Context, service: Service, target: str) -> Response:
    if target != "previous":
        raise ApiError(f"invalid rollback {target!r}: expected previous")
    if service.previous_spec is None:
        raise ApiError(f"service {service.name} does not have a previous spec")
    await roll_back(context.cluster, service, context.cluster.directory, context.place.environment)
    return Response({"Warnings": None})


async def _updated_spec(
    context: Context, body: Json, service: Service, tables: TableSnapshot
) -> tuple[ServiceSpec, list[str]]:
    """Return the service's spec with the client's changes, and warnings. Raises ApiError."""
    stored = service.spec
    manifest = context.cluster.manifest
    runtime = service.spec.task_template.runtime
    networks = await all_networks(context, tables.services)
    posted, ignored = read_spec(body, runtime, networks, manifest, stored.task_template.container_spec.args)
    if posted.name != stored.name:
        raise ApiError("renaming services is not supported", HTTPStatus.NOT_IMPLEMENTED)
    if posted.mode.WORD != stored.mode.WORD:
        raise ApiError("service mode change is not allowed", HTTPStatus.NOT_IMPLEMENTED)
    if requested_runtime(body, runtime) is not runtime:
        raise ApiError("changing between process and container is not supported", HTTPStatus.NOT_IMPLEMENTED)
    # SDKs post back the default restart delay that they read with insertDefaults. Do not count that as a change.
    has_delay = posted.task_template.restart_policy.delay_ns is not None
    shown_spec = with_defaults(service, tables.clusters[0]).spec if has_delay else stored
    # Convert the spec that the client was served in the same way as the posted one, so that only its changes differ.
    served, ignored_before = read_spec(spec_json(shown_spec, manifest), runtime, networks, manifest)
    spec = patch_spec(stored, served, await _choose_ports(context, posted, served.endpoint_spec.ports))
    check_spec(spec, stored)
    spec, warnings = await with_chosen_volumes(context, spec, stored, tables.services)
    warnings += _ignored_field_warnings(path for path in ignored if path not in ignored_before)
    old_warnings = _refusal_warnings(spec_json(stored, manifest))
    return spec, warnings + [text for text in _refusal_warnings(body) if text not in old_warnings]


async def _choose_ports(context: Context, spec: ServiceSpec, old_ports: Sequence[PortConfig] = ()) -> ServiceSpec:
    """Assign a published port to each new port that lacks one."""
    old = tuple(port for port in spec.endpoint_spec.ports if port in old_ports)
    new = tuple(port for port in spec.endpoint_spec.ports if port not in old_ports)
    chosen = await with_chosen_ports(context, {spec.name: attrs.evolve(spec, endpoint_spec=EndpointSpec(new))})
    return attrs.evolve(spec, endpoint_spec=EndpointSpec(old + chosen[spec.name].endpoint_spec.ports))


def _with_spec(service: Service, spec: ServiceSpec) -> Service:
    """Return the service with the new spec. Any change other than scaling resumes a paused update."""
    if spec == service.spec:
        return apply_resume(service)
    if spec.task_template.force_update != service.spec.task_template.force_update:
        return apply_force(service, spec)
    changed = with_spec(service, spec)
    if not has_open_update(service):  # clear the old status, or the docker command takes it for the new one
        return attrs.evolve(changed, update_status=None)
    is_only_scaled = attrs.evolve(service.spec, mode=spec.mode) == spec
    return changed if is_only_scaled else apply_resume(changed)


def _ignored_field_warnings(paths: Iterable[str]) -> list[str]:
    return [f"swarmtui ignores {path}" for path in paths]


def _refusal_warnings(spec: Json) -> list[str]:
    """Return a warning for each reason why Docker would refuse the spec.

    They are not errors, because this cluster can run the service and earlier releases accepted it.
    """
    return [f"a Docker swarm would refuse this service: {reason}" for reason in service_refusals(spec)]
