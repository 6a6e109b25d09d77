"""Reads, finds and filters the cluster's objects by Docker's rules."""

import re
from collections.abc import Sequence
from http import HTTPStatus
from typing import Protocol

from swarmtui.client.errors import Conflict
from swarmtui.commands.cluster.query.inspect_json import to_api_json
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.api_messages import ApiError, HttpRequest, Json
from swarmtui.objects.records import Record


class Named(Protocol):
    @property
    def id(self) -> str: ...
    @property
    def name(self) -> str: ...


async def read_tables(context: Context, *tables: str, service_id: str = "") -> TableSnapshot:
    """Read the tables once there is a leader. Fails without a quorum, as the API cannot mark a result as stale."""
    return await fetch(context, *tables, service_id=service_id, consistent=True)


def find_object[N: Named](kind: str, name_or_id: str, objects: Sequence[N]) -> N:
    """Find one object by ID, then by name, then by ID prefix. Raises ApiError."""
    matches = (
        [candidate for candidate in objects if candidate.id == name_or_id]
        or [candidate for candidate in objects if candidate.name.lower() == name_or_id.lower()]
        or [candidate for candidate in objects if name_or_id and candidate.id.startswith(name_or_id)]
    )
    if not matches:
        raise ApiError(f"{kind} {name_or_id} not found", HTTPStatus.NOT_FOUND)
    if len(matches) > 1:
        raise ApiError(f"{kind} {name_or_id} is ambiguous ({len(matches)} matches found)")
    return matches[0]


def versioned_json(record: Record) -> Json:
    """Return the record as JSON, with the version of its spec as `Version`.

    A client sends that version back with an update. If a change of status also changed it, that update would be
    refused needlessly.
    """
    return {**to_api_json(record), "Version": {"Index": record.spec_version}}


def check_version(request: HttpRequest, record: Record) -> None:
    """Raise Conflict unless the request's `version` is that of the record's current spec."""
    text = request.query.get("version", "")
    if not re.fullmatch("[0-9]{1,20}", text):
        raise ApiError(f"invalid {record.TABLE} version {text!r}")
    if int(text) != record.spec_version:
        reason = f"update out of sequence: the {record.TABLE} is at version {record.spec_version}, not {text}"
        raise Conflict(int(text), record.spec_version, reason)
