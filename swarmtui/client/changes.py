"""Updates a spec or a service, retrying after concurrent changes."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any, Protocol, TypeVar

from swarmtui.client.errors import Conflict
from swarmtui.objects.operations import Result, Transaction, Update
from swarmtui.objects.records import Node, Service
from swarmtui.objects.spec_changes import contradictions
from swarmtui.objects.updates import resumed, rolled_back
from swarmtui.wire.node_calls import Consistency, Records

ATTEMPTS_MAX = 100  # each that fails is a change that somebody else has made

Record = TypeVar("Record", Node, Service)


class ClusterCalls(Protocol):
    async def records(self, *tables: str, consistency: Consistency = ...) -> Records: ...
    async def transact(self, transaction: Transaction) -> Result: ...


async def change_service(
    cluster: ClusterCalls, found: Service, change: Callable[[Service], Service], *, of_this_spec: bool = False
) -> Service:
    """Writes what `change` makes of the whole record, as it is when it is written; returns that. `of_this_spec`: raises Conflict
    if somebody else has written another spec meanwhile."""
    for _ in range(ATTEMPTS_MAX):
        record = change(found)
        if record == found:
            return found
        try:
            await cluster.transact(Transaction((Update(record, version=found.version),)))
            return record
        except Conflict as error:
            conflict = error
            records = (await cluster.records(found.TABLE, consistency=Consistency.LINEARIZABLE)).records
            now = next((one for one in records if isinstance(one, Service) and one.id == found.id), None)
            if now is None or (of_this_spec and now.spec_version != found.spec_version):
                raise
            found = now
    raise conflict


async def roll_back(cluster: ClusterCalls, found: Service) -> Service:
    """Brings the spec before back, and makes that of now the one before. Raises ValueError if there is none."""
    return await change_service(cluster, found, lambda service: rolled_back(service, time.time()), of_this_spec=True)


async def resume(cluster: ClusterCalls, found: Service) -> None:
    """Lets an update that has paused go on, as it is now."""
    if resumed(found) is not found:
        now = await cluster.records(found.TABLE, consistency=Consistency.LINEARIZABLE)
        await change_service(cluster, found, lambda service: resumed(service, now.index))


def spec_update(found: Record, record: Record) -> Update:
    """Writes the spec alone, so that what the leader writes meanwhile is no conflict, unless the update's status changes with it."""
    if isinstance(found, Service) and found.update_status != record.update_status:
        return Update(record, version=found.version)
    return Update(record, spec_version=found.spec_version)


async def change_spec(
    cluster: ClusterCalls, found: Record, change: Callable[[Any], Any], wanted: Callable[[Record, Any], Record]
) -> Record:
    """Writes what `change` makes of this record's spec, as `wanted` puts it into the record; returns that, or the record as
    it is if there is nothing to change. If somebody else wrote meanwhile the change is made again of what is there now,
    unless they contradict each other: then it raises Conflict."""
    for _ in range(ATTEMPTS_MAX):
        spec = change(found.spec)
        if spec == found.spec:
            return found
        record = wanted(found, spec)
        try:
            await cluster.transact(Transaction((spec_update(found, record),)))
            return record
        except Conflict as error:
            conflict = error
            records = (await cluster.records(found.TABLE, consistency=Consistency.LINEARIZABLE)).records
            now = next((one for one in records if isinstance(one, type(found)) and one.id == found.id), None)
            if now is None or contradictions(found.spec, spec, now.spec):
                raise
            found = now
    raise conflict
