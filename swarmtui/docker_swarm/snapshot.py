"""Builds snapshots of a swarm from the engine's listings.

Most of a listing is the same as last time. Each object is therefore looked up by a hash of its bytes, and only new
ones are decoded. An unchanged record stays the same Python object, which makes snapshots cheap to compare.
"""

import re
from collections.abc import Collection, Mapping, Sequence

import attrs
import msgspec
import trio

from swarmtui.docker_swarm.addresses import SwarmNetwork, lacks_addresses, with_address_advice
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.quorum import SwarmQuorum, read_quorum
from swarmtui.docker_swarm.records import (
    has_same_previous_spec,
    read_node,
    read_service,
    read_task,
    with_healthy_times,
    with_job_result,
    with_pause_result,
    with_rollback_as_update,
    with_rollback_result,
    with_unique_names,
    with_update_failure,
)
from swarmtui.docker_swarm.redaction import redacted
from swarmtui.docker_swarm.rollback_needs import RollbackNeed, read_rollback_needs
from swarmtui.objects.records import Cluster, Node, Service, Task

TASKS_PER_CHECKPOINT = 100
_NETWORK_ID = re.compile(rb'"Target":"([a-z0-9]{25})"')

Listing = Sequence[msgspec.Raw]
RAW_LISTING = list[msgspec.Raw] | None  # the shape of a response that is a listing


@attrs.frozen
class Snapshot:
    """The swarm at `time`, by the manager's clock. All records are redacted."""

    time: float
    cluster: Cluster
    nodes: tuple[Node, ...] = ()
    services: tuple[Service, ...] = ()
    tasks: tuple[Task, ...] = ()
    quorum: SwarmQuorum = SwarmQuorum()


