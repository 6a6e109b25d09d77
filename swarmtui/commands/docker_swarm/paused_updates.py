"""Finds the failed updates on a Docker swarm that a change would resume."""

from collections.abc import Iterable, Mapping
from typing import Any

from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.health.verdict import ServiceVerdict, judge_services
from swarmtui.objects.records import Service


def is_paused(service: Mapping[str, Any]) -> bool:
    """Whether the service's last update or rollback is paused. Any write resumes it, even one that changes nothing."""
    return (service.get("UpdateStatus") or {}).get("State") in ("paused", "rollback_paused")


async def find_failed_updates(swarm: DockerSwarm, services: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return the names of the services, given as Docker's JSON, whose update is paused because it has failed."""
    paused_ids = {service["ID"] for service in services if is_paused(service)}
    if not paused_ids:
        return []
    snapshot = await swarm.snapshot(tasks=paused_ids)
    # The snapshot no longer shows a pause that is over.
    paused_services = (service for service in snapshot.services if service.id in paused_ids and _is_paused(service))
    verdicts = judge_services(paused_services, snapshot.tasks, snapshot.nodes)
    return [verdict.service.name for verdict in verdicts if not await _has_succeeded(swarm, verdict)]


def describe_resumption(name: str) -> str:
    return f"this resumes the paused update of {name}, which can then not be rolled back"


def resumption_hazard(name: str) -> Hazard:
    """For a change that is not meant to repair the update. It would stop more of the last good tasks."""
    advice = "first deploy a release that works, or end that update as status advises; see: swarmtui status"
    return Hazard(describe_resumption(name), advice)


def _is_paused(service: Service) -> bool:
    return service.update_status is not None and service.update_status.state.is_paused


async def _has_succeeded(swarm: DockerSwarm, verdict: ServiceVerdict) -> bool:
    if not verdict.convergence.has_done_its_work:
        return False
    check_failures = await swarm.container_ends.read_check_failures(verdict.completed_tasks)
    return not any(check_failures.values())
