"""The table of `secret ls` and `config ls`, for a local cluster and a Docker swarm. It never has a value. No I/O."""

from collections.abc import Iterable, Mapping, Sequence

from swarmtui.commands.cluster.query.filters import Match, apply_filters, label_matches
from swarmtui.commands.cluster.query.listings import RowFormat
from swarmtui.commands.framework.docker_text import time_ago
from swarmtui.commands.framework.output import Column, Listing, Row
from swarmtui.objects.records import Config, Secret, Service
from swarmtui.objects.secret_references import SECRET, newest_by_name, service_references
from swarmtui.objects.specs import ServiceSpec

VALUE_FILTERS: Mapping[str, Match[Secret | Config]] = {
    "id": lambda record, value: record.id.startswith(value),
    "name": lambda record, value: record.name.startswith(value),
    "label": lambda record, value: label_matches(record.labels, value),
}


def select_values(values: Iterable[Secret | Config], filters: Sequence[tuple[str, str]]) -> list[Secret | Config]:
    """Return the newest generation of each value that passes the filters, sorted by name."""
    records = apply_filters(newest_by_name(values).values(), filters, VALUE_FILTERS)
    return sorted(records, key=lambda record: record.name)


def value_listing(
    kind: str,
    records: Iterable[Secret | Config],
    services: Sequence[Service],
    row_format: RowFormat,
    drivers: Mapping[str, str] = frozendict(),
) -> Listing:
    """List secrets or configs with the services that use them. `drivers` are those of a swarm's secrets, by ID."""
    columns = (
        Column("ID", "ID"),
        Column("NAME", "Name"),
        *([Column("DRIVER", "Driver")] if kind == SECRET else []),
        Column("CREATED", "CreatedAt"),
        Column("UPDATED", "UpdatedAt"),
        Column("SERVICES", "Services", shrinks=True),
        Column("AFTER ROLLBACK", "RollbackServices", shrinks=True),
    )
    rows = []
    for record in records:
        fields = {
            "ID": record.id,
            "Name": record.name,
            **({"Driver": drivers.get(record.id, "")} if kind == SECRET else {}),
            "CreatedAt": time_ago(record.created_at, row_format.now),
            "UpdatedAt": time_ago(record.updated_at, row_format.now),
            "Labels": ",".join(f"{key}={value}" for key, value in record.labels.items()),
            "Services": _name_users(record, {service.name: service.spec for service in services}),
            "RollbackServices": _name_users(record, {service.name: service.previous_spec for service in services}),
        }
        rows.append(Row({**fields, **row_format.stale_marker_fields}))
    return Listing(columns, rows)


def _name_users(record: Secret | Config, specs: Mapping[str, ServiceSpec | None]) -> str:
    """Name the services whose spec uses the record, or an earlier generation of it. Docker has no generations."""
    users = set()
    for name, spec in specs.items():
        for kind, reference in service_references(spec):
            if kind != record.TABLE or reference.name.lower() != record.name.lower():
                continue
            if reference.id == record.id:
                users.add(name)
            elif record.generation > 1:
                users.add(f"{name} (earlier value)")
    return ", ".join(sorted(users))
