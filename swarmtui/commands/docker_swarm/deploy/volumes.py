"""Keeps the services of a deploy with their data. `volumes` has the rules."""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial

import attrs

from swarmtui.commands.docker_swarm.deploy.diff import Deployed, ServiceDiff
from swarmtui.commands.docker_swarm.deploy.naming import NodeNamer
from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan, external_name
from swarmtui.commands.docker_swarm.deploy.preview import Preview
from swarmtui.commands.docker_swarm.deploy.unchanged import only_changes_pins
from swarmtui.commands.docker_swarm.volumes.false_labels import without_false_labels
from swarmtui.commands.docker_swarm.volumes.images import read_images
from swarmtui.commands.docker_swarm.volumes.losses import find_losses, needs_new_image
from swarmtui.commands.docker_swarm.volumes.options import ignored_option_hazards, wanted_volumes
from swarmtui.commands.docker_swarm.volumes.pins import PinPlan, TaskChange, plan_pins
from swarmtui.commands.docker_swarm.volumes.survey import read_posted_spec, survey_volumes
from swarmtui.commands.docker_swarm.volumes.writing import (
    find_unpinnable,
    unpinned_rollback_hazard,
    write_labels,
    write_pins,
)
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.replacement import Replacement
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.project.export.conversions import Conversion, ConversionReason


@attrs.frozen
class DeployPins:
    """The labels of a deploy, and the pins that it writes through the API before it sends a service.

    `lone` has the keys of those pins, by service. The services in `only_pinned` need no other change, and those in
    `postponed` need none either but are in an update. The docker command sends neither, and the latter get no pin.
    Only their tasks will show the nodes of the `unplaced` services, and the images of the `unchecked` ones.
    """

    plan: PinPlan
    lone: Mapping[str, Sequence[str]]
    only_pinned: Collection[str]
    postponed: Collection[str]
    unplaced: Sequence[ServiceSpec] = ()
    unchecked: Sequence[ServiceSpec] = ()

    async def write_labels(self, context: Context) -> None:
        await write_labels(context, self.plan)

    async def write_pins(self, context: Context, names: Collection[str]) -> None:
        for service in self.plan.survey.services:
            if service.name in names and (keys := self.lone.get(service.name)):
                await write_pins(context, service, keys, is_last_write=service.name in self.only_pinned)


async def add_pins(swarm: DockerSwarm, plan: DeployPlan, preview: Preview, namer: NodeNamer) -> PinPlan:
    """Find the node of each volume, and add the pins to the stack file and to the specs of its preview."""
    specs = {name: read_posted_spec(posted) for name, posted in sorted(preview.specs.items())}
    deployed = {name: read_posted_spec(service["Spec"]) for name, service in plan.stack_objects("services").items()}
    former = [_with_labels_of(specs[name], spec) for name, spec in deployed.items() if name in specs]
    former += [deployed[removed["Spec"]["Name"]] for kind, removed in plan.removals if kind == "service"]
    external = {external_name(key, declared) for key, declared in plan.tables.get("volumes", {}).items()}
    survey = await survey_volumes(
        swarm, [*specs.values(), *former], {*wanted_volumes(preview.specs.values()), *external} - {""}
    )
    survey = without_false_labels(survey, specs.values())
    pins = namer.plan(survey, partial(plan_pins, list(specs.values()), external=external, former=former))
    plan.changes += pins.describe_labels()
    for key, service in plan.tables["services"].items():
        name = plan.full_name(key)
        if not pins.missing_pins(specs[name]):
            continue
        constraints = pins.constraints_for(specs[name])
        deploy = service.get("deploy", {})
        service["deploy"] = deploy | {"placement": deploy.get("placement", {}) | {"constraints": constraints}}
        template = preview.specs[name]["TaskTemplate"]
        template["Placement"] = (template.get("Placement") or {}) | {"Constraints": constraints}
        plan.conversions.append(Conversion(key, "deploy.placement", ConversionReason.PIN))
    return pins


