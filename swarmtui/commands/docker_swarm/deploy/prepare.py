"""Plans a deploy, and checks it against the swarm before anything is changed.

All steps add their findings to one `DeployPlan`, and each needs what the earlier ones have put there:

    1. `_make_plan`         completes the stack file, with its stages, removals, secrets and images
    2. `_settle_specs`      asks docker for the specs, and adds the pins and labels that depend on them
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
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any

import attrs

from swarmtui.commands.docker_swarm.deploy.checks import (
    check_emptied_variables,
    check_networks,
    check_rewritten_variables,
    check_specs,
    check_unset_variables,
    check_unsupported_runs,
    check_volume_subpaths,
    placement_warnings,
)
from swarmtui.commands.docker_swarm.deploy.diff import (
    Deployed,
    ServiceDiff,
    diff_service,
    find_stalled_updates,
    read_deployed_stack,
    without_replacements,
)
from swarmtui.commands.docker_swarm.deploy.images import (
    Registries,
    check_images,
    find_images_set_by_hand,
    login_renewal_warnings,
)
from swarmtui.commands.docker_swarm.deploy.migrations import (
    check_migrations,
    find_running_jobs,
    stopped_migration_warnings,
)
from swarmtui.commands.docker_swarm.deploy.plan import (
    DeployPlan,
    former_stack_warnings,
    keep_order_of_mounts,
    plan_services,
)
from swarmtui.commands.docker_swarm.deploy.ports import label_port_changes
from swarmtui.commands.docker_swarm.deploy.preview import Preview
from swarmtui.commands.docker_swarm.deploy.release import Release
from swarmtui.commands.docker_swarm.deploy.report import DeployReport
from swarmtui.commands.docker_swarm.deploy.secrets import (
    ValueChanges,
    ValueReader,
    plan_secrets_and_configs,
)
from swarmtui.commands.docker_swarm.deploy.send import (
    CheckedDeploy,
    docker_warnings,
    preview_services,
)
from swarmtui.commands.docker_swarm.deploy.stages import plan_stages
from swarmtui.commands.docker_swarm.deploy.unchanged import find_unchanged, is_new_release
from swarmtui.commands.docker_swarm.deploy.volumes import DeployPins, add_pins, check_volumes, plan_pin_writes
from swarmtui.commands.docker_swarm.paused_updates import describe_resumption, find_failed_updates, resumption_hazard
from swarmtui.commands.docker_swarm.volumes.pins import PinPlan
from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.output import Failure, Note
from swarmtui.commands.options.risk import ACCEPT_RISK
from swarmtui.commands.selection.files import PIPED_NAME
from swarmtui.commands.stack.export import restriction_hazards
from swarmtui.commands.stack.translation import Translated
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.engine import version_numbers
from swarmtui.docker_swarm.redaction import redacted
from swarmtui.health.stalled_update import repeated_deploy_warning
from swarmtui.objects.credentials.finding import find_in_pairs
from swarmtui.objects.stacks import check_stack_name
from swarmtui.project.export.cluster_toml import unescape_dollars


@attrs.frozen
class _Comparison:
    """What docker would post for one version of the stack file, beside the deployed services."""

    preview: Preview
    deployed: Deployed
    diffs: Sequence[ServiceDiff]


@attrs.frozen(repr=False)  # it holds credentials
class _Inputs:
    """What all steps of a deploy read."""

    context: Context
    project: Translated
    services: Mapping[str, Any]  # the unredacted JSON of all the swarm's services, by name
    registries: Registries


async def prepare_deploy(
    context: Context, arguments: Arguments, project: Translated, reader: ValueReader, shown_warnings: Sequence[str]
) -> CheckedDeploy:
    """Plan and check the deploy. Print errors and new warnings, and raise CommandFailed if there are errors."""
    services = {service["Spec"]["Name"]: service for service in await context.swarm.get_unredacted("/services")}
    inputs = _Inputs(context, project, services, Registries(context.swarm, context.place.environment))
    plan, values = await _make_plan(inputs, arguments, reader)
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
    inputs: _Inputs, arguments: Arguments, plan: DeployPlan, values: ValueChanges
) -> CheckedDeploy | None:
    """Run steps 2 to 8. Return None if they find an error, or a hazard that the user has not accepted."""
    project = inputs.project
    comparison, pin_writes = await _settle_specs(inputs, arguments, plan, values)
    _check_specs(inputs, plan, comparison.preview)
    unsent = _choose_unsent(project, plan, comparison, pin_writes)
    paused = await _check_sending(inputs, arguments, plan, comparison, unsent)
    comparison = _settle_diffs(project, plan, comparison, unsent)
    report = _build_report(inputs.context, project, plan, comparison)
    await _check_resources(inputs.context.swarm, plan, comparison, pin_writes)
    if _refusals(plan, arguments):
        return None
    plan.warnings += [hazard.problem for hazard in plan.hazards]
    deployed = comparison.deployed
    release = Release(comparison.preview.specs, deployed.services, deployed.form, unsent)
    return CheckedDeploy(plan, values, comparison.preview, report, release, paused, pin_writes)


def _refusals(plan: DeployPlan, arguments: Arguments) -> list[str]:
    hazards = () if arguments.get(ACCEPT_RISK) else plan.hazards
    return [*plan.errors, *(hazard.refusal for hazard in hazards)]


async def _make_plan(inputs: _Inputs, arguments: Arguments, reader: ValueReader) -> tuple[DeployPlan, ValueChanges]:
    """Complete the stack file, and check it against the swarm."""
    project = inputs.project
    file = project.file
    should_prune = arguments.get_flag("prune")
    try:
        stack = arguments.get_text("stack") or check_stack_name(project.name)
    except ValueError as error:
        raise WrongUsage(f"{error}; specify one: stack deploy STACK") from None
    existing = await _read_existing(inputs)
    plan = DeployPlan(stack, unescape_dollars(file.tables), existing, warnings=list(file.notes))
    check_unset_variables(plan, project.unset_variables, inputs.services)
    if plan.hazards and not arguments.get(ACCEPT_RISK):  # the other checks would only report its consequences
        raise CommandFailed("\n".join(hazard.refusal for hazard in plan.hazards))
    plan.conversions += file.conversions
    keep_order_of_mounts(plan)
    if not arguments.get_text("stack"):
        plan.warnings += former_stack_warnings(plan, project.former_names)
    plan_stages(plan, file, is_ordered=not arguments.get_flag("no_ordered"))
    plan_services(plan, file, prune=should_prune)
    # Keep the labels that earlier deploys have added.
    label_port_changes(plan)
    plan.hazards += restriction_hazards(file)
    check_unsupported_runs(plan, file)
    check_emptied_variables(plan, inputs.services, inputs.context.place.environment)
    check_rewritten_variables(plan, file, inputs.services)
    swarm = inputs.context.swarm
    values = plan_secrets_and_configs(plan, file.sources, reader, swarm.cluster_id, prune=should_prune)
    await _plan_images(inputs, arguments, plan)
    if warning := await swarm.client_warning():
        plan.warnings.append(warning)
    return plan, values


async def _read_existing(inputs: _Inputs) -> dict[str, dict[str, Any]]:
    """Return the swarm's objects by kind and name."""
    swarm = inputs.context.swarm
    existing = {}
    for kind in ("secrets", "configs"):
        stored_values = await swarm.get_unredacted(f"/{kind}")
        existing[kind] = {value["Spec"]["Name"]: value for value in stored_values}
    existing["services"] = {name: redacted(service) for name, service in inputs.services.items()}
    networks = await swarm.get_unredacted("/networks")
    existing["networks"] = {network["Name"]: network for network in networks if network["Scope"] == "swarm"}
    return existing


