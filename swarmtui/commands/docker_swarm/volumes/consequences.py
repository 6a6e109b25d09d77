"""Says what a service's pins mean for it, when that is new, and how to lift one that may be wrong. No I/O."""

from collections.abc import Iterator, Sequence

from swarmtui.commands.docker_swarm.volumes.false_labels import lacks_data
from swarmtui.commands.docker_swarm.volumes.homes import Home, Survey, allowed_nodes, join_nodes
from swarmtui.objects.local_volumes import (
    SHARED_LABEL,
    LocalVolume,
    has_several_replicas,
    label_value_with,
    local_volumes,
)
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.objects.states import UpdateOrder
from swarmtui.objects.volume_pins import names_its_node
from swarmtui.util.prose import join_names


def describe_consequences(
    spec: ServiceSpec, homes: Sequence[Home], survey: Survey, *, starts_tasks: bool
) -> Iterator[str]:
    """Yield the warnings for a change to this spec, whose volumes have these `homes`."""
    deployed_pins = survey.deployed_pins(spec.name)
    for home in homes:
        is_pinned = home.volume.key in deployed_pins
        nodes = allowed_nodes(spec, home.nodes)
        if len(nodes) > 1 and (starts_tasks or not is_pinned):
            yield f"{join_nodes(nodes)} have separate copies of {home.volume.title}, and a task may get any"
        if is_pinned and home.volume.is_bind and nodes:
            yield from _describe_doubtful_pin(spec, home, survey)
    yield from _describe_new_directories(spec, homes, survey, starts_tasks=starts_tasks)
    yield from _describe_lifted_pins(spec, survey)
    written = [home.volume.title for home in homes if home.nodes and home.volume.is_written]
    is_start_first = spec.update_config.order is UpdateOrder.START_FIRST
    if written and is_start_first and starts_tasks and replicas_of(spec.mode) == 1:
        yield f"with the order start-first, two tasks of {spec.name} write to {join_names(written)} in an update"


def _describe_new_directories(
    spec: ServiceSpec, homes: Sequence[Home], survey: Survey, *, starts_tasks: bool
) -> Iterator[str]:
    if names_its_node(spec):  # it has no failover to lose
        return
    deployed_pins = survey.deployed_pins(spec.name)
    new = [home for home in homes if home.volume.is_directory and home.volume.key not in deployed_pins]
    new = [home for home in new if home.nodes or (starts_tasks and home.volume.is_bind and not home.doubt)]
    if not new:
        return
    place = next((join_nodes(home.nodes) for home in homes if home.nodes), "the node on which its task first runs")
    volumes = [home.volume for home in new]
    titles = join_names(volume.title for volume in volumes)
    yield f"{spec.name} stays on {place}, with the data in {titles}; {_advise_failover(spec, volumes)}"


def _describe_doubtful_pin(spec: ServiceSpec, home: Home, survey: Survey) -> Iterator[str]:
    """Name a pin for a bind mount that release 0.21.0 has guessed."""
    volume = home.volume
    place = join_nodes(home.nodes)
    if all(lacks_data(node, volume, survey) for node in home.nodes):
        yield (
            f"{spec.name} is pinned to {place}, which lacks {volume.title}; create it there, "
            "or add node.hostname==NODE to its deploy.placement.constraints, with the node that has it"
        )
    elif has_several_replicas(spec):
        yield f"all replicas of {spec.name} stay on {place}, for {volume.title}; {_advise_failover(spec, [volume])}"


def _describe_lifted_pins(spec: ServiceSpec, survey: Survey) -> Iterator[str]:
    if not has_several_replicas(spec):
        return
    deployed_pins = survey.deployed_pins(spec.name)
    for volume in local_volumes(spec):
        nodes = survey.labelled_nodes(volume.key)
        if volume.is_bind and volume.key in deployed_pins and nodes:
            yield (
                f"with several replicas, {spec.name} may leave {join_nodes(nodes)}, and each node has its own "
                f"{volume.title}; to keep it there, add node.id=={nodes[0].id} to its deploy.placement.constraints"
            )


def _advise_failover(spec: ServiceSpec, volumes: Sequence[LocalVolume]) -> str:
    value = label_value_with(spec, SHARED_LABEL, [volume.target for volume in volumes])
    shared = f'if all nodes share it, add {SHARED_LABEL}: "{value}" to its deploy.labels'
    if all(volume.is_bind for volume in volumes):
        return f"to keep its failover, mount that with :ro if it is only read, or {shared}"
    return shared
