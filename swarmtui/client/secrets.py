"""`cluster.secrets` and `cluster.configs`. Secrets are encrypted before they are sent, and are never returned.

A *value* is a secret or a config. Changing one adds a record with the same name and the next *generation*. A service's
reference is *bound* when it has the ID of one such record (`objects.secret_references`).
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

import attrs

from swarmtui.client.changes import ATTEMPTS_MAX, ChangeCalls
from swarmtui.client.elections import read_consistent
from swarmtui.client.errors import Conflict, Refused
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.routing.connections import NodeConnections
from swarmtui.client.targets import is_id_prefix
from swarmtui.datadir.layout import Layout
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.operations import OPERATIONS_MAX, Create, Operation, Remove, Transaction, Update, Verdict
from swarmtui.objects.records import Config, Secret, Service
from swarmtui.objects.secret_references import (
    BYTES_MAX,
    KINDS,
    check_secret_or_config_name,
    newest_by_name,
    service_references,
    with_references,
)
from swarmtui.objects.specs import FileReference, ServiceSpec
from swarmtui.objects.updates import apply_resume, with_spec
lazy from swarmtui.datadir.secrets_keys import find_keys
lazy from swarmtui.storage.secrets_key import Keyring

Data = bytes | bytearray | str

SERVICES_PER_TRANSACTION_MAX = 20


class Values[V: Secret | Config]:
    """`cluster.secrets` and `cluster.configs`: manage secrets and configs by name or ID. Strings become UTF-8."""

    def __init__(self, state: ReplicatedState, cls: type[V]) -> None:
        self._state = state
        self._cls = cls
        self._kind = cls.TABLE

    async def create(self, name: str, data: Data, *, labels: Mapping[str, str] | None = None) -> str:
        """Create a secret or config and return its ID. Raises Refused if the name is taken."""
        record = self._new_record(name, data, labels or {})
        generations, _ = await self._read_generations(name)
        if generations:
            advice = f"update it with: swarmtui {self._kind} update {name} FILE"
            raise Refused(Verdict.EXISTS, f"{self._kind} {name} already exists; {advice}")
        await self._state.transact(Transaction((Create(record),)))
        return record.id

    async def list(self) -> Sequence[V]:
        """Return all secrets or configs, sorted by name. A secret's `data` is empty."""
        records = (await self._state.records(self._kind)).records
        newest = newest_by_name(record for record in records if isinstance(record, self._cls))
        return [newest[key] for key in sorted(newest)]

    async def inspect(self, name: str) -> V:
        """Return one secret or config. Raises Refused if it does not exist."""
        return find_value(self._kind, name, await self.list())

    async def update(self, name: str, data: Data) -> Sequence[Service]:
        """Set a new value, start a rolling update of the services that use it, and return them without waiting."""
        current = await self.inspect(name)
        return await self._store_and_roll_out(
            current.name, self._new_record(current.name, data, current.labels, current)
        )

    async def stage(self, name: str, data: Data, *, labels: Mapping[str, str] | None = None) -> V | None:
        """Create or update a value without updating any service (see `roll_out`). Returns None if no new version is
        needed: the value is unchanged, or it completes a secret whose key is lost."""
        for _ in range(ATTEMPTS_MAX):
            generations, _ = await self._read_generations(name)
            newest = generations[-1] if generations else None
            operation = staging_operation(self, newest, name, data, labels or {})
            if operation is None:
                return None
            if await self._try_write(operation) and isinstance(operation, Create):
                assert isinstance(operation.record, self._cls)
                return operation.record
        raise self._contention_error(name)

    async def is_staged(self, name: str, data: Data, *, labels: Mapping[str, str] | None = None) -> bool:
        """Whether this is already the newest value, so that `stage` would change nothing."""
        generations, _ = await self._read_generations(name)
        return bool(generations) and staging_operation(self, generations[-1], name, data, labels or {}) is None

    async def roll_out(self, name: str, *, skip: Collection[str] = ()) -> Sequence[Service]:
        """Start a rolling update of the services that use an older value, except those in `skip`, and return them."""
        current = await self.inspect(name)
        return await self._store_and_roll_out(current.name, None, skip)

    async def remove(self, name: str) -> None:
        """Remove a secret or config and its older values. Raises Refused while a service uses it."""
        name = (await self.inspect(name)).name
        while True:
            generations, _ = await self._read_generations(name)
            if not generations:
                return
            await self._try_write(*(Remove(self._kind, value.id) for value in generations[:OPERATIONS_MAX]))

    async def _store_and_roll_out(self, name: str, record: V | None, skip: Collection[str] = ()) -> Sequence[Service]:
        """Store `record`, if given, and update the services until all use the newest value. Return those services.

        The record is written in the same transaction as the first services. With two concurrent updates, both clients
        roll out the later value.
        """
        changed: dict[str, Service] = {}
        for _ in range(ATTEMPTS_MAX):
            generations, services = await self._read_generations(name)
            if not generations:
                raise _not_found_error(self._kind, name)
            newest = generations[-1]
            operations: list[Operation] = []
            if record is not None and not _has_same_content(newest, record):
                newest = _next_generation(generations, record)
                operations.append(Create(newest))
            candidates = [service for service in services if service.name not in skip]
            updated = _rebind_services(candidates, newest)[:SERVICES_PER_TRANSACTION_MAX]
            operations += [Update(service, version=service.version) for service in updated]
            if not operations:
                await self._remove_unused(generations[:-1], services)
                return tuple(changed.values())
            if await self._try_write(*operations):
                record = None
                changed.update((service.id, service) for service in updated)
        raise self._contention_error(name)

    async def _remove_unused(self, earlier: Sequence[V], services: Sequence[Service]) -> None:
        """Remove the earlier values that no service needs, even for a rollback."""
        specs = [spec for service in services for spec in (service.spec, service.previous_spec)]
        needed = {reference.id for spec in specs for _, reference in service_references(spec)}
        unused = [Remove(self._kind, value.id) for value in earlier if value.id not in needed]
        if unused:  # if the removal is refused, the next update tries again
            await self._state.propose(Transaction(tuple(unused[:OPERATIONS_MAX])))

    async def _read_generations(self, name: str) -> tuple[Sequence[V], Sequence[Service]]:
        """Return the generations of the named value, oldest first, and all services."""
        records = (await read_consistent(self._state.records, self._kind, Service.TABLE)).records
        values = [record for record in records if isinstance(record, self._cls)]
        generations = [value for value in values if value.name.lower() == name.lower()]
        services = [record for record in records if isinstance(record, Service)]
        return sorted(generations, key=lambda value: value.generation), services

    async def _try_write(self, *operations: Operation) -> bool:
        """Commit the operations. Return False if a concurrent change conflicted with them."""
        try:
            await self._state.transact(Transaction(operations))
        except Refused as error:
            if error.rule not in (Verdict.CONFLICT, Verdict.EXISTS, Verdict.ABSENT):
                raise
            return False
        return True

    def _contention_error(self, name: str) -> Conflict:
        return Conflict(None, None, f"too many concurrent changes to {self._kind} {name} or its services; try again")

    def _new_record(
        self, name: str, data: Data, labels: Mapping[str, str], previous: Secret | Config | None = None
    ) -> V:
        """Return a record for the value. A secret gets the key of `previous`, so that their fingerprints compare."""
        value = _to_bytes(data)
        try:
            check_secret_or_config_name(name)
        except ValueError as error:
            raise Refused(Verdict.INVALID, str(error)) from None
        if len(value) > BYTES_MAX[self._kind]:
            raise Refused(Verdict.INVALID, f"{self._kind} {name} is larger than {BYTES_MAX[self._kind]} bytes")
        record: Secret | Config
        if self._cls is Secret:
            record = self._with_data(Secret(id=new_id(), name=name, labels=dict(labels)), value, previous)
        else:
            record = Config(id=new_id(), name=name, labels=dict(labels), data=bytes(value))
        assert isinstance(record, self._cls)
        return record

    def _with_data(self, secret: Secret, value: bytes | bytearray, previous: Secret | Config | None = None) -> Secret:
        keyring = read_keyring(self._state.connections)
        previous_key = keyring.key_of(previous.fingerprint) if isinstance(previous, Secret) else None
        key = previous_key or keyring.keys[0]
        return attrs.evolve(secret, data=key.encrypt(secret.id, value), fingerprint=key.fingerprint(secret.name, value))


