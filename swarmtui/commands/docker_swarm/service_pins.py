"""Keeps the services of `scale`, `restart`, `service update` and `service rollback` with their data."""

from collections.abc import Mapping, Sequence

import attrs

from swarmtui.commands.docker_swarm.deploy.diff import diff_service, read_deployed_stack
from swarmtui.commands.docker_swarm.volumes.images import review_losses
from swarmtui.commands.docker_swarm.volumes.pins import Findings, PinPlan, TaskChange, plan_pins
from swarmtui.commands.docker_swarm.volumes.survey import read_posted_spec, survey_volumes
from swarmtui.commands.docker_swarm.volumes.writing import (
    CONSTRAINTS,
    describe_pins,
    find_unpinnable,
    unpinned_rollback_hazard,
    write_labels,
    write_pins,
)
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.changes import SwarmChange
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.replacement import UNCERTAIN_REPLACEMENT
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.objects.states import FailureAction
from swarmtui.objects.volume_pins import pinned_key

FAILURE_ACTION = ("UpdateConfig", "FailureAction")


@attrs.frozen
class PinnedChanges:
    """The `changes` to write, by name, once `write_first` has written the labels and the pins that go alone."""

    changes: Mapping[str, SwarmChange]
    findings: Findings
    _pins: PinPlan
    _lone_pins: Mapping[str, Sequence[str]]

    async def write_first(self, context: Context) -> None:
        await write_labels(context, self._pins)
        for service in self._pins.survey.services:
            if keys := self._lone_pins.get(service.name):
                await write_pins(context, service, keys)


async def pin_changes(
    swarm: DockerSwarm, changes: Sequence[SwarmChange], *, replaces_tasks: bool = False
) -> PinnedChanges:
    """`replaces_tasks` says that the docker command adds to the changes, in a way that replaces every task."""
    specs = [read_posted_spec(change.new_spec) for change in changes]
    pins = plan_pins(specs, await survey_volumes(swarm, specs))
    findings = Findings(warnings=pins.describe_labels())
    to_write = {}
    lone_pins = {}
    task_changes = []
    for change, spec in zip(changes, specs, strict=True):
        pinned = _with_pins(change, spec, pins)
        task_change = await _predict(swarm, pinned, spec, pins, replaces_tasks=replaces_tasks)
        task_changes.append(task_change)
        if task_change.uncertain:
            findings.warnings.append(f"{change.name}: {UNCERTAIN_REPLACEMENT}")
        to_write[change.name] = pinned
        if not (keys := pins.missing_pins(spec)):
            continue
        findings.warnings.append(describe_pins(change.name, keys))
        if change.is_rollback:
            continue
        writes_constraints = CONSTRAINTS in change.values or _find_obsolete_pins(change, spec, pins)
        if not writes_constraints and not await find_unpinnable(swarm, [change.seen]):
            lone_pins[change.name] = keys
            to_write[change.name] = change
        elif task_change.may_be_rolled_back:
            findings.hazards.append(unpinned_rollback_hazard(change.name))
    findings += pins.review(task_changes) + await review_losses(swarm, pins, task_changes)
    return PinnedChanges(to_write, findings, pins, lone_pins)


def _with_pins(change: SwarmChange, spec: ServiceSpec, pins: PinPlan) -> SwarmChange:
    """Return the change with the pins that its spec needs, and without those that it no longer needs."""
    obsolete = _find_obsolete_pins(change, spec, pins)
    constraints = [text for text in pins.constraints_for(spec) if pinned_key(text) not in obsolete]
    if tuple(constraints) == spec.task_template.placement.constraints:
        return change
    change = change.with_values({CONSTRAINTS: constraints})
    if change.is_rollback and spec.update_config.failure_action is FailureAction.ROLLBACK:
        # Docker takes this for an update. If that failed, it would return to the release that is being undone.
        change = change.with_values({FAILURE_ACTION: FailureAction.PAUSE})
    return change


def _find_obsolete_pins(change: SwarmChange, spec: ServiceSpec, pins: PinPlan) -> set[str]:
    if change.is_rollback:  # its pins belong to its own labels
        return set()
    old_keys = {volume.key for volume in pins.survey.volumes_to_pin(read_posted_spec(change.seen["Spec"]))}
    return old_keys.difference(volume.key for volume in pins.survey.volumes_to_pin(spec))


async def _predict(
    swarm: DockerSwarm, change: SwarmChange, spec: ServiceSpec, pins: PinPlan, *, replaces_tasks: bool
) -> TaskChange:
    running = pins.survey.running_tasks(change.name)
    if replaces_tasks:
        return TaskChange(spec, starts_tasks=replicas_of(spec.mode) != 0, ended=running)
    networks = [network["Target"] for network in change.new_spec["TaskTemplate"].get("Networks", ())]
    deployed = await read_deployed_stack(swarm, {change.name: change.seen}, networks, pins)
    diff = diff_service(change.new_spec, deployed, (), sends_login=bool(change.login))
    return TaskChange(
        spec,
        diff.starts_tasks,
        ended=[task for task in running if task.id in diff.ended_task_ids],
        uncertain=[task for task in running if task.id in diff.uncertain_task_ids],
        replaces_labels=change.is_rollback,
    )
