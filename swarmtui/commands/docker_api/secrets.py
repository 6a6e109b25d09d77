"""Answers `docker secret` and `docker config`. `kind` is one of these two words."""

import base64
from collections.abc import Mapping
from http import HTTPStatus

import attrs

from swarmtui.commands.cluster.query.filters import Match, apply_filters, label_matches
from swarmtui.commands.cluster.resources.secrets import require_same_value, value_store
from swarmtui.commands.docker_api.fields import VALUE, split_known_fields
from swarmtui.commands.docker_api.reads import check_version, find_object, read_tables, versioned_json
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.api_messages import ApiError, HttpRequest, Response
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Config, Secret
from swarmtui.objects.secret_references import newest_by_name
from swarmtui.objects.stacks import stack_of

FILTERS: Mapping[str, Match[Secret | Config]] = {
    "id": lambda value, id: value.id.startswith(id),
    "name": lambda value, name: value.name.startswith(name),
    "names": lambda value, name: value.name == name,
    "label": lambda value, label: label_matches(value.labels, label),
}


async def list_all(kind: str, context: Context, request: HttpRequest) -> Response:
    newest = await _read_newest_versions(kind, context)
    return Response([versioned_json(value) for value in apply_filters(newest, request.filters(), FILTERS)])


async def inspect(kind: str, context: Context, request: HttpRequest) -> Response:
    return Response(versioned_json(find_object(kind, request.name, await _read_newest_versions(kind, context))))


async def create(kind: str, context: Context, request: HttpRequest) -> Response:
    name, labels, data = _parse_name_labels_and_data(kind, request)
    if not data:
        raise ApiError(f"{kind} data must be larger than 0 bytes")
    await read_tables(context, "cluster")  # waits until there is a leader
    return Response(
        {"ID": await value_store(context.cluster, kind).create(name, data, labels=labels)}, HTTPStatus.CREATED
    )


async def update(kind: str, context: Context, request: HttpRequest) -> Response:
    """Update the data or labels. Unlike Docker, accept new data and start a rolling update.

    Unchanged data is ignored, because each `docker stack deploy` posts it again.
    """
    stored = find_object(kind, request.name, await _read_newest_versions(kind, context))
    values = value_store(context.cluster, kind)
    check_version(request, stored)
    name, labels, data = _parse_name_labels_and_data(kind, request)
    if name != stored.name:
        raise ApiError(f"a {kind} cannot be renamed")
    # A stack may use a secret or config that it does not own, but must not change it.
    if data and stack_of(labels) not in ("", stack_of(stored.labels)):
        require_same_value(context.cluster, stored, data)
    elif data and data != stored.data:
        await values.stage(name, data, labels=labels)
        await values.roll_out(name)
    elif labels != stored.labels:
        if isinstance(stored, Secret):  # an update would overwrite the secret's data, which we cannot read
            raise ApiError("changing a secret's labels without its Data is not supported", HTTPStatus.NOT_IMPLEMENTED)
        await context.cluster.transact(Transaction((Update(attrs.evolve(stored, labels=labels), stored.version),)))
    return Response()


async def remove(kind: str, context: Context, request: HttpRequest) -> Response:
    values = value_store(context.cluster, kind)
    stored = find_object(kind, request.name, await _read_newest_versions(kind, context))
    await values.remove(stored.name)
    return Response(status=HTTPStatus.NO_CONTENT)


async def _read_newest_versions(kind: str, context: Context) -> list[Secret | Config]:
    tables = await read_tables(context, kind)
    return list(newest_by_name(tables.values).values())


def _parse_name_labels_and_data(kind: str, request: HttpRequest) -> tuple[str, dict[str, str], bytes]:
    fields, unknown_paths = split_known_fields(request.json(), VALUE)
    if unknown_paths:  # reject unsupported fields, because this response cannot carry warnings
        raise ApiError(f"not supported for a {kind}: {', '.join(unknown_paths)}", HTTPStatus.NOT_IMPLEMENTED)
    try:
        data = base64.b64decode(fields.get("Data", "").replace("\n", ""), validate=True)
    except ValueError:
        raise ApiError("invalid Data: expected base64") from None
    return fields.get("Name", ""), fields.get("Labels", {}), data
