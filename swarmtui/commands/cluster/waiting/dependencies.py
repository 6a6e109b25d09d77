"""Finds what a waiting command has to wait for because of `depends_on`.

A one-shot service is one that others wait for until it has completed, such as a migration.
"""

from collections.abc import Callable, Collection, Iterable, Sequence

from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting.blocked_starts import BlockedStarts
from swarmtui.commands.cluster.waiting.polling import STALL_TIMEOUT_S, Poller
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import WaitProgress
from swarmtui.health.obstacles import diagnose_unmet, unmet_services
from swarmtui.health.troubles import TroubleKind
from swarmtui.objects.dependencies import (
    Condition,
    RecordLookup,
    make_lookup,
    names_to_complete,
    seconds_until_met,
)
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import Dependency
from swarmtui.objects.states import TaskState

_FATAL_KINDS = (TroubleKind.PAUSED, TroubleKind.CRASHING, TroubleKind.NOT_STARTING, TroubleKind.FAILED)


async def wait_for_one_shots(context: Context, service_ids: Sequence[str], *, quiet: bool) -> None:
    """Wait for the one-shot services in `service_ids` that others in the list depend on. Raises CommandFailed."""

    def unfinished(all_services: Sequence[Service], lookup: RecordLookup) -> set[str]:
        services = [service for service in all_services if service.id in service_ids]
        return unfinished_one_shots(services, lookup) & {service.name for service in services}

    await _wait_until_completed(context, unfinished, quiet=quiet)


async def wait_for_migrations(context: Context, names: Collection[str]) -> None:
    """Wait for those of these services that any other waits for until they complete. Raises CommandFailed."""

    def unfinished(services: Sequence[Service], lookup: RecordLookup) -> set[str]:
        migrations = names_to_complete(services).intersection(names)
        return {name for name in migrations if seconds_until_met(Dependency(name, Condition.COMPLETED), lookup) > 0}

    if names:
        await _wait_until_completed(context, unfinished, quiet=False)


async def _wait_until_completed(
    context: Context, unfinished: Callable[[Sequence[Service], RecordLookup], set[str]], *, quiet: bool
) -> None:
    poller = Poller()
    blocked_starts = BlockedStarts(context.wall())
    async for _ in poller:
        tables = await fetch(context, "service", "task", "node")
        lookup = make_lookup(tables.services, tables.tasks, tables.nodes, context.wall())
        names = unfinished(tables.services, lookup)
        if not names:
            return
        one_shots = [service for service in tables.services if service.name in names]
        first_name = min(names)
        _raise_if_failed(one_shots, tables, lookup)
        for one_shot in one_shots:
            await blocked_starts.fail_if_waiting(context, one_shot, lookup, tables.nodes)
        if not quiet:
            context.out.show(
                WaitProgress(first_name, (), 0, 1, text=f"waiting for {first_name} to complete", word="completed")
            )
        is_running = not tables.stale and is_any_service_running(names, lookup)
        poller.observe(_tasks_of(one_shots, lookup), is_one_shot_running=is_running)
        poller.expect_change(context.connected_cluster, tables.index)
        if poller.has_stalled(STALL_TIMEOUT_S):
            raise CommandFailed(f"{first_name} has not completed", advice=f"see: swarmtui service ps {first_name}")


def observe_with_dependencies(poller: Poller, service: Service, tables: TableSnapshot, lookup: RecordLookup) -> None:
    """Record a poll of a service, with the progress of its unmet dependencies. Raises CommandFailed if one fails."""
    dependencies = _unmet_dependencies(service, lookup)
    _raise_if_failed(dependencies, tables, lookup)
    one_shots = unfinished_one_shots([service, *dependencies], lookup) if dependencies and not tables.stale else set()
    tasks = _tasks_of([service, *dependencies], lookup)
    poller.observe(
        tasks, tables.stale, service.spec_version, is_one_shot_running=is_any_service_running(one_shots, lookup)
    )


def unfinished_one_shots(dependents: Iterable[Service], lookup: RecordLookup) -> set[str]:
    """Return the names of the unfinished one-shot services that `dependents` depend on.

    This includes dependents that are already running, because Compose's `up` also waits for a rerun of a migration.
    """
    dependencies = (dependency for service in dependents if not service.wants_none for dependency in service.awaited)
    on_completion = (dependency for dependency in dependencies if dependency.condition is Condition.COMPLETED)
    return {dependency.service for dependency in on_completion if seconds_until_met(dependency, lookup) > 0}


def is_any_service_running(names: Iterable[str], lookup: RecordLookup) -> bool:
    services = filter(None, map(lookup.service, names))
    tasks = (task for service in services for task in lookup.tasks(service.id))
    return any(task.status.state is TaskState.RUNNING and task.desired_state is TaskState.RUNNING for task in tasks)


def _unmet_dependencies(service: Service, lookup: RecordLookup) -> list[Service]:
    """Return the service's unmet dependencies, or [] if none of its tasks is held back."""
    is_held_back = any(task.desired_state is TaskState.READY for task in lookup.tasks(service.id))
    return unmet_services(service, lookup) if is_held_back else []


def _raise_if_failed(services: Iterable[Service], tables: TableSnapshot, lookup: RecordLookup) -> None:
    for service in services:
        trouble = diagnose_unmet(service, lookup, tables.nodes)
        if trouble is not None and trouble.kind in _FATAL_KINDS:
            raise CommandFailed(str(trouble))


def _tasks_of(services: Iterable[Service], lookup: RecordLookup) -> list[Task]:
    return [*lookup.tasks(service.id) for service in services]
