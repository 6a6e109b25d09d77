"""Describes a move away from a local volume, and the placement that prevents it. No I/O."""

import math
import shlex
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from swarmtui.commands.docker_swarm.docker_cli import docker_command_line
from swarmtui.commands.docker_swarm.volumes.rules import DISPOSABLE_LABEL, Move
from swarmtui.commands.options.risk import Hazard
from swarmtui.objects.constraints import node_attribute
from swarmtui.objects.records import Node
from swarmtui.objects.specs import replicas_of
from swarmtui.placement.filters import is_available
from swarmtui.util.natural_order import natural_sort_key

NODES_NAMED_MAX = 5


class _Remedy(NamedTuple):
    """The `goal` and any first steps, and the placement: as `settings` of a file, and as `options` of docker."""

    goal: str
    settings: str
    options: tuple[str, ...]


def hazard_of_deploy(move: Move, nodes: Sequence[Node]) -> Hazard:
    remedy = _find_remedy(move, nodes)
    exemption = f'if it is only a cache, add {DISPOSABLE_LABEL}: "true" to its deploy.labels'
    return Hazard(_describe(move), f"{remedy.goal} give it {remedy.settings}; {exemption}")


def hazard_of_change(move: Move, nodes: Sequence[Node], context_name: str) -> Hazard:
    remedy = _find_remedy(move, nodes)
    command = _remedy_command(move, remedy, context_name)
    return Hazard(_describe(move), f"{remedy.goal} give it {remedy.settings}, in its file or with: {command}")


def hazard_of_rollback(move: Move, nodes: Sequence[Node]) -> Hazard:
    """A new constraint would not help a rollback, because adding it overwrites the previous spec."""
    remedy = _find_remedy(move, nodes)
    return Hazard(_describe(move), f"{remedy.goal} deploy the earlier release with {remedy.settings}")


def hazard_of_automatic_rollback(move: Move, nodes: Sequence[Node], context_name: str) -> Hazard:
    """The `move` is that of the spec which the deploy replaces."""
    remedy = _find_remedy(move, nodes)
    command = _remedy_command(move, remedy, context_name)
    return Hazard(
        f"if its update fails, Docker returns to the present placement of {move.spec.name}, and then {_describe(move)}",
        f"{remedy.goal} give it {remedy.settings} before this deploy, with: {command}",
    )


def _remedy_command(move: Move, remedy: _Remedy, context_name: str) -> str:
    words = ("service", "update", "--detach", *remedy.options, move.spec.name)
    return docker_command_line(context_name, shlex.join(words))


def _describe(move: Move) -> str:
    noun = "volume" if len(move.volumes) == 1 else "volumes"
    volumes = f"{noun} {', '.join(sorted(move.volumes))}"
    name = move.spec.name
    if not move.homes:
        return (
            f"{name} may run on any of {_join(move.targets)}, and would leave the data in {volumes} behind if it moved"
        )
    text = f"a task of {name} may start on {_join(move.targets)}, without its data in {volumes} on {_join(move.homes)}"
    return f"{text} (it has also run on {_join(move.former_homes)})" if move.former_homes else text


def _find_remedy(move: Move, nodes: Sequence[Node]) -> _Remedy:
    replicas = replicas_of(move.spec.mode) or 0
    candidates = move.homes or sorted(_in_order(move.targets), key=is_available, reverse=True)
    if replicas == 1 or len(candidates) == 1:
        return _remedy_for_one_node(move, candidates, nodes)
    chosen = candidates[:replicas]
    goal = f"to keep it on {_join(chosen)},"
    if len(move.homes) > replicas:
        goal = f"to keep it on the {replicas} nodes with the right data,"
    settings = []
    options: list[str] = []
    if any(node not in chosen for node in move.targets):
        label = move.spec.name
        goal += f" label each of them with: swarmtui node update --label-add {label}=yes NODE; then"
        settings.append(f'the placement constraint "node.labels.{label} == yes"')
        options += ["--constraint-add", f"node.labels.{label}==yes"]
    if len(chosen) == replicas or not settings:  # two replicas on one node would share its volume
        limit = math.ceil(replicas / len(chosen))
        settings.append(f"max_replicas_per_node: {limit}")
        options += ["--replicas-max-per-node", str(limit)]
    return _Remedy(goal, " and ".join(settings), tuple(options))


def _remedy_for_one_node(move: Move, candidates: Sequence[Node], nodes: Sequence[Node]) -> _Remedy:
    node = candidates[0]
    key, value = _identify(node, nodes)
    if len(move.homes) > 1:  # only the operator can tell which copy has the data
        goal = "to keep it on the NODE with the right data,"
        key = "node.hostname"
        value = "NODE"
    elif move.homes:
        goal = f"to keep it on {node.name},"
    else:
        goal = f"to keep it on one node, such as {node.name},"
    return _Remedy(goal, f'the placement constraint "{key} == {value}"', ("--constraint-add", f"{key}=={value}"))


def _identify(node: Node, nodes: Sequence[Node]) -> tuple[str, str]:
    """Return the key and value of a constraint that only this node meets."""
    hostnames = [node_attribute(other, "node.hostname") for other in nodes]
    hostname = node_attribute(node, "node.hostname")
    if hostname and hostnames.count(hostname) == 1:
        return "node.hostname", hostname
    return "node.id", node.id


def _in_order(nodes: Iterable[Node]) -> list[Node]:
    return sorted(nodes, key=lambda node: natural_sort_key(node.name))


def _join(nodes: Sequence[Node]) -> str:
    names = ", ".join(node.name for node in _in_order(nodes)[:NODES_NAMED_MAX])
    return f"{names} and {len(nodes) - NODES_NAMED_MAX} more" if len(nodes) > NODES_NAMED_MAX else names