def staging_operation(
    values: Values[Any],
    newest: Secret | Config | None,
    name: str,
    data: Data,
    labels: Mapping[str, str],
) -> Create | Update | None:
    """Return the write after which this is the newest value, or None if it already is. Raises Refused."""
    record = values._new_record(name, data, labels, newest)
    if newest is None:
        return Create(record)
    # Fill in a lost value and keep its ID. A new ID would update the services that use it, and run finished jobs again.
    if isinstance(newest, Config) and newest.sealed:
        return Update(attrs.evolve(newest, data=record.data, sealed="", labels=record.labels), version=newest.version)
    if isinstance(newest, Secret) and is_value_lost(values, newest):
        filled = values._with_data(attrs.evolve(newest, labels=record.labels), _to_bytes(data))
        return Update(filled, version=newest.version)
    if _has_same_content(newest, record):
        return None
    return Create(attrs.evolve(record, generation=newest.generation + 1))


def is_value_lost(values: Values[Any], secret: Secret) -> bool:
    """Whether the cluster lacks the key that encrypted the secret. Raises Refused."""
    return read_keyring(values._state.connections).key_of(secret.fingerprint) is None


def _to_bytes(data: Data) -> bytes | bytearray:
    return data.encode(errors="surrogateescape") if isinstance(data, str) else data


