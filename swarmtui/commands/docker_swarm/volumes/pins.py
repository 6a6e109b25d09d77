"""Plans the labels and the pins of a change, and finds what is wrong with the result. No I/O."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

import attrs

from swarmtui.commands.docker_swarm.volumes.homes import Home, Survey, allowed_nodes, find_homes, join_nodes
from swarmtui.commands.docker_swarm.volumes.mounts import SHARED_LABEL, label_value_with, volumes_to_pin
from swarmtui.commands.docker_swarm.volumes.new_volumes import place_new_volumes
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.objects.records import Node, Task
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.objects.states import FailureAction, UpdateOrder
from swarmtui.objects.volume_pins import (
    LABEL_VALUE,
    MOVE_RUNBOOK,
    label_command,
    label_of,
    pinned_key,
    pinned_keys,
    with_constraints,
    with_pins,
    with_volumes,
)
from swarmtui.util.prose import join_names


@attrs.frozen
class TaskChange:
    """What a change does to the tasks of the service that it gives this `spec`. It ends the running tasks `ended`."""

    spec: ServiceSpec
    starts_tasks: bool
    ended: Sequence[Task] = ()

    @property
    def may_be_rolled_back(self) -> bool:
        """Whether Docker returns to the previous spec if a new task fails."""
        return self.starts_tasks and self.spec.update_config.failure_action is FailureAction.ROLLBACK


@attrs.frozen
class Findings:
    hazards: list[Hazard] = attrs.field(factory=list)
    warnings: list[str] = attrs.field(factory=list)

    def __add__(self, other: Findings) -> Findings:
        """Return both without repetitions. Services that share a volume share its problems."""
        hazards = dict.fromkeys([*self.hazards, *other.hazards])
        warnings = dict.fromkeys([*self.warnings, *other.warnings])
        return Findings(list(hazards), list(warnings))


@attrs.frozen
class PinPlan:
    """The `homes` of the volumes that a change is about, by their keys."""

    survey: Survey = Survey()
    homes: Mapping[str, Home] = attrs.field(factory=dict)

    def homes_of(self, spec: ServiceSpec) -> list[Home]:
        """Return the homes of the spec's volumes, each with the volume as this spec mounts it."""
        volumes = {volume.key: volume for volume in volumes_to_pin(spec) if volume.key in self.homes}
        return [attrs.evolve(self.homes[key], volume=volume) for key, volume in sorted(volumes.items())]

    def constraints_for(self, spec: ServiceSpec) -> list[str]:
        """Return the spec's constraints with its pins. A service keeps a pin whose label has been lost."""
        kept_keys = self._deployed_pins(spec.name)
        keys = (home.volume.key for home in self.homes_of(spec) if home.nodes or home.volume.key in kept_keys)
        return with_pins(spec.task_template.placement.constraints, keys)

    def missing_pins(self, spec: ServiceSpec) -> list[str]:
        """Return the keys of the volumes whose pins the spec must get."""
        present = pinned_keys(spec.task_template.placement.constraints)
        return [key for key in pinned_keys(self.constraints_for(spec)) if key not in present]

    def pinned(self, spec: ServiceSpec) -> ServiceSpec:
        return with_constraints(spec, self.constraints_for(spec))

    def without(self, keys: Collection[str]) -> PinPlan:
        return attrs.evolve(self, homes={key: home for key, home in self.homes.items() if key not in keys})

    @property
    def new_labels(self) -> dict[str, list[str]]:
        """The keys of the volumes whose labels a node must get, by its ID."""
        keys = defaultdict(list)
        for key, home in self.homes.items():
            for node in home.nodes if home.reason else ():
                keys[node.id].append(key)
        return dict(keys)

    def labelled(self, nodes: Sequence[Node]) -> list[Node]:
        new_labels = self.new_labels
        return [with_volumes(node, new_labels.get(node.id, ())) for node in nodes]

    def describe_labels(self) -> list[str]:
        return [
            f"label {join_nodes(home.nodes)} with {label_of(key)}={LABEL_VALUE}, because {home.reason}"
            for key, home in self.homes.items()
            if home.nodes and home.reason
        ]

    def review(self, changes: Sequence[TaskChange]) -> Findings:
        """Judge the changes. A problem of a service whose tasks stay as they are is only a warning."""
        findings = Findings()
        nodes = self.labelled(self.survey.nodes)
        for change in changes:
            problems = [home.doubt for home in self.homes_of(change.spec) if home.doubt]
            if not problems and replicas_of(change.spec.mode):
                problems += filter(None, [self._find_lack_of_room(change, nodes)])
            if change.starts_tasks or change.ended:
                findings += Findings(hazards=problems)
            else:
                findings += Findings(warnings=[f"{problem.problem}; {problem.advice}" for problem in problems])
            findings += Findings(warnings=list(self._describe_consequences(change)))
        return findings

    def _deployed_pins(self, name: str) -> list[str]:
        service = self.survey.find_service(name)
        return pinned_keys(service.spec.task_template.placement.constraints) if service else []

    def _find_lack_of_room(self, change: TaskChange, nodes: Sequence[Node]) -> Hazard | None:
        spec = self.pinned(change.spec)
        homes = [home for home in self.homes_of(spec) if home.nodes]
        unpinned_count = len(allowed_nodes(_unpinned(spec), nodes))
        if not homes or not (unpinned_count or change.ended):  # it would wait for a node with or without its pins
            return None
        places = join_names(f"{home.volume.title} is on {join_nodes(home.nodes)}" for home in homes)
        suitable = allowed_nodes(spec, nodes)
        if not suitable:
            return Hazard(
                f"no node could run {spec.name}, because {places}",
                f"change its constraints, or move the data as in {MOVE_RUNBOOK}",
            )
        limit = spec.task_template.placement.max_replicas
        overlaps = bool(change.ended) and spec.update_config.order is UpdateOrder.START_FIRST
        task_count = (replicas_of(spec.mode) or 0) + overlaps
        if limit * len(suitable) < task_count <= limit * unpinned_count:
            step = "use the order stop-first" if overlaps else "raise max_replicas_per_node"
            return Hazard(
                f"{spec.name} needs room for {task_count} tasks, with at most {limit} on a node, but {places}",
                f"{step}, or give another node an empty copy with: {label_command(homes[0].volume.key)}",
            )
        return None

    def _describe_consequences(self, change: TaskChange) -> Iterator[str]:
        spec = change.spec
        homes = [home for home in self.homes_of(spec) if home.nodes]
        newly_pinned = [home for home in homes if home.volume.key not in self._deployed_pins(spec.name)]
        for home in homes:
            if len(home.nodes) > 1 and (change.starts_tasks or home in newly_pinned):
                yield f"{join_nodes(home.nodes)} have separate copies of {home.volume.title}, and a task may get any"
        for home in newly_pinned:
            if home.volume.is_directory:
                value = label_value_with(spec, SHARED_LABEL, [home.volume.target])
                yield (
                    f"{spec.name} stays on {join_nodes(home.nodes)}, with the data in {home.volume.title}; "
                    f'if all nodes share that directory, add {SHARED_LABEL}: "{value}" to its deploy.labels'
                )
        written = [home.volume.title for home in homes if home.volume.is_written]
        is_start_first = spec.update_config.order is UpdateOrder.START_FIRST
        if written and is_start_first and change.starts_tasks and replicas_of(spec.mode) == 1:
            yield f"with the order start-first, two tasks of {spec.name} write to {join_names(written)} in an update"


def plan_pins(
    specs: Sequence[ServiceSpec], survey: Survey, external: Collection[str] = (), former: Sequence[ServiceSpec] = ()
) -> PinPlan:
    """Plan a change that gives services these specs. No volume that is named in `external` counts as new.

    The `former` specs are replaced or removed. Their volumes get a label too, while the tasks still show their nodes.
    """
    unpinned = list(map(_unpinned, specs))
    homes = place_new_volumes(find_homes(unpinned, survey, external), unpinned, survey)
    return PinPlan(survey, find_homes(list(map(_unpinned, former)), survey) | homes)


def _unpinned(spec: ServiceSpec) -> ServiceSpec:
    """Return the spec without the pins of its own volumes. A pin of another volume is an ordinary constraint."""
    keys = {volume.key for volume in volumes_to_pin(spec)}
    constraints = spec.task_template.placement.constraints
    return with_constraints(spec, (text for text in constraints if pinned_key(text) not in keys))
