"""Plans a deploy, and checks it against the swarm before anything is changed.

All steps add their findings to one `DeployPlan`, and each needs what the earlier ones have put there:

    1. `draft_plan`         completes the stack file, with its stages, removals, secrets and images
    2. `settle_specs`       asks docker for the specs, and adds the pins and labels that depend on them
    3. `_check_specs`       checks those specs, which no longer change
    4. `_choose_unsent`     finds the services that are left alone
    5. `_check_sending`     checks what depends on whether a service is sent
    6. `_settle_diffs`      notes that the unsent services keep their tasks
    7. `_build_report`      describes the changes, so no later step may add one
    8. `_check_resources`   checks the volumes and networks

An error in the first step ends the deploy at once, because docker may be unable to read the stack file. An unset
variable even ends that step, unless the user accepts the risk: the other checks would only report its consequences.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from pathlib import Path

import attrs

from swarmtui.commands.docker_swarm.deploy.checks import (
    check_networks,
    check_specs,
    check_volume_subpaths,
    placement_warnings,
)
from swarmtui.commands.docker_swarm.deploy.diff import (
    Deployed,
    ServiceDiff,
    find_stalled_updates,
    without_replacements,
)
from swarmtui.commands.docker_swarm.deploy.draft import draft_plan
from swarmtui.commands.docker_swarm.deploy.images import (
    Registries,
    login_renewal_warnings,
)
from swarmtui.commands.docker_swarm.deploy.inputs import DeployInputs
from swarmtui.commands.docker_swarm.deploy.migrations import (
    check_migrations,
    find_running_jobs,
    stopped_migration_warnings,
)
from swarmtui.commands.docker_swarm.deploy.naming import NodeNamer
from swarmtui.commands.docker_swarm.deploy.plan import (
    DeployPlan,
)
from swarmtui.commands.docker_swarm.deploy.preview import Preview
from swarmtui.commands.docker_swarm.deploy.release import Release
from swarmtui.commands.docker_swarm.deploy.report import DeployReport
from swarmtui.commands.docker_swarm.deploy.secrets import (
    ValueChanges,
    ValueReader,
)
from swarmtui.commands.docker_swarm.deploy.send import (
    CheckedDeploy,
    docker_warnings,
)
from swarmtui.commands.docker_swarm.deploy.settled_specs import Comparison, settle_specs
from swarmtui.commands.docker_swarm.deploy.translation import Translated
from swarmtui.commands.docker_swarm.deploy.unchanged import find_unchanged, is_new_release
from swarmtui.commands.docker_swarm.deploy.volumes import DeployPins, check_volumes
from swarmtui.commands.docker_swarm.paused_updates import describe_resumption, find_failed_updates, resumption_hazard
from swarmtui.commands.docker_swarm.volumes.images import has_digest
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.risk import ACCEPT_RISK
from swarmtui.commands.framework.output import Failure, Note
from swarmtui.commands.workspace.selection.files import PIPED_NAME
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.engine import version_numbers
from swarmtui.health.stalled_update import repeated_deploy_warning


async def prepare_deploy(
    context: Context,
    arguments: Arguments,
    project: Translated,
    reader: ValueReader,
    namer: NodeNamer,
    shown_warnings: Sequence[str],
) -> CheckedDeploy:
    """Plan and check the deploy. Print errors and new warnings, and raise CommandFailed if there are errors."""
    services = {service["Spec"]["Name"]: service for service in await context.swarm.get_unredacted("/services")}
    inputs = DeployInputs(context, project, services, Registries(context.swarm, context.place.environment), namer)
    plan, values = await draft_plan(inputs, arguments, reader)
    try:
        checked = None if plan.errors else await _check_plan(inputs, arguments, plan, values)
    finally:  # a warning may explain why a step has raised an error
        for warning in plan.warnings:
            if warning not in shown_warnings:
                context.out.show(Note(warning))
    if checked is None:  # the plan has an error or an unaccepted hazard
        for refusal in _refusals(plan, arguments):
            context.out.show(Failure(refusal))
        raise CommandFailed(f"cannot deploy stack {plan.stack}; nothing was changed")
    return checked


async def _check_plan(
    inputs: DeployInputs, arguments: Arguments, plan: DeployPlan, values: ValueChanges
) -> CheckedDeploy | None:
    """Run steps 2 to 8. Return None if they find an error, or a hazard that the user has not accepted."""
    project = inputs.project
    comparison, pin_writes = await settle_specs(inputs, arguments, plan, values)
    _check_specs(inputs, plan, comparison.preview)
    unsent = _choose_unsent(project, plan, comparison, pin_writes)
    paused = await _check_sending(inputs, arguments, plan, comparison, unsent)
    comparison = _settle_diffs(project, plan, comparison, unsent)
    report = _build_report(inputs.context, project, plan, comparison)
    pin_writes = await _check_resources(inputs, arguments, plan, comparison, pin_writes)
    if _refusals(plan, arguments):
        return None
    plan.warnings += [hazard.problem for hazard in plan.hazards]
    deployed = comparison.deployed
    release = Release(comparison.preview.specs, deployed.services, deployed.form, unsent)
    return CheckedDeploy(plan, values, comparison.preview, report, release, paused, pin_writes)


def _refusals(plan: DeployPlan, arguments: Arguments) -> list[str]:
    hazards = () if arguments.get(ACCEPT_RISK) else plan.hazards
    return [*plan.errors, *(hazard.refusal for hazard in hazards)]


def _check_specs(inputs: DeployInputs, plan: DeployPlan, preview: Preview) -> None:
    plan.warnings += docker_warnings(preview)
    check_migrations(plan, inputs.project.file, preview.specs)
    check_specs(plan, preview, version_numbers(inputs.context.swarm.api_version))


def _choose_unsent(project: Translated, plan: DeployPlan, comparison: Comparison, pin_writes: DeployPins) -> set[str]:
    """Return the services that `docker` does not send, and list the running jobs that the deploy waits for."""
    running_jobs = find_running_jobs(plan, project.file, comparison.diffs, comparison.deployed)
    plan.changes += [f"wait for the run of {name} that is under way" for name in sorted(running_jobs)]
    # A service that needs only a pin gets it through the API.
    return {*running_jobs, *find_unchanged(comparison.diffs), *pin_writes.only_pinned}


async def _check_sending(
    inputs: DeployInputs, arguments: Arguments, plan: DeployPlan, comparison: Comparison, unsent: Collection[str]
) -> list[str]:
    """Return the unsent services whose update stays paused."""
    plan.errors += [error for name, error in plan.errors_if_sent.items() if name not in unsent]
    if arguments.get_flag("with_registry_auth"):
        unsent_services = {name: inputs.services[name] for name in unsent}
        plan.warnings += await login_renewal_warnings(unsent_services, inputs.registries)
    return await _check_earlier_updates(inputs.context.swarm, plan, comparison.diffs, comparison.deployed, unsent)


async def _check_earlier_updates(
    swarm: DockerSwarm, plan: DeployPlan, diffs: Sequence[ServiceDiff], deployed: Deployed, unsent: Collection[str]
) -> list[str]:
    """Warn of the updates that are paused or have stalled, and return the paused ones that the deploy leaves alone."""
    for diff in diffs:
        if diff.name in deployed.services and diff.name not in unsent:
            resumed = await find_failed_updates(swarm, [deployed.services[diff.name]])
            if is_new_release(diff):
                plan.warnings += map(describe_resumption, resumed)
            else:
                plan.hazards += map(resumption_hazard, resumed)
    plan.warnings += map(repeated_deploy_warning, await find_stalled_updates(swarm, diffs, deployed))
    paused = sorted(await find_failed_updates(swarm, (deployed.services[name] for name in unsent)))
    plan.warnings += [
        f"the update of {name} has failed, and stays paused, because its spec is the same" for name in paused
    ]
    return paused


def _settle_diffs(project: Translated, plan: DeployPlan, comparison: Comparison, unsent: Collection[str]) -> Comparison:
    """An unsent service keeps its tasks, even old ones. Step 5 needed to see those, to find the stalled updates."""
    diffs = without_replacements(comparison.diffs, unsent)
    plan.warnings += stopped_migration_warnings(plan, project.file, diffs, comparison.deployed)
    return attrs.evolve(comparison, diffs=diffs)


def _build_report(context: Context, project: Translated, plan: DeployPlan, comparison: Comparison) -> DeployReport:
    preview = comparison.preview
    specs = [preview.specs[name] for name in sorted(preview.specs)]
    for diff in comparison.diffs:
        if diff.ignored_fields:
            fields = ", ".join(diff.ignored_fields)
            plan.warnings.append(
                f"{diff.name}: Docker Engine {context.swarm.info.version} is too old for {fields}, and ignores it"
            )
    plan.warnings += [*placement_warnings(spec, comparison.deployed.nodes.values()) for spec in specs]
    changes = [*(f"create {kind} {name}" for kind, name in sorted(preview.created)), *plan.changes]
    conversions = defaultdict[str, list[str]](list)
    for conversion in plan.conversions:
        if conversion.service:
            conversions[plan.full_name(conversion.service)].append(conversion.text)
        else:
            changes.append(conversion.text)
    files = [_file_name(context.place.working_directory, path) for path in project.paths]
    return DeployReport(plan.stack, files, changes, comparison.diffs, conversions, plan.stages)


def _file_name(start: Path, path: Path) -> str:
    if path.name == PIPED_NAME:
        return "standard input"
    return str(path.relative_to(start) if path.is_relative_to(start) else path)


async def _check_resources(
    inputs: DeployInputs, arguments: Arguments, plan: DeployPlan, comparison: Comparison, pin_writes: DeployPins
) -> DeployPins:
    def is_in_registry(image: str) -> bool:
        may_ask = arguments.get_text("resolve_image") != "never"
        return may_ask and (has_digest(image) or inputs.registries.has_found(image))

    preview = comparison.preview
    check_volume_subpaths(plan, preview.specs, comparison.diffs)
    check_networks(plan, preview.created)
    return await check_volumes(
        inputs.context.swarm, plan, pin_writes, preview, comparison.diffs, comparison.deployed, is_in_registry
    )
