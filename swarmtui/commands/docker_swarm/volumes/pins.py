"""Plans the labels and the pins of a change, and finds what is wrong with the result. No I/O."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property

import attrs

from swarmtui.commands.docker_swarm.volumes.consequences import describe_consequences
from swarmtui.commands.docker_swarm.volumes.homes import (
    Home,
    Survey,
    allowed_nodes,
    find_homes,
    join_nodes,
    unnamed_hazard,
)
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
    names_its_node,
    pinned_key,
    pinned_keys,
    with_constraints,
    with_pins,
    with_volumes,
    without_volumes,
)
from swarmtui.util.prose import join_names


@attrs.frozen
class TaskChange:
    """What a change does to the tasks of the service that it gives this `spec`. It ends the running tasks `ended`.

    It may end those in `uncertain`. With `replaces_labels`, a label that the operator adds to the service beforehand
    is not in `spec`, as in a deploy or a rollback.
    """

    spec: ServiceSpec
    starts_tasks: bool
    ended: Sequence[Task] = ()
    uncertain: Sequence[Task] = ()
    replaces_labels: bool = False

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
        volumes = {volume.key: volume for volume in self.survey.volumes_to_pin(spec) if volume.key in self.homes}
        return [attrs.evolve(self.homes[key], volume=volume) for key, volume in sorted(volumes.items())]

    def constraints_for(self, spec: ServiceSpec) -> list[str]:
        """Return the spec's constraints with its pins."""
        keys = (home.volume.key for home in self.homes_of(spec) if self._needs_pin(spec, home))
        return with_pins(spec.task_template.placement.constraints, keys)

    def _needs_pin(self, spec: ServiceSpec, home: Home) -> bool:
        """A service keeps its pin, even if the label has been lost. It gets none if it names the node itself."""
        if home.volume.key in self.survey.deployed_pins(spec.name):
            return True
        is_kept_anyway = names_its_node(spec) and bool(allowed_nodes(spec, self.labelled(home.nodes)))
        return bool(home.nodes) and not is_kept_anyway

    def missing_pins(self, spec: ServiceSpec) -> list[str]:
        """Return the keys of the volumes whose pins the spec must get."""
        present = pinned_keys(spec.task_template.placement.constraints)
        return [key for key in pinned_keys(self.constraints_for(spec)) if key not in present]

    def pinned(self, spec: ServiceSpec) -> ServiceSpec:
        return with_constraints(spec, self.constraints_for(spec))

    @cached_property
    def new_labels(self) -> dict[str, list[str]]:
        """The keys of the volumes whose labels a node must get, by its ID."""
        keys = defaultdict(list)
        for key, home in self.homes.items():
            for node in home.nodes if home.reason else ():
                keys[node.id].append(key)
        return dict(keys)

    def labelled(self, nodes: Sequence[Node]) -> list[Node]:
        """Return the nodes with the labels that they will have."""
        cleared = (without_volumes(node, self.survey.disproved) for node in nodes)
        return [with_volumes(node, self.new_labels.get(node.id, ())) for node in cleared]

    def describe_labels(self) -> list[str]:
        removals = [
            f"remove the label {label_of(key)} from {join_nodes(nodes)}, which lacks the data"
            for key, nodes in self.survey.disproved.items()
        ]
        additions = [
            f"label {join_nodes(home.nodes)} with {label_of(key)}={LABEL_VALUE}, because {home.reason}"
            for key, home in self.homes.items()
            if home.nodes and home.reason
        ]
        return [*removals, *additions]

    def review(self, changes: Sequence[TaskChange]) -> Findings:
        """Judge the changes. A problem of a service whose tasks stay as they are is only a warning."""
        hazards = []
        warnings = []
        unnamed: dict[str, Home] = {}
        nodes = self.labelled(self.survey.nodes)
        for change in changes:
            homes = self.homes_of(change.spec)
            problems = [home.doubt for home in homes if home.doubt]
            if not problems and replicas_of(change.spec.mode):
                problems += filter(None, [self._find_lack_of_room(change, nodes)])
            if change.starts_tasks or change.ended:
                unnamed |= {home.volume.key: home for home in homes if home.candidates}
                asked_together = [home.doubt for home in homes if home.candidates]
                hazards += [problem for problem in problems if problem not in asked_together]
            else:
                warnings += [f"{problem.problem}; {problem.advice}" for problem in problems]
            warnings += describe_consequences(change.spec, homes, self.survey, starts_tasks=change.starts_tasks)
        return Findings(list(self._ask_for_nodes(unnamed.values()))) + Findings(hazards, warnings)

    def _ask_for_nodes(self, homes: Iterable[Home]) -> Iterator[Hazard]:
        """Yield one hazard for all the volumes, or more if no node could have them all."""
        remaining = list(homes)
        while remaining:
            group = []
            candidates = remaining[0].candidates
            for home in remaining:
                if common := [node for node in candidates if node in home.candidates]:
                    group.append(home)
                    candidates = common
            yield unnamed_hazard(group, candidates, self.survey)
            remaining = [home for home in remaining if home not in group]

    def _find_lack_of_room(self, change: TaskChange, nodes: Sequence[Node]) -> Hazard | None:
        spec = self.pinned(change.spec)
        homes = [home for home in self.homes_of(spec) if home.nodes]
        unpinned_count = len(allowed_nodes(_unpinned(spec, self.survey), nodes))
        if not homes or not (unpinned_count or change.ended):  # it would wait for a node with or without its pins
            return None
        places = join_names(f"{home.volume.title} is on {join_nodes(home.nodes)}" for home in homes)
        keys = [home.volume.key for home in homes]
        suitable = allowed_nodes(spec, nodes)
        if not suitable:
            return Hazard(
                f"no node could run {spec.name}, because {places}",
                f"change its constraints, or move the data as in {MOVE_RUNBOOK}; "
                f"if it needs a copy of its own, label its node with: {label_command(*keys)}",
            )
        limit = spec.task_template.placement.max_replicas
        overlaps = bool(change.ended) and spec.update_config.order is UpdateOrder.START_FIRST
        task_count = (replicas_of(spec.mode) or 0) + overlaps
        if limit * len(suitable) < task_count <= limit * unpinned_count:
            step = "use the order stop-first" if overlaps else "raise max_replicas_per_node"
            return Hazard(
                f"{spec.name} needs room for {task_count} tasks, with at most {limit} on a node, but {places}",
                f"{step}, or give another node an empty copy with: {label_command(*keys)}",
            )
        return None