async def _plan_images(inputs: _Inputs, arguments: Arguments, plan: DeployPlan) -> None:
    file = inputs.project.file
    registries = inputs.registries
    logins = [await registries.get_login(service.get("image", "")) for service in plan.tables["services"].values()]
    plan.sends_logins = any(login.header for login in logins)
    if arguments.get_text("resolve_image") != "never":
        await check_images(plan, inputs.context.swarm, file.built_services, registries)
    plan.reset_images = find_images_set_by_hand(plan)
    if built := ", ".join(sorted(file.built_services - file.omitted_services)):
        plan.warnings.append(f"{built}: a deploy does not build images; after a change, run: swarmtui build --push")


async def _settle_specs(
    inputs: _Inputs, arguments: Arguments, plan: DeployPlan, values: ValueChanges
) -> tuple[_Comparison, DeployPins]:
    """Make the last changes to the stack file, and compare the result with the swarm.

    A pin keeps a service on the node with its data. `pin_plan` has the pins, and `pin_writes` adds how they are sent.
    """
    context = inputs.context
    preview = await preview_services(context, arguments, plan, values, inputs.registries)
    pin_plan = await add_pins(context.swarm, plan, preview)
    comparison = await _compare(inputs, preview, pin_plan)
    # Only the diff shows which tasks would keep their old ports. The label changes the specs, so compare again.
    if to_replace := [diff.name for diff in comparison.diffs if diff.keeps_old_ports]:
        label_port_changes(plan, to_replace)
        preview = await preview_services(context, arguments, plan, values, inputs.registries)
        comparison = await _compare(inputs, preview, pin_plan)
    pin_writes = await plan_pin_writes(context.swarm, plan, pin_plan, preview, comparison.diffs, comparison.deployed)
    # A postponed pin was the service's only change, so the service now counts as unchanged.
    diffs = [attrs.evolve(diff, fields=()) if diff.name in pin_writes.postponed else diff for diff in comparison.diffs]
    return attrs.evolve(comparison, diffs=diffs), pin_writes


