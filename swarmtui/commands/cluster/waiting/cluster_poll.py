"""One look at a whole local cluster, from which a wait gets the same list of problems as `status`."""

from collections.abc import Sequence
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.commands.cluster.query.problems import LATE_HOST_S
from swarmtui.commands.cluster.query.views import TableSnapshot, tables_from_records
from swarmtui.commands.cluster.waiting.confirmed_tables import fetch_confirmed
from swarmtui.commands.framework.context import Context
from swarmtui.health.polled_facts import polled_facts, with_troubles
from swarmtui.health.problems import Problem, find_problems
from swarmtui.health.status import ClusterStatus, with_counts
from swarmtui.health.troubles import Trouble
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport
from swarmtui.wire.node_calls import Records
lazy from swarmtui.client.cluster import Cluster


class ClusterPoll(Struct, frozen=True):
    status: ClusterStatus
    tables: TableSnapshot
    verdicts: Sequence[ServiceVerdict]
    time: float  # on the wall clock

    def list_problems(self, host: HostReport | None, failures: Sequence[Trouble] = ()) -> Sequence[Problem]:
        """List the problems. Only the wait knows some of its `failures`, such as a rollback."""
        facts = polled_facts(self.status, self.tables.nodes, self.verdicts, host, self.time)
        return find_problems(replace(with_troubles(facts, failures), is_host_silent=host is None))


async def poll_status(cluster: Cluster) -> tuple[ClusterStatus, Records | None, HostReport | None]:
    """Poll the cluster, and give a host that is late a little more time."""
    status, records, host = await cluster.status_with_sources()
    with suppress(ExpectedError):
        host = host or await cluster.host.report(LATE_HOST_S)
    return status, records, host


async def poll_cluster(context: Context) -> tuple[ClusterPoll, HostReport | None]:
    status, records, host = await poll_status(context.cluster)
    return await complete_poll(context, status, records), host


async def complete_poll(context: Context, status: ClusterStatus, records: Records | None) -> ClusterPoll:
    """Judge the services. A status waits only briefly for its records, so on a busy machine they are fetched here."""
    if records:
        tables = tables_from_records(records)
    else:
        tables = await fetch_confirmed(context)
        status = with_counts(status, tables.nodes, tables.services, tables.tasks)
    return ClusterPoll(status, tables, tables.verdicts(), context.wall())
