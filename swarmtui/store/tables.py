"""The store's tables: records by ID, with secondary indexes.

Every change is a call to `write(before, after)`, where None means absent. `write(after, before)` undoes it, which is
how a refused transaction is rolled back.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping
from itertools import chain
from typing import Any, cast

from swarmtui.objects.records import Cluster, Config, KeyValue, Lease, Node, Record, Secret, Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.store.shards import FrozenShards, Shards

KV = KeyValue.TABLE


class Table[R: Record]:
    """Records keyed by ID."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.rows: dict[str, Any] = {}

    def __len__(self) -> int:
        return len(self.rows)

    def get(self, id: str) -> R | None:
        return self.rows.get(id)

    def all(self) -> list[R]:
        return list(self.rows.values())

    def write(self, before: R | None, after: R | None) -> None:
        """Replace `before`, which must be the stored record, with `after`."""
        if after is not None:
            self.rows[after.id] = after
        elif before is not None:
            del self.rows[before.id]

    def uniqueness_error(self, record: R) -> str | None:
        """Return an error message if `record` violates a uniqueness rule, such as a name that is taken."""
        return None

    def freeze(self, index: int) -> Mapping[str, Any]:
        """Return an immutable copy of the rows. `index` is the store's current index."""
        return self.rows.copy()

    def load(self, rows: Mapping[str, Any]) -> None:
        """Fill this empty table from a frozen copy."""
        for record in rows.values():
            self.write(None, record)


class NamedTable[R: Record](Table[R]):
    """A table whose records have unique, case-insensitive names."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self._ids: dict[str, str] = {}

    def by_name(self, name: str) -> R | None:
        id = self._ids.get(name.lower())
        return None if id is None else self.get(id)

    def write(self, before: R | None, after: R | None) -> None:
        super().write(before, after)
        if before is not None:
            del self._ids[_name(before).lower()]
        if after is not None:
            self._ids[_name(after).lower()] = after.id

    def uniqueness_error(self, record: R) -> str | None:
        owner_id = self._ids.get(_name(record).lower())
        if owner_id is None or owner_id == record.id:
            return None
        return f"{record.TABLE} {_name(record)} already exists (id {owner_id})"


def _name(record: Record) -> str:
    return cast(Service, record).name


class ValueTable[V: (Secret, Config)](Table[V]):
    """Secrets or configs. Each name has one record per generation."""

    def _records_named(self, name: str) -> Iterator[V]:
        return (record for record in self.rows.values() if record.name.lower() == name.lower())

    def by_name(self, name: str) -> V | None:
        return max(self._records_named(name), key=lambda record: record.generation, default=None)

    def uniqueness_error(self, record: V) -> str | None:
        for other in self._records_named(record.name):
            if other.generation == record.generation and other.id != record.id:
                return f"{record.TABLE} {record.name} already exists (id {other.id})"
        return None


class ServiceTable(NamedTable[Service]):
    """Services, indexed by published port.

    Two services may not publish the same port. Docker accepts the second service and then never starts it. Here it is
    refused when it is written, with the error message of Docker's port allocator.
    """

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self._publishers: dict[tuple[int, str], str] = {}  # (published port, protocol) -> service ID

    def write(self, before: Service | None, after: Service | None) -> None:
        super().write(before, after)
        if before is not None:
            self.release_ports_of(before)
        if after is not None:
            self.claim_ports(after)

    def release_ports_of(self, service: Service) -> None:
        """Free the service's ports, except those that another service has taken since."""
        for port in service.spec.endpoint_spec.ports:
            if self._publishers.get((port.published_port, port.protocol)) == service.id:
                del self._publishers[port.published_port, port.protocol]

    def claim_ports(self, service: Service) -> None:
        for port in service.spec.endpoint_spec.ports:
            self._publishers[port.published_port, port.protocol] = service.id

    def uniqueness_error(self, record: Service) -> str | None:
        for port in record.spec.endpoint_spec.ports:
            owner_id = self._publishers.get((port.published_port, port.protocol))
            if owner_id is not None and owner_id != record.id:
                name = self.rows[owner_id].name
                return (
                    f"port '{port.published_port}' is already in use by service '{name}' ({owner_id}) "
                    "as an ingress port"
                )
        return super().uniqueness_error(record)


class Index[R: Record]:
    """A secondary index: records grouped by a key."""

    def __init__(self) -> None:
        self._groups: dict[Hashable, dict[str, R]] = {}

    def add(self, group: Hashable, record: R) -> None:
        self._groups.setdefault(group, {})[record.id] = record

    def drop(self, group: Hashable, id: str) -> None:
        members = self._groups[group]
        del members[id]
        if not members:
            del self._groups[group]

    def group(self, group: Hashable) -> dict[str, R]:
        return self._groups.get(group, {})


