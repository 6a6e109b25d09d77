"""Puts a cluster's new port numbers into the services that it has stored, before any of them starts.

Applying the file changes only the selected services, and keeps their old specs for a rollback. Without this step,
`start`, a rollback or a manual change could bring back the numbers of another checkout, or of a copy's original.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress

import attrs

from swarmtui.client.changes import ATTEMPTS_MAX
from swarmtui.client.errors import Conflict
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import TryLater
from swarmtui.commands.local.ports.moved.apply import with_first_slot_port
from swarmtui.commands.local.ports.moved.choose import slot_ports_key
from swarmtui.commands.workspace.loading.loaded_project import ChosenPorts
from swarmtui.objects.addresses import slot_port, slot_ports
from swarmtui.objects.moved_ports.table import MovedPort, with_new_addresses
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Service
from swarmtui.objects.specs import EndpointSpec, ServiceSpec
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.updates import with_spec


async def move_stored_ports(context: Context, ports: ChosenPorts, *, was_running: bool) -> bool:
    """Change all services in one transaction, because their ports tell which numbers the others still have.

    Return whether any was changed.
    """
    for _ in range(ATTEMPTS_MAX):
        services = (await fetch(context, "service", consistent=True)).services
        if was_running and not any(service.held for service in services):  # an interrupted `up` leaves them held
            return False
        pairs = zip(services, with_new_numbers(services, ports), strict=True)
        updates = tuple(Update(moved, version=stored.version) for stored, moved in pairs if moved != stored)
        with suppress(Conflict):
            if updates:
                await context.cluster.transact(Transaction(updates))
            return bool(updates)
    raise TryLater("the services keep changing, so their ports cannot be moved; try again")


def with_new_numbers(services: Sequence[Service], ports: ChosenPorts) -> list[Service]:
    """Return the services with the new numbers in all their specs. Those of named stacks stay as they are."""
    own_changes: list[MovedPort] = []
    for service in services:
        if service.name in ports.services and not stack_of(service.spec.labels):
            own_changes += _changes_between(service.file_spec or service.spec, ports.services[service.name])
    return [
        service if stack_of(service.spec.labels) else _moved_service(service, own_changes, ports.table.changes)
        for service in services
    ]


def _changes_between(stored: ServiceSpec, wanted: ServiceSpec) -> Iterator[MovedPort]:
    """Yield a change for each stored port whose counterpart, with the same target, has another number."""
    pairs = []
    if slot_ports_key(stored) and slot_ports_key(wanted):
        old_numbers = slot_ports(stored) or [slot_port(stored.task_template, 1)]
        pairs += [(old, new, "tcp") for new, old in enumerate(old_numbers, start=slot_port(wanted.task_template, 1))]
    unpaired = list(wanted.endpoint_spec.ports)
    for port in stored.endpoint_spec.ports:
        for other in unpaired:
            if (other.target_port, other.protocol) == (port.target_port, port.protocol):
                unpaired.remove(other)
                pairs.append((port.published_port, other.published_port, port.protocol))
                break
    for old, new, protocol in pairs:
        if old != new:
            yield MovedPort(stored.name, old, new, protocol, stored.task_template.is_container)


def _moved_service(service: Service, own_changes: Sequence[MovedPort], of_table: Sequence[MovedPort]) -> Service:
    """`own_changes` lead from the stored numbers, and those `of_table` from the file's."""
    new_by_old = {change.old: change.new for change in own_changes if change.service == service.name}

    def move(spec: ServiceSpec) -> ServiceSpec:
        return with_new_addresses(_with_own_numbers(spec, new_by_old), (*of_table, *own_changes), inherited={})

    if move(service.spec) != service.spec:
        service = with_spec(service, move(service.spec))  # an update, which must not roll back to an older version
    return attrs.evolve(
        service,
        file_spec=service.file_spec and move(service.file_spec),
        previous_spec=service.previous_spec and move(service.previous_spec),
    )


def _with_own_numbers(spec: ServiceSpec, new_by_old: dict[int, int]) -> ServiceSpec:
    if slot_ports_key(spec) and (first := new_by_old.get(slot_port(spec.task_template, 1))):
        return with_first_slot_port(spec, first)
    ports = []
    for port in spec.endpoint_spec.ports:
        new = new_by_old.get(port.published_port)
        ports.append(attrs.evolve(port, published_port=new, published_range=()) if new else port)
    return attrs.evolve(spec, endpoint_spec=EndpointSpec(tuple(ports)))
