"""Restarts services and waits for them. A restart replaces the tasks but not the spec version (`objects.updates`)."""

from collections.abc import Collection, Sequence

import attrs

from swarmtui.client import power
from swarmtui.client.changes import change_service
from swarmtui.client.power_plan import KeptDown, refuse_if_kept_down, refuse_unsafe_restart
from swarmtui.commands.cluster.query.targets import as_command_errors, find_service
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.resources.piped_env import refresh_piped_env
from swarmtui.commands.cluster.waiting.dependencies import wait_for_one_shots
from swarmtui.commands.cluster.waiting.ending import AwaitedService
from swarmtui.commands.cluster.waiting.services import wait_for_changed_services, wait_for_services
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line
from swarmtui.commands.local.ports.taken.by_program import refuse_if_port_is_taken
from swarmtui.health.obstacles import ObstacleRecords
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.dependencies import dependency_graph, starting_order, topological_groups, waits_for_port
from swarmtui.objects.records import Service
from swarmtui.objects.secret_references import service_references
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.updates import apply_recreate
lazy from swarmtui.commands.cluster.services.current_files import upload_changed_files


async def restart_service(context: Context, name: str, *, new_image_id: str) -> Service:
    """Request a restart for `watch` without waiting. A paused update is retried, because the files have changed.

    The service is pinned to `new_image_id`, if one was just built, because another checkout may reuse its name.
    """
    tables = await fetch(context, "service", "task")
    service = find_service(name, tables.services)
    for task in tables.tasks:
        if task.service_id == service.id and waits_for_port(task):  # its successor will read the changed files
            raise CommandFailed(f"not restarted, because it {task.status.error}")
    if not service.stopped and not service.schedule:  # these get no task now
        await refuse_if_successors_would_wait(context, service, tables)
    spec = await spec_for_restart(context, service)

    def change(current: Service) -> Service:
        pinned = attrs.evolve(current, image_id=new_image_id or current.image_id)
        return apply_recreate(pinned, spec if current.spec == service.spec else None)

    return await change_service(context.cluster, service, change)


async def refuse_if_successors_would_wait(
    context: Context, service: Service, view: ObstacleRecords, restarted_ids: Collection[str] = ()
) -> None:
    """Raise CommandFailed if a taken port would keep the service down, or a dependent that restarts along with it."""
    for restarted in (service, *_restarted_dependents([service], list(view.services))):
        await refuse_if_port_is_taken(context, restarted.id, view, restarted_ids)


async def spec_for_restart(context: Context, service: Service) -> ServiceSpec:
    """Return the spec for a start or restart, after rereading a piped `.env` or a Compose container's value files."""
    refresh_piped_env(context.cluster.directory, context.cluster.manifest.id, service.spec)
    if not is_compose_container(service.spec.task_template) or not any(service_references(service.spec)):
        return service.spec
    return await upload_changed_files(context, service)


class Restarts:
    """The restarts of one command.

    All are requested before any is awaited. Otherwise a service that the leader restarts along with its dependency
    would be restarted twice. The exception is a service that a failing dependency would keep down: its turn comes after
    the others, which may have cured that dependency.
    """

    def __init__(self, context: Context, target_ids: Collection[str]) -> None:
        self._context = context
        self.target_ids = target_ids  # all services that the command restarts, also the stopped ones
        self._written: list[Service] = []  # the services whose restart was requested and has not been awaited yet
        self._restarted_names: set[str] = set()  # the names of all that were ever in `_written`
        self._postponed: dict[str, Service] = {}  # by name, the services that a failing dependency would keep down
        self._ended_ids: set[str] = set()  # the services whose tasks had all ended before this command

    async def request(self, service: Service, view: TargetView) -> None:
        """Restart a service that is not stopped, now or in `wait`. `view` is from before this command's changes."""
        live_ids = {task.service_id for task in view.tasks if not task.status.state.is_terminal}
        self._ended_ids = {task.service_id for task in view.tasks} - live_ids
        with as_command_errors():
            try:
                refuse_unsafe_restart(view, service, self._context.wall())
            except KeptDown:
                self._postponed[service.name] = service
                return
        await self._write(service, view)

    async def _write(self, service: Service, view: ObstacleRecords) -> None:
        await refuse_if_successors_would_wait(self._context, service, view, self.target_ids)
        spec = await spec_for_restart(self._context, service)
        self._written.append(await power.restart_service(self._context.cluster, service, spec))
        self._restarted_names.add(service.name)
        self._context.out.show(Line(service.name))

    async def wait(self) -> list[AwaitedService]:
        """Wait for the restarted services and the dependents that restart too. Raises CommandFailed if one fails."""
        awaited = await self._wait_for_written()
        graph = dependency_graph(service.spec for service in self._postponed.values())
        for group in topological_groups(self._postponed, graph):
            await self._wait_for_rerun_one_shots(group)
            tables = await fetch(self._context, "service", "task", "node")
            for service in tables.services:
                # A service whose spec has changed was restarted by the leader, along with its dependency.
                if service.name in group and service.spec == self._postponed[service.name].spec:
                    with as_command_errors():
                        refuse_if_kept_down(tables, service, self._context.wall())
                    await self._write(service, tables)
            awaited += await self._wait_for_written()
        return awaited

    async def _wait_for_written(self) -> list[AwaitedService]:
        written = self._written
        self._written = []
        if not written:
            return []
        awaited = await wait_for_changed_services(self._context, written)
        # The leader does not run an ended dependent again, so its last result says nothing about this restart.
        tables = await fetch(self._context, "service")
        services = [service for service in tables.services if service.id not in self._ended_ids]
        awaited += await wait_for_services(self._context, _restarted_dependents(written, services), until_updated=True)
        return awaited

    async def _wait_for_rerun_one_shots(self, names: Sequence[str]) -> None:
        """Wait for the migrations that these services need, because one that has just failed may fail again."""
        needed = {dependency.service for name in names for dependency in self._postponed[name].spec.depends_on}
        services = (await fetch(self._context, "service")).services
        ids = [
            service.id
            for service in services
            if service.name in names or service.name in needed & self._restarted_names
        ]
        await wait_for_one_shots(self._context, ids, quiet=False)


def _restarted_dependents(restarted: Sequence[Service], services: Sequence[Service]) -> list[Service]:
    """Return the services that the leader restarts along with `restarted`, in dependency order."""
    names = {service.name for service in restarted}
    dependents = []
    for group in starting_order(services):
        for service in group:
            if service.name in names:
                continue
            restarts_too = any(
                dependency.restart and dependency.service in names for dependency in service.spec.depends_on
            )
            if not service.stopped and not service.is_job and restarts_too:
                names.add(service.name)
                dependents.append(service)
    return dependents
