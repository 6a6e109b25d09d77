"""Builds what `status` prints from one poll of a local cluster."""

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from msgspec.structs import replace

from swarmtui.commands.cluster.query.quorum_advice import quorum_advice
from swarmtui.commands.cluster.query.service_addresses import addresses_of, summarize_addresses
from swarmtui.commands.cluster.query.status_text import format_status, status_json
from swarmtui.commands.cluster.query.views import TableSnapshot, tables_from_records
from swarmtui.commands.framework.advice import with_selection
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Document
from swarmtui.commands.workspace.selection.project import selecting_options
from swarmtui.health.notes import find_notes
from swarmtui.health.polled_facts import polled_facts, with_troubles
from swarmtui.health.problems import find_problems
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.dependencies import make_lookup, waits_for_port, why_not_running
from swarmtui.objects.health import is_unhealthy
from swarmtui.objects.states import TaskCause
from swarmtui.version import FIRST_RELEASE, OLDER, __version__, compare_versions

if TYPE_CHECKING:
    from swarmtui.health.status import ClusterStatus
    from swarmtui.health.troubles import Trouble
    from swarmtui.wire.host_calls import HostReport
    from swarmtui.wire.node_calls import Records


async def build_status(
    context: Context,
    status: ClusterStatus,
    records: Records | None,
    host: HostReport | None,
    failures: Sequence[Trouble] = (),
    *,
    told_elsewhere: Collection[str] = (),
) -> Document:
    """`failures` are the troubles that a wait has found, such as a failed check that no node has recorded.

    `told_elsewhere` names the services whose problem the text leaves to the error of that wait.
    """
    advice = await quorum_advice(context.cluster, status)
    tables = tables_from_records(records) if records is not None else TableSnapshot(0, False)
    verdicts = tables.verdicts()
    facts = with_troubles(polled_facts(status, tables.nodes, verdicts, host, context.wall()), failures)
    problems = find_problems(replace(facts, quorum_advice=advice, is_host_silent=host is None))
    waiting = _describe_waiting_services(tables, verdicts, context.wall()) if status.quorum.held else ()
    notes = find_notes(host, context.wall())
    summaries = {service.name: summarize_addresses(service) for service in tables.services}
    text = format_status(
        status, problems, advice, waiting, facts.faults, notes=notes, addresses=summaries, told_elsewhere=told_elsewhere
    )
    values = status_json(status, problems, notes, {service.name: addresses_of(service) for service in tables.services})
    return Document(values, with_selection(text + _upgrade_note(host), selecting_options(context.place)))


def _upgrade_note(host: HostReport | None) -> str:
    if host is None or compare_versions(host.version, __version__) != OLDER:
        return ""
    cluster_version = host.version or FIRST_RELEASE
    return (
        f"\nNOTE: the cluster runs an older swarmtui ({cluster_version}); upgrade it to {__version__} with: swarmtui up"
    )


def _describe_waiting_services(
    tables: TableSnapshot, verdicts: Sequence[ServiceVerdict], now: float
) -> tuple[str, ...]:
    """Describe what each service's tasks are waiting for, as in `api waits for db to be healthy`.

    The last line names the services that wait for an `up`, because it has held them back or has not selected them.
    """
    lookup = make_lookup(tables.services, tables.tasks, tables.nodes, now)
    waits = {verdict.convergence.no_node_note for verdict in verdicts} - {""}
    for task in tables.tasks:
        if is_unhealthy(task) or waits_for_port(task):  # its service's problem says so
            continue
        if why := why_not_running(task, lookup):
            verb = "is " if task.status.cause == TaskCause.AWAITS_HEALTH else ""
            waits.add(f"{task.service_name} {verb}{why}")
    lines = sorted(waits)
    if left_out := sorted(service.name for service in tables.services if service.left_out):
        lines.append(f"not started by up: {', '.join(left_out)}")
    return tuple(lines)
