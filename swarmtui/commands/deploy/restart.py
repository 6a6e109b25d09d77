"""Restarts services and waits for them. A restart replaces the tasks but not the spec version (`objects.updates`)."""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.query.convergence import compute_convergence, paused_update_advice
from swarmtui.commands.query.targets import find_service
from swarmtui.commands.query.views import fetch
from swarmtui.commands.waiting.services import wait_for_changed_services, wait_for_services
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.dependencies import dependency_graph, topological_groups
from swarmtui.objects.records import Service
from swarmtui.objects.secret_references import service_references
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.updates import Phase, apply_restart, phase_of


async def restart_service(context: Context, name: str, *, has_new_image: bool) -> Service:
    """Request a restart for `watch` without waiting. A paused update is retried, because the files have changed."""
    from swarmtui.client.changes import change_service

    def change(service: Service) -> Service:
        return apply_restart(attrs.evolve(service, image_id="") if has_new_image else service)

    return await change_service(context.cluster, find_service(name, (await fetch(context, "service")).services), change)


async def spec_for_restart(context: Context, service: Service) -> ServiceSpec:
    """Return the spec for a start or restart. For a Compose container, reread its secret and config files."""
    if not is_compose_container(service.spec.task_template) or not any(service_references(service.spec)):
        return service.spec
    from swarmtui.commands.deploy.current_files import upload_changed_files  # loads the project's parsers

    return await upload_changed_files(context, service.spec)


class Restarts:
    """The restarts of one command.

    All are requested before any is awaited. Otherwise a service that the leader restarts along with its dependency
    would be restarted twice.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._written: list[Service] = []

    async def request(self, service: Service) -> None:
        from swarmtui.client.changes import change_service

        await self._refuse_if_update_paused(service)
        spec = await spec_for_restart(self._context, service)

        def change(current: Service) -> Service:
            return apply_restart(current, spec if current.spec == service.spec else None)

        self._written.append(await change_service(self._context.cluster, service, change))

    async def wait(self) -> None:
        """Wait for the restarted services and the dependents that restart too. Raises CommandFailed if one fails."""
        if self._written:
            await wait_for_changed_services(self._context, self._written)
            services = (await fetch(self._context, "service")).services
            await wait_for_services(self._context, _restarted_dependents(self._written, services))

    async def _refuse_if_update_paused(self, service: Service) -> None:
        """Raise CommandFailed if an update is paused halfway: a restart would give every task the failed spec."""
        if service.restarted or phase_of(service) not in (Phase.PAUSED, Phase.ROLLBACK_PAUSED):
            return
        tables = await fetch(self._context, "task", "node", service_id=service.id)
        standing = compute_convergence(service, tables.tasks, tables.nodes)
        if standing.outdated or standing.kept:
            raise CommandFailed(
                f"cannot restart {service.name}: its update is paused, and the tasks that still run the "
                f"other version would get the one that failed; {paused_update_advice(service, tables.tasks, standing)}"
            )


def _restarted_dependents(restarted: Sequence[Service], services: Sequence[Service]) -> list[str]:
    """Return the IDs of the services that the leader restarts along with `restarted`, in dependency order."""
    by_name = {service.name: service for service in services}
    names = {service.name for service in restarted}
    found = []
    for group in topological_groups(by_name, dependency_graph(service.spec for service in services)):
        for service in (by_name[name] for name in group if name not in names):
            restarts_too = any(one.restart and one.service in names for one in service.spec.depends_on)
            if not service.stopped and not service.is_job and restarts_too:
                names.add(service.name)
                found.append(service.id)
    return found