def read_keyring(connections: NodeConnections) -> Keyring:
    """Return the cluster's keys for secrets, of which there is at least one. Raises Refused."""
    try:
        keyring = find_keys(Layout(connections.directory))
    except OSError as error:
        raise Refused("key", f"cannot read {error.filename}: {error.strerror}") from None
    if not keyring.keys:
        raise Refused(
            "key",
            f"{connections.directory} has no key for secrets; a restart creates one: swarmtui down && swarmtui up",
        )
    return keyring


def find_value[V: Secret | Config](kind: str, argument: str, values: Sequence[V]) -> V:
    """Return the value with this name, ID or unique ID prefix. Raises Refused."""
    matches = [value for value in values if value.name.lower() == argument.lower()]
    matches = matches or [value for value in values if is_id_prefix(argument, value.id)]
    if len(matches) != 1:
        raise _not_found_error(kind, argument)
    return matches[0]


async def reference_binder(cluster: ChangeCalls) -> Callable[[ServiceSpec], ServiceSpec]:
    """Return a function that binds a spec's unbound references to the newest values, or raises Refused."""
    response = await cluster.records(*KINDS)
    return partial(bind_references, response.records)


def bind_references(records: Iterable[object], spec: ServiceSpec) -> ServiceSpec:
    """Give each of the spec's unbound references the ID of the newest value of its name. Raises Refused."""
    values = newest_by_name(record for record in records if isinstance(record, Secret | Config))

    def bind_to_newest(kind: str, reference: FileReference) -> FileReference:
        if reference.id:
            return reference
        newest = values.get((kind, reference.name.lower()))
        if newest is None:
            create = f"create it with: swarmtui {kind} create {reference.name} FILE"
            raise Refused(Verdict.ABSENT, f"no such {kind}: {reference.name}; {create}")
        return attrs.evolve(reference, id=newest.id)

    return with_references(spec, bind_to_newest)


def _not_found_error(kind: str, name: str) -> Refused:
    return Refused(Verdict.ABSENT, f"no such {kind}: {name}; see swarmtui {kind} ls")


def _has_same_content(stored: Secret | Config, new: Secret | Config) -> bool:
    if isinstance(stored, Secret) and isinstance(new, Secret):
        return (stored.fingerprint, stored.labels) == (new.fingerprint, new.labels)
    return (stored.data, stored.labels) == (new.data, new.labels)


def _next_generation[V: Secret | Config](generations: Sequence[V], record: V) -> V:
    return attrs.evolve(record, generation=generations[-1].generation + 1) if generations else record


def _rebind_services(services: Iterable[Service], value: Secret | Config) -> list[Service]:
    """Return the new records of those services that refer to another generation of this value."""
    updated = []
    for service in services:
        rebound = _with_value(service, value)
        if rebound is not service:
            updated.append(rebound)
    return updated


def _with_value(service: Service, value: Secret | Config) -> Service:
    """Return the service with its references to this name bound to `value`, or the same object if none changes."""

    def bind_to_value(kind: str, reference: FileReference) -> FileReference:
        refers_to_value = (kind, reference.name.lower()) == (value.TABLE, value.name.lower())
        return attrs.evolve(reference, id=value.id) if refers_to_value else reference

    spec = with_references(service.spec, bind_to_value)
    return service if spec is service.spec else apply_resume(with_spec(service, spec))