class TaskTable(Table[Task]):
    """Tasks, indexed by service, slot, node, observed state and desired state."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self._by_service: Index[Task] = Index()
        self._by_slot: Index[Task] = Index()
        self._by_node: Index[Task] = Index()
        self._by_observed: Index[Task] = Index()
        self._by_desired: Index[Task] = Index()

    def _groups(self, task: Task) -> Iterator[tuple[Index[Task], Hashable]]:
        yield self._by_service, task.service_id
        yield self._by_slot, (task.service_id, task.slot)
        yield self._by_node, task.node_id
        yield self._by_observed, task.status.state
        yield self._by_desired, task.desired_state

    def write(self, before: Task | None, after: Task | None) -> None:
        super().write(before, after)
        if before is not None:
            for index, group in self._groups(before):
                index.drop(group, before.id)
        if after is not None:
            for index, group in self._groups(after):
                index.add(group, after)

    def find(
        self,
        service_id: str | None = None,
        node_id: str | None = None,
        slot: int | None = None,
        observed: TaskState | None = None,
        desired: TaskState | None = None,
    ) -> list[Task]:
        """Return the tasks that match every argument that is not None, using the most selective index."""
        candidates: list[dict[str, Task]] = []
        if service_id is not None:
            if slot is not None:
                candidates.append(self._by_slot.group((service_id, slot)))
            else:
                candidates.append(self._by_service.group(service_id))
        if node_id is not None:
            candidates.append(self._by_node.group(node_id))
        if observed is not None:
            candidates.append(self._by_observed.group(observed))
        if desired is not None:
            candidates.append(self._by_desired.group(desired))
        return [
            task
            for task in min(candidates, key=len, default=self.rows).values()
            if (service_id is None or task.service_id == service_id)
            and (node_id is None or task.node_id == node_id)
            and (slot is None or task.slot == slot)
            and (observed is None or task.status.state is observed)
            and (desired is None or task.desired_state is desired)
        ]


class KeyTable(Table[KeyValue]):
    """The `kv` table, which may hold a million keys."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.shards = Shards()
        self._leased: dict[str, set[str]] = {}  # lease ID -> its keys

    def __len__(self) -> int:
        return self.shards.length

    def get(self, id: str) -> KeyValue | None:
        return self.shards.get(id)

    def all(self) -> list[KeyValue]:
        return [self.shards[key] for key in self.shards]

    def write(self, before: KeyValue | None, after: KeyValue | None) -> None:
        if before is not None and before.lease:
            keys = self._leased[before.lease]
            keys.discard(before.id)
            if not keys:
                del self._leased[before.lease]
        if after is not None:
            self.shards.put(after.id, after)
            if after.lease:
                self._leased.setdefault(after.lease, set()).add(after.id)
        elif before is not None:
            self.shards.remove(before.id)

    def keys_of_lease(self, lease: str) -> list[str]:
        """Return the lease's keys, sorted."""
        return sorted(self._leased.get(lease, ()))

    def leased_keys(self) -> tuple[str, ...]:
        return tuple(chain.from_iterable(self._leased.values()))

    def index_leased_keys(self, keys: Iterable[str]) -> None:
        for key in keys:
            self._leased.setdefault(self.shards[key].lease, set()).add(key)

    def freeze(self, index: int) -> FrozenShards:
        return self.shards.freeze(index)

    def load(self, rows: Mapping[str, Any]) -> None:
        if isinstance(rows, FrozenShards):
            self.shards = rows.thaw()
        else:
            for key, row in rows.items():
                self.shards.put(key, row)

    def with_prefix(self, prefix: str) -> list[KeyValue]:
        return [self.shards[key] for key in self.shards.with_prefix(prefix)]


class Tables:
    """All tables of the store."""

    def __init__(self) -> None:
        self.node: Table[Node] = Table(Node.TABLE)
        self.service = ServiceTable(Service.TABLE)
        self.task = TaskTable(Task.TABLE)
        self.secret: ValueTable[Secret] = ValueTable(Secret.TABLE)
        self.config: ValueTable[Config] = ValueTable(Config.TABLE)
        self.cluster: Table[Cluster] = Table(Cluster.TABLE)
        self.kv = KeyTable(KV)
        self.lease: Table[Lease] = Table(Lease.TABLE)
        all_tables: tuple[Table[Any], ...] = (
            self.node,
            self.service,
            self.task,
            self.secret,
            self.config,
            self.cluster,
            self.kv,
            self.lease,
        )
        self.by_name: dict[str, Table[Any]] = {table.name: table for table in all_tables}

    def load(self, frozen: Mapping[str, Mapping[str, Any]], leased: Iterable[str]) -> None:
        """Fill the empty tables from a frozen copy. `leased` are the keys that belong to leases."""
        for name, rows in frozen.items():
            self.by_name[name].load(rows)
        self.kv.index_leased_keys(leased)
