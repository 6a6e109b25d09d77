"""Sends one stage of a deploy, waits for the dependencies of the next, and so on. With `--no-ordered` there is one.

Docker hears nothing about a service before its stage. So whenever the deploy stops, the services of the later stages
keep their tasks, their spec and the spec that a rollback returns to.
"""

from collections.abc import Collection, Sequence

from swarmtui.commands.docker_swarm.deploy.gate import Gate
from swarmtui.commands.docker_swarm.deploy.images import Registries
from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan
from swarmtui.commands.docker_swarm.deploy.release import ReleaseReplaced, read_stored_services
from swarmtui.commands.docker_swarm.deploy.result import FINISH_ADVICE, Rollout
from swarmtui.commands.docker_swarm.deploy.send import (
    CheckedDeploy,
    create_values,
    describe_continuation,
    preview_services,
    prune,
    result_on_failure,
    send_services,
    warning_after_change,
)
from swarmtui.commands.docker_swarm.deploy.stages import services_of
from swarmtui.commands.docker_swarm.deploy.unchanged import describe_kept_pause
from swarmtui.commands.docker_swarm.deploy.wait import StackWatch
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, Reworded
from swarmtui.commands.framework.output import Line, Note
from swarmtui.docker_swarm.errors import SwarmError


async def deploy_in_stages(
    context: Context,
    arguments: Arguments,
    prepared: CheckedDeploy,
    watch: StackWatch,
    limit_s: float,
    migrations: Collection[str],
    released: Collection[str],
) -> None:
    """Send the stages and wait for them. The last three arguments are those of `StackWatch.wait`."""
    stages = prepared.plan.stages
    # A dependency, such as a database, is meant to be ahead of its dependents, so no rollback is suggested for it.
    dependency_names = {dependency.service for stage in stages for dependency in stage.dependencies}
    for index, stage in enumerate(stages):
        if len(stages) > 1 and not arguments.get_flag("quiet"):
            context.out.show(Line(f"Stage {index + 1} of {len(stages)}: {', '.join(stage.services)}"))
        try:
            await _send_stage(context, arguments, prepared, watch, index)
        except ReleaseReplaced:
            raise  # without the advice to finish this deploy
        except (CommandFailed, SwarmError) as error:
            raise Reworded(error, f"{error}; {context.interrupted}") from None
        if unsent := stages[index + 1 :]:
            gate = Gate(unsent[0].dependencies, services_of(unsent))
            context.interrupted = _describe_early_end(_sent_services(prepared, index + 1), gate)
        else:
            gate = Gate()
            context.interrupted = describe_continuation(context.swarm, prepared.plan.stack)
        if gate.held or not arguments.get_flag("detach"):
            await watch.wait(stage.services, limit_s, migrations, set(released) - dependency_names, gate)
        elif prepared.paused:  # known without a wait
            paused = (prepared.release.unsent[name] for name in prepared.paused)
            raise CommandFailed("\n".join(map(describe_kept_pause, paused)))


def _sent_services(prepared: CheckedDeploy, stage_count: int) -> list[str]:
    return [name for name in services_of(prepared.plan.stages[:stage_count]) if name not in prepared.release.unsent]


def _describe_early_end(sent: Sequence[str], gate: Gate) -> str:
    """Say how far the deploy has come. What was sent is not called updated, because it may yet fail."""
    progress = f"sent to Docker: {', '.join(sent) or 'nothing'}; not updated: {', '.join(gate.held)}"
    return f"{progress}; {FINISH_ADVICE}; {gate.way_around}"


async def _send_stage(
    context: Context, arguments: Arguments, prepared: CheckedDeploy, watch: StackWatch, index: int
) -> None:
    plan = prepared.plan
    names = plan.stages[index].services
    earlier = services_of(plan.stages[:index])
    is_first = index == 0
    later = services_of(plan.stages[index + 1 :])
    to_send = set(names).difference(prepared.release.unsent)
    if not is_first:
        with result_on_failure(context, arguments, plan.stack, Rollout(earlier, (*names, *later))):
            await _check_images_unchanged(context, arguments, prepared, plan.with_only(to_send))
            await watch.record_earlier_tasks()
            to_send = await _check_stage(context, prepared, watch, to_send)
    rollout = Rollout(earlier, later)  # Docker may accept any part of this stage
    is_partial = len(plan.stages) > 1 and to_send
    state = (
        f"{', '.join(sorted(to_send))} may be updated" if is_partial else f"stack {plan.stack} may be partly deployed"
    )
    warning = "; ".join(filter(None, (state, str(rollout), FINISH_ADVICE)))
    with result_on_failure(context, arguments, plan.stack, rollout), warning_after_change(context, warning):
        if is_first:
            await create_values(context, arguments, prepared.values)
        if not later:  # until now, the old release may have needed what this removes
            await prune(context, arguments, plan)
        await prepared.pins.write_pins(context, names)
        if not is_first:
            await _send_later_stage(context, arguments, prepared, watch, to_send)
        elif to_send:
            await send_services(context, arguments, plan.with_only(to_send), prepared.preview)


async def _check_stage(context: Context, prepared: CheckedDeploy, watch: StackWatch, names: set[str]) -> set[str]:
    """Return those of the services that still have to be sent, or raise ReleaseReplaced.

    A second update with the same spec would overwrite the spec that a rollback returns to, or run a job again.
    """
    services = await read_stored_services(context.swarm, prepared.plan.stack)
    watch.fail_if_replaced(prepared.release.find_replaced(services))
    already_sent = prepared.release.find_already_sent(names, services)
    for name in already_sent:
        context.out.show(Note(f"{name} has got this release in the meantime, so it is not sent again"))
    return names.difference(already_sent)


async def _send_later_stage(
    context: Context, arguments: Arguments, prepared: CheckedDeploy, watch: StackWatch, names: set[str]
) -> None:
    """Send the services, except those that another deploy sends first.

    Deploys that wait for one migration get here together. So the check is repeated once the docker command has read
    the services' versions. From then on, Docker itself rejects the update of a service that has changed.
    """

    async def is_still_due() -> bool:
        services = await read_stored_services(context.swarm, prepared.plan.stack)
        return not prepared.release.find_replaced(services) and not prepared.release.find_already_sent(names, services)

    while names:
        try:
            await send_services(context, arguments, prepared.plan.with_only(names), prepared.preview, is_still_due)
            return
        except CommandFailed:
            remaining = await _check_stage(context, prepared, watch, names)
            if remaining == names:
                raise
            names = remaining


async def _check_images_unchanged(
    context: Context, arguments: Arguments, prepared: CheckedDeploy, part: DeployPlan
) -> None:
    """Raise CommandFailed if Docker would now pin another image than in the preview.

    Docker looks up a tag anew for each stage. After a push in between, a service would be ahead of its migration.
    """
    if arguments.get_text("resolve_image") == "never" or not part.tables["services"]:
        return
    registries = Registries(context.swarm, context.place.environment)
    preview = await preview_services(context.swarm, arguments, part, prepared.values, registries)
    for name, spec in preview.specs.items():
        image = spec["TaskTemplate"]["ContainerSpec"]["Image"]
        planned_image = prepared.preview.specs[name]["TaskTemplate"]["ContainerSpec"]["Image"]
        if image != planned_image:
            raise CommandFailed(f"{name} would now get the image {image}, but the deploy began with {planned_image}")