def plan_pins(
    specs: Sequence[ServiceSpec], survey: Survey, external: Collection[str] = (), former: Sequence[ServiceSpec] = ()
) -> PinPlan:
    """Plan a change that gives services these specs. No volume that is named in `external` counts as new.

    The `former` specs are replaced or removed. Their volumes get a label too, while the tasks still show their nodes.
    """
    unpinned = [_unpinned(spec, survey) for spec in specs]
    homes = find_homes(unpinned, survey, external, _find_returned_keys(specs, survey))
    former_homes = find_homes([_unpinned(spec, survey) for spec in former], survey)
    return PinPlan(survey, former_homes | place_new_volumes(homes, unpinned, survey))


def _find_returned_keys(specs: Iterable[ServiceSpec], survey: Survey) -> set[str]:
    """Return the keys of the volumes of each service to which the operator's own change adds a pin."""
    keys: set[str] = set()
    for spec in specs:
        added = set(pinned_keys(spec.task_template.placement.constraints)).difference(survey.deployed_pins(spec.name))
        own = {volume.key for volume in survey.volumes_to_pin(spec)}
        if added & own:
            keys |= own
    return keys


def _unpinned(spec: ServiceSpec, survey: Survey) -> ServiceSpec:
    """Return the spec without the pins of its own volumes. A pin of another volume is an ordinary constraint."""
    keys = {volume.key for volume in survey.volumes_to_pin(spec)}
    constraints = spec.task_template.placement.constraints
    return with_constraints(spec, (text for text in constraints if pinned_key(text) not in keys))
