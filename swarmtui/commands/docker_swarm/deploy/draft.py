"""Completes the stack file of a deploy, and checks it against the swarm. Docker has not read the file yet."""

from typing import Any

from swarmtui.commands.docker_swarm.deploy.checks import (
    check_emptied_variables,
    check_rewritten_variables,
    check_unset_variables,
    check_unsupported_runs,
)
from swarmtui.commands.docker_swarm.deploy.export import restriction_hazards
from swarmtui.commands.docker_swarm.deploy.images import (
    check_images,
    find_images_set_by_hand,
)
from swarmtui.commands.docker_swarm.deploy.inputs import DeployInputs
from swarmtui.commands.docker_swarm.deploy.plan import (
    DeployPlan,
    former_stack_warnings,
    keep_order_of_mounts,
    plan_services,
)
from swarmtui.commands.docker_swarm.deploy.ports import label_port_changes
from swarmtui.commands.docker_swarm.deploy.secrets import (
    ValueChanges,
    ValueReader,
    plan_secrets_and_configs,
)
from swarmtui.commands.docker_swarm.deploy.stages import plan_stages
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.options.risk import ACCEPT_RISK
from swarmtui.docker_swarm.redaction import redacted
from swarmtui.objects.stacks import check_stack_name
from swarmtui.project.export.cluster_toml import unescape_dollars


async def draft_plan(
    inputs: DeployInputs, arguments: Arguments, reader: ValueReader
) -> tuple[DeployPlan, ValueChanges]:
    """Return the plan with its findings, and the secrets and configs to write.

    Every step adds its errors and warnings to the plan. Two steps also need an earlier one's result, and say so.
    """
    file = inputs.project.file
    swarm = inputs.context.swarm
    prune = arguments.get_flag("prune")
    plan = await _start_plan(inputs, arguments)
    plan_stages(plan, file, is_ordered=not arguments.get_flag("no_ordered"))
    plan_services(plan, file, prune=prune)  # needs the stages, to check the ports that move between services
    _check_file(inputs, plan)
    # This needs the removals that `plan_services` has added, because a pruned service no longer uses a secret.
    values = plan_secrets_and_configs(plan, file.sources, reader, swarm.cluster_id, prune=prune)
    await _plan_images(inputs, arguments, plan)
    if warning := await swarm.client_warning():
        plan.warnings.append(warning)
    return plan, values


async def _start_plan(inputs: DeployInputs, arguments: Arguments) -> DeployPlan:
    """Return a plan with the project's stack file. Raises CommandFailed for an unset variable."""
    project = inputs.project
    file = project.file
    named_stack = arguments.get_text("stack")
    try:
        stack = named_stack or check_stack_name(project.name)
    except ValueError as error:
        raise WrongUsage(f"{error}; specify one: stack deploy STACK") from None
    existing = await _read_existing(inputs)
    plan = DeployPlan(stack, unescape_dollars(file.tables), existing, list(file.conversions), warnings=list(file.notes))
    check_unset_variables(plan, project.unset_variables, inputs.services)
    if plan.hazards and not arguments.get(ACCEPT_RISK):  # the other checks would only report its consequences
        raise CommandFailed("\n".join(hazard.refusal for hazard in plan.hazards))
    if not named_stack:
        plan.warnings += former_stack_warnings(plan, project.former_names)
    # Take over what the deployed services have, because a difference would replace their tasks.
    keep_order_of_mounts(plan)
    label_port_changes(plan)
    return plan


def _check_file(inputs: DeployInputs, plan: DeployPlan) -> None:
    """These only add errors and hazards."""
    file = inputs.project.file
    plan.hazards += restriction_hazards(file)
    check_unsupported_runs(plan, file)
    check_emptied_variables(plan, inputs.services, inputs.context.place.environment)
    check_rewritten_variables(plan, file, inputs.services)


async def _read_existing(inputs: DeployInputs) -> dict[str, dict[str, Any]]:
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


async def _plan_images(inputs: DeployInputs, arguments: Arguments, plan: DeployPlan) -> None:
    file = inputs.project.file
    registries = inputs.registries
    logins = [await registries.get_login(service.get("image", "")) for service in plan.tables["services"].values()]
    plan.sends_logins = any(login.header for login in logins)
    if arguments.get_text("resolve_image") != "never":
        await check_images(plan, inputs.context.swarm, file.built_services, registries)
    plan.reset_images = find_images_set_by_hand(plan)
    if built := ", ".join(sorted(file.built_services - file.omitted_services)):
        plan.warnings.append(f"{built}: a deploy does not build images; after a change, run: swarmtui build --push")