async def _compare(inputs: _Inputs, preview: Preview, pin_plan: PinPlan) -> _Comparison:
    specs = [preview.specs[name] for name in sorted(preview.specs)]
    networks = {network["Target"] for spec in specs for network in spec["TaskTemplate"].get("Networks", ())}
    updated = {name: service for name, service in inputs.services.items() if name in preview.specs}
    deployed = await read_deployed_stack(inputs.context.swarm, updated, networks, pin_plan)
    known_credentials = set(find_in_pairs(inputs.project.variables))  # hidden even within a command line
    return _Comparison(preview, deployed, [diff_service(spec, deployed, known_credentials) for spec in specs])


def _check_specs(inputs: _Inputs, plan: DeployPlan, preview: Preview) -> None:
    plan.warnings += docker_warnings(preview)
    check_migrations(plan, inputs.project.file, preview.specs)
    check_specs(plan, preview, version_numbers(inputs.context.swarm.api_version))


def _choose_unsent(project: Translated, plan: DeployPlan, comparison: _Comparison, pin_writes: DeployPins) -> set[str]:
    """Return the services that `docker` does not send, and list the running jobs that the deploy waits for."""
    running_jobs = find_running_jobs(plan, project.file, comparison.diffs, comparison.deployed)
    plan.changes += [f"wait for the run of {name} that is under way" for name in sorted(running_jobs)]
    # A service that needs only a pin gets it through the API.
    return {*running_jobs, *find_unchanged(comparison.diffs), *pin_writes.only_pinned}


async def _check_sending(
    inputs: _Inputs, arguments: Arguments, plan: DeployPlan, comparison: _Comparison, unsent: Collection[str]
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


def _settle_diffs(
    project: Translated, plan: DeployPlan, comparison: _Comparison, unsent: Collection[str]
) -> _Comparison:
    """An unsent service keeps its tasks, even old ones. Step 5 needed to see those, to find the stalled updates."""
    diffs = without_replacements(comparison.diffs, unsent)
    plan.warnings += stopped_migration_warnings(plan, project.file, diffs, comparison.deployed)
    return attrs.evolve(comparison, diffs=diffs)


def _build_report(context: Context, project: Translated, plan: DeployPlan, comparison: _Comparison) -> DeployReport:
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
    swarm: DockerSwarm, plan: DeployPlan, comparison: _Comparison, pin_writes: DeployPins
) -> None:
    preview = comparison.preview
    check_volume_subpaths(plan, preview.specs, comparison.diffs)
    check_networks(plan, preview.created)
    await check_volumes(swarm, plan, pin_writes.plan, preview, comparison.diffs, comparison.deployed)
