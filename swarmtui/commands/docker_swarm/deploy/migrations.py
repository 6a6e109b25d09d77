"""What a deploy says about a file's migrations, and about who has the new release after a failure. No I/O."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from swarmtui.commands.docker_swarm.deploy.diff import Deployed, ServiceDiff
from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan
from swarmtui.docker_swarm.records import read_task_state
from swarmtui.docker_swarm.replacement import Replacement
from swarmtui.health.swarm_advice import KEEP_MIGRATION_ADVICE
from swarmtui.health.swarm_deploy import is_rolled_back
from swarmtui.health.swarm_rollback import judge_rollback
from swarmtui.health.troubles import Trouble
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.local_volumes import local_volumes
from swarmtui.objects.states import DependencyCondition, NodeState, TaskState
from swarmtui.project.export.dependencies import completion_dependencies
from swarmtui.project.export.stack_file import SwarmFile


def check_migrations(plan: DeployPlan, file: SwarmFile, specs: Mapping[str, Any]) -> None:
    """Warn of each awaited service that Docker may roll back after a success. `specs` would be posted, by name.

    It is an error if a stage needs that service, because the stage would then never be sent.
    """
    needed_names = _needed_migrations(plan)
    for name in sorted(_awaited_migrations(plan, file) & specs.keys()):
        config = specs[name].get("UpdateConfig") or {}
        tolerates_all_failures = config.get("MaxFailureRatio", 0) >= 1
        if config.get("FailureAction") == "rollback" and not tolerates_all_failures:
            findings = plan.errors if name in needed_names else plan.warnings
            findings.append(
                f"{name}: with failure_action rollback, Docker takes a quick success for a failed update, "
                f"and runs the previous release's migration after the new one; {KEEP_MIGRATION_ADVICE}"
            )


def find_running_jobs(plan: DeployPlan, file: SwarmFile, diffs: Iterable[ServiceDiff], deployed: Deployed) -> set[str]:
    """Return the unchanged jobs that a service needs, and whose run an earlier deploy has left under way.

    A deploy waits for that run. If it sent the job, Docker would stop the run and start another.
    """
    unchanged_jobs = {diff.name for diff in diffs if diff.replacement is Replacement.JOB and not diff.fields}
    names = set()
    for name in unchanged_jobs.intersection(map(plan.full_name, file.awaited_services)):
        tasks = deployed.tasks.get(deployed.services[name]["ID"], ())
        if any(map(_is_under_way, tasks)):
            names.add(name)
    return names


def _is_under_way(task: Mapping[str, Any]) -> bool:
    """Whether a node has this task of a job. With a health check, it may be `starting` for its whole run."""
    state = read_task_state(task["Status"]["State"])
    return task["DesiredState"] == "complete" and TaskState.ASSIGNED <= state <= TaskState.RUNNING


def stopped_migration_warnings(
    plan: DeployPlan, file: SwarmFile, diffs: Iterable[ServiceDiff], deployed: Deployed
) -> Iterator[str]:
    """Warn of each migration whose program runs now, and whose tasks the deploy replaces."""
    replaced = {diff.name for diff in diffs if diff.replacement not in (None, Replacement.NONE)}
    for name in sorted(replaced & _awaited_migrations(plan, file)):
        tasks = deployed.tasks.get(deployed.services[name]["ID"], ())
        if any(_is_running(task, deployed) for task in tasks):
            yield (
                f"{name}: this migration is still running, and the deploy will stop it, which may leave it half done; "
                "to avoid that, deploy once it has ended"
            )


def _is_running(task: Mapping[str, Any], deployed: Deployed) -> bool:
    """Whether the task's program runs. Docker lists a task on a node that is down as running too."""
    node = deployed.nodes.get(task.get("NodeID", ""))
    if node is None or node.status.state is NodeState.DOWN:
        return False
    return read_task_state(task["Status"]["State"]) in (TaskState.STARTING, TaskState.RUNNING)


def _awaited_migrations(plan: DeployPlan, file: SwarmFile) -> set[str]:
    return {plan.full_name(dependency.service) for _, dependency in completion_dependencies(file.dependencies)}


def _needed_migrations(plan: DeployPlan) -> set[str]:
    """Return the services without whose completion a stage is not sent."""
    dependencies = (dependency for stage in plan.stages for dependency in stage.dependencies if dependency.required)
    return {dependency.service for dependency in dependencies if dependency.condition is DependencyCondition.COMPLETED}


def find_released_services(plan: DeployPlan, file: SwarmFile, diffs: Iterable[ServiceDiff]) -> set[str]:
    """Return the services that belong to the new release: those that get new tasks, or wait for a migration.

    The latter count even if they are unchanged, because an earlier attempt to deploy may have updated them.
    """
    changed = {diff.name for diff in diffs if diff.replacement is not Replacement.NONE}
    return changed | {plan.full_name(key) for key, _ in completion_dependencies(file.dependencies)}


def with_new_release(
    trouble: Trouble, released: Collection[str], verdicts: Sequence[ServiceVerdict], migrations: Collection[str]
) -> Trouble:
    """If a migration has failed or Docker has rolled a service back, add which `released` services are ahead of it."""
    is_migration = trouble.service in migrations
    failed = (verdict.service for verdict in verdicts if verdict.service.name == trouble.service)
    if not is_migration and not any(map(is_rolled_back, failed)):
        return trouble
    ahead = [
        verdict
        for verdict in verdicts
        if verdict.service.name in released and verdict.service.name != trouble.service and _has_new_tasks(verdict)
    ]
    if not ahead:
        return trouble
    names = ", ".join(verdict.service.name for verdict in ahead)
    verb = "has" if len(ahead) == 1 else "have"
    fact = f"already {verb} the new release" if is_migration else "kept the new release"
    advice = f"{names} {fact}; {trouble.see}"
    servers = (verdict for verdict in ahead if verdict.service.name not in migrations)
    if revertible := [verdict.service.name for verdict in servers if _may_roll_back(verdict)]:
        condition = "the previous version suits the schema" if migrations else "their versions must match"
        advice += (
            f"; if {condition}, you can roll back {', '.join(revertible)} meanwhile, "
            f"for example: swarmtui service rollback {revertible[0]}"
        )
    return replace(trouble, see=advice)


def _may_roll_back(verdict: ServiceVerdict) -> bool:
    """Whether to suggest its rollback. That of a database could start a version that is too old for its data."""
    service = verdict.service
    if service.is_job or local_volumes(service.spec):
        return False
    return judge_rollback(service, verdict.tasks, verdict.nodes).is_advised


def _has_new_tasks(verdict: ServiceVerdict) -> bool:
    """Whether tasks of the deployed spec exist. They may well be crashing, for lack of the new schema."""
    return not is_rolled_back(verdict.service) and any(slot.attempts for slot in verdict.slots)