class SnapshotBuilder:
    """Holds the latest listing of each kind as records, and builds snapshots from them."""

    def __init__(self) -> None:
        self._node_keys: set[int] = set()  # here and below, an integer key is the `_content_hash` of an object's JSON
        self._nodes: tuple[Node, ...] = ()
        self.quorum = SwarmQuorum()
        self._services: dict[int, Service] = {}
        self._tasks: dict[str, dict[int, Task]] = {}  # by service ID
        self._has_same_previous_spec: dict[str, bool] = {}  # by service ID
        self._rollback_needs: dict[str, list[RollbackNeed]] = {}  # by service ID
        self.removed_needs: set[RollbackNeed] = set()  # those that are known to have been removed
        self._network_names: Mapping[str, str] = {}
        self.networks: Sequence[SwarmNetwork] | None = None  # None unless a task lacks its addresses

    def set_nodes(self, listing: Listing) -> bool:
        """Replace the nodes, and return whether anything changed."""
        keys = set(map(_content_hash, listing))
        if keys == self._node_keys:
            return False
        decoded = [_decode(raw) for raw in listing]
        nodes = with_unique_names([read_node(fields) for fields in decoded])
        pairs = sorted(zip(nodes, decoded, strict=True), key=lambda pair: pair[0].name)
        managers = [(node, fields["ManagerStatus"]) for node, fields in pairs if "ManagerStatus" in fields]
        self._node_keys = keys
        self._nodes = tuple(node for node, _ in pairs)
        self.quorum = read_quorum(managers)
        return True

    def set_services(self, listing: Listing, network_names: Mapping[str, str] = frozendict()) -> set[str]:
        """Replace the services. Return the IDs of those that changed, even if only in Docker's task counts."""
        old_services = self._services
        self._network_names = network_names
        services = {}
        for raw in listing:
            key = _content_hash(raw)
            if key in old_services:
                services[key] = old_services[key]
                continue
            fields = _decode(raw, network_names)
            services[key] = read_service(fields)
            self._has_same_previous_spec[services[key].id] = has_same_previous_spec(fields)
            self._rollback_needs[services[key].id] = read_rollback_needs(JsonFields(msgspec.json.decode(raw)))
        self._services = services
        self._has_same_previous_spec = {
            service.id: self._has_same_previous_spec[service.id] for service in services.values()
        }
        self._rollback_needs = {service.id: self._rollback_needs[service.id] for service in services.values()}
        self._tasks = {service.id: self._tasks.get(service.id, {}) for service in self._services.values()}
        return {service.id for key, service in self._services.items() if key not in old_services}

    async def set_tasks(self, listing: Listing, service_ids: Collection[str] | None = None) -> set[str]:
        """Replace the tasks of these services, or of all. Return the IDs of the services whose tasks changed.

        Tasks without a service are skipped: network attachments of plain containers, and tasks of a removed service.
        """
        services = {
            service.id: service
            for service in self._services.values()
            if service_ids is None or service.id in service_ids
        }
        old_tasks = {key: task for id in services for key, task in self._tasks[id].items()}
        new_tasks: dict[str, dict[int, Task]] = {id: {} for id in services}
        for number, raw in enumerate(listing):
            key = _content_hash(raw)
            if task := old_tasks.get(key):
                new_tasks[task.service_id][key] = task
                continue
            fields = _decode(raw, self._network_names)
            if service := services.get(fields.text("ServiceID")):
                new_tasks[service.id][key] = read_task(fields, service)
            if number % TASKS_PER_CHECKPOINT == 0:
                await trio.lowlevel.checkpoint()
        changed_ids = {id for id, tasks in new_tasks.items() if tasks.keys() != self._tasks[id].keys()}
        for id in changed_ids:
            tasks = new_tasks[id]
            new_tasks[id] = dict(zip(tasks, with_healthy_times(tasks.values()), strict=True))
        self._tasks.update(new_tasks)
        return changed_ids

    def known_services(self, service_ids: Collection[str]) -> set[str]:
        """Return those of the IDs that were in the latest listing of services."""
        return self._tasks.keys() & service_ids

    def unchecked_rollback_needs(self, service_ids: Collection[str] | None) -> set[RollbackNeed]:
        """Return what the rollbacks of these services, or of all, need and is not yet known to have been removed."""
        ids = self._rollback_needs.keys() if service_ids is None else self.known_services(service_ids)
        return {*self._rollback_needs[id] for id in ids} - self.removed_needs

    def has_task_without_addresses(self, now: float) -> bool:
        return any(lacks_addresses(task, now) for tasks in self._tasks.values() for task in tasks.values())

    def build(self, cluster: Cluster, now: float) -> Snapshot:
        services = sorted(self._services.values(), key=lambda service: service.name)
        tasks = [*self._tasks[service.id].values() for service in services]
        if self.networks is not None:
            tasks = [with_address_advice(task, self.networks) if lacks_addresses(task, now) else task for task in tasks]
        return Snapshot(
            time=now,
            cluster=cluster,
            nodes=self._nodes,
            services=tuple(self._with_results(service, now) for service in services),
            tasks=tuple(tasks),
            quorum=self.quorum,
        )

    def _with_results(self, service: Service, now: float) -> Service:
        """Add the results of a job, a rollback or an update, which Docker does not record but the tasks show."""
        tasks = list(self._tasks[service.id].values())
        service = with_job_result(service, tasks)
        service = with_rollback_result(service, tasks, now)
        service = with_pause_result(service, tasks, self._nodes, now)
        if self._has_same_previous_spec[service.id]:
            service = with_rollback_as_update(service)
        if missing := [str(need) for need in self._rollback_needs[service.id] if need in self.removed_needs]:
            service = attrs.evolve(service, missing_for_rollback=tuple(missing))
        return with_update_failure(service, tasks)


def _content_hash(raw: msgspec.Raw) -> int:
    return hash(bytes(raw))


def network_ids(listing: Listing) -> set[str]:
    return {id.decode() for raw in listing for id in _NETWORK_ID.findall(bytes(raw))}


def _decode(raw: msgspec.Raw, network_names: Mapping[str, str] = frozendict()) -> JsonFields:
    """Decode and redact one object of a listing, with the names of networks in place of their IDs."""

    def with_network_name(match: re.Match[bytes]) -> bytes:
        id = match[1].decode()
        return b'"Target":' + msgspec.json.encode(network_names.get(id, id))

    return JsonFields(redacted(msgspec.json.decode(_NETWORK_ID.sub(with_network_name, bytes(raw)))))
