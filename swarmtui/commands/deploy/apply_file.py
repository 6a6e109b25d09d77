"""Writes a project's changed services to a running cluster, and reports what was written or rejected."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from swarmtui.agent.task.volumes import make_volumes
from swarmtui.commands.deploy.apply_secrets import store_values
from swarmtui.commands.deploy.port_choice import with_chosen_ports
from swarmtui.commands.deploy.port_moves import refuse_port_of_orphan, release_ports
from swarmtui.commands.deploy.service_changes import (
    Change,
    Changes,
    Recreation,
    describe_service_differences,
    ended_service_tasks,
    group_by_shared_ports,
    plan_changes,
)
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Failure, Line, Note
from swarmtui.commands.query.views import Tables, fetch
from swarmtui.datadir.markers.recreate import record_container_token
from swarmtui.health.convergence import compute_convergence
from swarmtui.objects.operations import Transaction
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.specs import ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.util.errors import ExpectedError

ATTEMPTS_MAX = 5  # attempts to apply the file while other clients write the same services


def _completed_services(tables: Tables) -> set[str]:
    by_service = tables.tasks_by_service()
    standings = (
        compute_convergence(one, by_service[one.id], tables.nodes) for one in tables.services if not one.schedule
    )
    return {one.service for one in standings if one.ended >= one.wanted > 0 and not one.failures}


async def apply_file(
    context: Context,
    file: ClusterFile,
    reset: Collection[str],
    stack: str = "",
    *,
    rerun: bool = True,
    renewal: Renewal = NO_RENEWAL,
    recreations: Mapping[str, Recreation] = {},
    no_deps: bool = False,
) -> int:
    """Apply the file's secrets, configs and services, and return how many were rejected.

    With `rerun`, completed services run again, as with Compose's `up`.
    """
    async with store_values(context, file.services, file.sources) as stored:
        for text in stored.refused:
            context.out.show(Failure(text))
        others = (*file.others, *file.services)
        refused = await apply_services(
            context,
            stored.services,
            others,
            reset,
            stack,
            rerun=rerun,
            renewal=renewal,
            recreations=recreations,
            no_deps=no_deps,
        )
        return len(stored.refused) + refused


async def apply_services(
    context: Context,
    wanted: Mapping[str, ServiceSpec],
    others: Collection[str] = (),
    reset: Collection[str] = (),
    stack: str = "",
    *,
    rerun: bool = True,
    renewal: Renewal = NO_RENEWAL,
    recreations: Mapping[str, Recreation] = {},
    no_deps: bool = False,
) -> int:
    """Write the changed services, report each one, and return how many were rejected.

    After a conflict with another client, such as a second `up`, the changes are computed again and retried.
    """
    wanted = await with_chosen_ports(context, wanted)
    if not stack:
        await refuse_port_of_orphan(context, wanted, others)
        await release_ports(context, wanted)
    processes = (spec.task_template for spec in wanted.values() if not spec.task_template.is_container)
    make_volumes(context.cluster.directory, [one.container_spec for one in processes])
    refused: list[str] = []
    refused_for: Changes | None = None
    for _ in range(ATTEMPTS_MAX):
        tables = await fetch(context, "service", "task", "node", consistent=True)
        kept = set() if rerun else _completed_services(tables)
        ended = {name: tasks for name, tasks in ended_service_tasks(tables).items() if name not in kept}
        changes = plan_changes(
            wanted,
            tables.services,
            ended=ended,
            reset=reset,
            renewal=renewal,
            recreations=recreations,
            no_deps=no_deps,
        )
        if changes == refused_for:
            break  # the cluster has not changed, so a retry would be rejected too
        errors = await _write_changes(context, changes.write)
        refused = [f"{name}: {error}" for name, error in errors.items()]
        recreations = {name: one for name, one in recreations.items() if name in errors}  # each happens only once
        if not refused:
            break
        refused_for = changes
    refused += changes.refused
    for text in describe_service_differences(wanted, (await fetch(context, "service")).services) if not refused else ():
        context.out.show(Note(text))
    for name in sorted(kept.intersection(wanted) - {change.file.name for change in changes.write}):
        context.out.show(Note(f"{name} has already completed; to run it again: swarmtui start {name}"))
    for text in refused:
        context.out.show(Failure(text))
    return len(refused)


async def _write_changes(context: Context, changes: Sequence[Change]) -> dict[str, str]:
    """Write the changes and return the errors by service name.

    If any service publishes a port, try a single transaction first, so that tasks start with all addresses known. The
    fallback is one transaction per group, so that a rejected service does not block the rest.
    """
    groups = group_by_shared_ports(changes)
    if len(groups) > 1 and any(change.ports for change in changes):
        refused = await _write_transaction(context, [change for group in groups for change in group])
        if not refused:
            return {}
    return {name: text for group in groups for name, text in (await _write_transaction(context, group)).items()}


async def _write_transaction(context: Context, group: Sequence[Change]) -> dict[str, str]:
    """Write the changes in one transaction. If it is rejected, return an error message for each service."""
    try:
        await context.cluster.transact(Transaction(tuple(change.operation for change in group)))
    except ExpectedError as error:
        if not error.is_refusal:
            raise
        return {change.wanted.name: str(error) for change in group}
    for change in group:
        name = change.wanted.name
        if change.reviving or not change.keeps_spec:
            context.out.show(Line(str(change)))
            if change.reverted_keys:
                keys = ", ".join(change.reverted_keys)
                context.out.show(Note(f"{name}: the file overrides manual changes to: {keys}"))
        if change.recreation is not None:
            if name in change.renewal.names and change.wanted.task_template.is_container:
                # A cluster that still runs 0.7.0 or older ignores the token in the record.
                record_container_token(context.cluster.directory, name, change.renewal.token)
            if change.recreation.report:
                context.out.show(Line(change.recreation.report))
    return {}
