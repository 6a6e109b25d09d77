"""Reads the latest cluster state for a command, with a warning if it may be stale."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import trio
from msgspec import Struct

from swarmtui.client.elections import read_consistent
from swarmtui.commands.cluster.query.listings import RowFormat
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import TryLater
from swarmtui.commands.framework.output import Note
from swarmtui.objects.records import Cluster, Config, Node, Secret, Service, Task
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport, Power
from swarmtui.wire.node_calls import Consistency, Records
lazy from swarmtui.commands.framework.effects import TargetView
lazy from swarmtui.health.verdict import judge_services

if TYPE_CHECKING:
    from swarmtui import client
    from swarmtui.client.status import ClusterStatus
    from swarmtui.health.verdict import ServiceVerdict

HOST_TIMEOUT_S = 0.3


class TableSnapshot(Struct, frozen=True):
    """The records of some store tables, all read at the same log index."""

    index: int
    stale: bool
    nodes: tuple[Node, ...] = ()
    services: tuple[Service, ...] = ()
    tasks: tuple[Task, ...] = ()
    clusters: tuple[Cluster, ...] = ()  # the cluster's settings record, if requested
    responder_id: str = ""  # ID of the manager that responded
    values: tuple[Secret | Config, ...] = ()  # the secrets and configs
    frozen: str = ""  # why the records are stale despite a quorum: changes to tasks cannot be recorded

    @property
    def why_stale(self) -> str:
        """The reason why the records may be out of date, or "" if they are current."""
        if not self.stale:
            return ""
        return self.frozen or "no quorum: nothing changes until more managers come back"

    @property
    def node_names(self) -> dict[str, str]:
        return {node.id: node.name for node in self.nodes}

    def tasks_by_service(self) -> Mapping[str, Sequence[Task]]:
        """Group the tasks by service ID. A service without tasks maps to an empty list."""
        by_service: defaultdict[str, list[Task]] = defaultdict(list)
        for task in self.tasks:
            by_service[task.service_id].append(task)
        return by_service

    def verdicts(self) -> list[ServiceVerdict]:
        """Return each service with its tasks and an assessment of its health."""
        return judge_services(self.services, self.tasks, self.nodes)

    def row_format(self, context: Context, arguments: Arguments) -> RowFormat:
        is_untruncated = bool(arguments.if_declared("no_trunc"))
        return RowFormat(context.wall(), is_untruncated, self.stale, context.place.docker is not None)


async def fetch_for_listing(context: Context, arguments: Arguments, *tables: str) -> TableSnapshot:
    """Fetch tables for a listing, with a warning if they are stale. With --consistent, fail at once instead."""
    return await fetch(
        context, *tables, quiet=False, consistent=arguments.get_flag("consistent"), wait_for_leader=False
    )


async def fetch(
    context: Context,
    *tables: str,
    service_id: str = "",
    node_id: str = "",
    quiet: bool = True,
    consistent: bool = False,
    wait_for_leader: bool = True,
) -> TableSnapshot:
    """Read these tables from the local cluster or the Docker swarm. Raises TryLater if the read is refused.

    By default the result may be stale, and a warning says so unless `quiet` is set. A `consistent` read is
    linearizable, so it needs a leader. It waits for an election to end, unless `wait_for_leader` is false.
    """
    consistency = Consistency.LINEARIZABLE if consistent else Consistency.VIEW
    read = partial(context.state.records, *tables, service_id=service_id, node_id=node_id)
    if consistent and wait_for_leader:
        records = await read_consistent(read)
    else:
        records = await read(consistency=consistency)
    if records.refused:
        raise TryLater(records.refused)
    if records.stale and not quiet:
        context.out.show(Note(stale_warning(await context.state.status(), records)))
    return tables_from_records(records)


def tables_from_records(records: Records) -> TableSnapshot:
    all_records = records.records
    return TableSnapshot(
        index=records.index,
        stale=records.stale,
        nodes=tuple(record for record in all_records if isinstance(record, Node)),
        services=tuple(record for record in all_records if isinstance(record, Service)),
        tasks=tuple(record for record in all_records if isinstance(record, Task)),
        clusters=tuple(record for record in all_records if isinstance(record, Cluster)),
        responder_id=records.node,
        frozen=records.frozen,
        values=tuple(record for record in all_records if isinstance(record, Secret | Config)),
    )


def stale_warning(status: ClusterStatus, records: Records) -> str:
    if records.frozen:
        return f"stale: state as of index {records.index}, because {records.frozen}"
    quorum = status.quorum
    managers = f"{quorum.reachable} of {quorum.voters} managers reachable, {quorum.needed} needed"
    if quorum.reachable < quorum.needed:
        cause = "no quorum"
    elif status.leader:
        cause = "the majority's answer was late"
    else:
        cause = "no leader yet"
    return f"stale: {cause}, {managers}; state as of index {records.index}"


async def fetch_host_report(context: Context) -> HostReport | None:
    """Return None for a Docker swarm, and if the host does not respond."""
    with suppress(ExpectedError):
        return await context.cluster.host.report()
    return None


async def paused_nodes(cluster: client.Cluster) -> set[str]:
    """Return the IDs of the paused nodes, so that callers need not wait for them to respond."""
    with trio.move_on_after(HOST_TIMEOUT_S), suppress(ExpectedError):
        report = await cluster.host.report()
        return {node.node_id for node in report.nodes if node.power is Power.PAUSED}
    return set()


async def fetch_view(context: Context, *tables: str) -> TargetView:
    """Fetch the status and these tables concurrently, for resolving targets and predicting effects."""

    async def fetch_tables() -> TableSnapshot:
        if not tables:
            return TableSnapshot(0, stale=False)
        return await fetch(context, *tables)

    status, snapshot = await gather(context.state.status, fetch_tables)
    return TargetView(status, snapshot.nodes, snapshot.services, snapshot.tasks, snapshot.stale, context.wall())