async def plan_pin_writes(
    swarm: DockerSwarm,
    plan: DeployPlan,
    pins: PinPlan,
    preview: Preview,
    diffs: Sequence[ServiceDiff],
    deployed: Deployed,
) -> DeployPins:
    """Decide how each deployed service gets the pins that it lacks."""
    missing = {}
    for name, service in deployed.services.items():
        spec = _with_labels_of(read_posted_spec(preview.specs[name]), read_posted_spec(service["Spec"]))
        if keys := pins.missing_pins(spec):
            missing[name] = keys
    unpinnable = await find_unpinnable(swarm, [deployed.services[name] for name in missing])
    only_pins = {diff.name: diff for diff in diffs if diff.name in missing and only_adds_pins(diff)}
    postponed = only_pins.keys() & unpinnable
    plan.warnings += [
        f"{name} is not kept with its data yet, because its update is unfinished; the next change will do that"
        for name in sorted(postponed)
    ]
    for diff in diffs:
        spec = read_posted_spec(preview.specs[diff.name])
        if diff.name in unpinnable - postponed and TaskChange(spec, diff.starts_tasks).may_be_rolled_back:
            plan.hazards.append(unpinned_rollback_hazard(diff.name))
    lone = {name: keys for name, keys in missing.items() if name not in unpinnable}
    only_pinned = {name for name in lone.keys() & only_pins.keys() if only_pins[name].replacement is Replacement.NONE}
    return DeployPins(pins, lone, only_pinned, postponed)


async def check_volumes(
    swarm: DockerSwarm,
    plan: DeployPlan,
    pin_writes: DeployPins,
    preview: Preview,
    diffs: Sequence[ServiceDiff],
    deployed: Deployed,
    is_in_registry: Callable[[str], bool],
) -> DeployPins:
    """Add the hazards and the warnings about the data of the services. Return the pins, with what is still unknown."""
    pins = pin_writes.plan
    wanted = wanted_volumes(preview.specs.values())
    earlier = wanted_volumes(service["Spec"] for service in deployed.services.values())
    plan.hazards += ignored_option_hazards(wanted, earlier, pins.survey.copies, pins.survey.nodes)
    changes = [_task_change(diff, read_posted_spec(preview.specs[diff.name]), pins) for diff in diffs]
    images = await read_images(swarm, pins, changes, is_in_registry)
    findings = sum((find_losses(change, pins, images) for change in changes), pins.review(changes))
    plan.hazards += findings.hazards
    plan.warnings += findings.warnings
    unplaced = [change.spec for change in changes if not all(home.nodes for home in pins.homes_of(change.spec))]
    new_specs = (change.spec for change in changes if needs_new_image(change, pins.survey))
    unchecked = [spec for spec in new_specs if spec.task_template.container_spec.image not in images]
    return attrs.evolve(pin_writes, unplaced=unplaced, unchecked=unchecked)


def _task_change(diff: ServiceDiff, spec: ServiceSpec, pins: PinPlan) -> TaskChange:
    running = pins.survey.running_tasks(diff.name)
    return TaskChange(
        spec,
        starts_tasks=diff.starts_tasks and replicas_of(spec.mode) != 0,
        ended=[task for task in running if task.id in diff.ended_task_ids],
        uncertain=[task for task in running if task.id in diff.uncertain_task_ids],
        replaces_labels=True,
    )


def _with_labels_of(new: ServiceSpec, old: ServiceSpec) -> ServiceSpec:
    """Return the old spec with the new one's labels, so that what the deploy exempts gets no label and no pin."""
    return attrs.evolve(old, labels=new.labels)


def only_adds_pins(diff: ServiceDiff) -> bool:
    if diff.replacement is Replacement.JOB or len(diff.fields) != 1:
        return False
    (change,) = diff.fields
    return only_changes_pins(change) and set(change.old or ()) < set(change.new or ())
