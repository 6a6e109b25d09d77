"""What a deploy says about a file's migrations, and about who has the new release after a failure. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from swarmtui.commands.docker_swarm.deploy.diff import ServiceDiff
from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan
from swarmtui.docker_swarm.replacement import Replacement
from swarmtui.health.swarm_advice import KEEP_MIGRATION_ADVICE
from swarmtui.health.troubles import Trouble
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.records import Service
from swarmtui.project.export.stack_file import SwarmFile


def migration_warnings(plan: DeployPlan, file: SwarmFile, specs: Mapping[str, Any]) -> Iterator[str]:
    """Warn of each awaited service that Docker may roll back after a success. `specs` would be posted, by name."""
    awaited_names = {plan.full_name(dependency.awaited) for dependency in file.completion_dependencies}
    for name in sorted(awaited_names & specs.keys()):
        config = specs[name].get("UpdateConfig") or {}
        tolerates_all_failures = config.get("MaxFailureRatio", 0) >= 1
        if config.get("FailureAction") == "rollback" and not tolerates_all_failures:
            yield (
                f"{name}: with failure_action rollback, Docker takes a quick success for a failed update, "
                f"and runs the previous release's migration after the new one; {KEEP_MIGRATION_ADVICE}"
            )


def find_released_services(plan: DeployPlan, file: SwarmFile, diffs: Iterable[ServiceDiff]) -> set[str]:
    """Return the services that belong to the new release: those that get new tasks, or wait for a migration.

    The latter count even if they are unchanged, because an earlier attempt to deploy may have updated them.
    """
    changed = {diff.name for diff in diffs if diff.replacement is not Replacement.NONE}
    return changed | {plan.full_name(dependency.service) for dependency in file.completion_dependencies}


def with_new_release(
    trouble: Trouble, released: Collection[str], verdicts: Sequence[ServiceVerdict], migrations: Collection[str]
) -> Trouble:
    """If a migration has failed or Docker has rolled a service back, add which `released` services are ahead of it."""
    is_migration = trouble.service in migrations
    failed = (verdict.service for verdict in verdicts if verdict.service.name == trouble.service)
    if not is_migration and not any(map(is_rolled_back, failed)):
        return trouble
    services = [
        verdict.service
        for verdict in verdicts
        if verdict.service.name in released and verdict.service.name != trouble.service and _has_new_tasks(verdict)
    ]
    if not services:
        return trouble
    names = ", ".join(service.name for service in services)
    verb = "has" if len(services) == 1 else "have"
    fact = f"already {verb} the new release" if is_migration else "kept the new release"
    advice = f"{names} {fact}; {trouble.see}"
    servers = (service for service in services if service.name not in migrations)
    if revertible := [service.name for service in servers if _has_previous_version(service)]:
        condition = "the previous version suits the schema" if migrations else "their versions must match"
        advice += (
            f"; if {condition}, you can roll back {', '.join(revertible)} meanwhile, "
            f"for example: swarmtui service rollback {revertible[0]}"
        )
    return replace(trouble, see=advice)


def is_rolled_back(service: Service) -> bool:
    """Whether Docker has returned to the previous spec. A deploy clears the status of any earlier update."""
    return service.update_status is not None and service.update_status.state.is_rollback


def _has_previous_version(service: Service) -> bool:
    """Whether a rollback would run other tasks. A second deploy of the same file overwrites the spec to return to."""
    previous = service.previous_spec
    return not service.is_job and previous is not None and previous.task_template != service.spec.task_template


def _has_new_tasks(verdict: ServiceVerdict) -> bool:
    """Whether tasks of the deployed spec exist. They may well be crashing, for lack of the new schema."""
    return not is_rolled_back(verdict.service) and any(slot.attempts for slot in verdict.slots)
