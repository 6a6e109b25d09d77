"""Asks the operator for the node of each volume that no label, task or context shows."""

from collections.abc import Callable

import attrs

from swarmtui.commands.docker_swarm.volumes.homes import Home, Survey, join_nodes
from swarmtui.commands.docker_swarm.volumes.pins import PinPlan
from swarmtui.objects.records import Node
from swarmtui.util.screen_text import one_line


class NodeNamer:
    """Remembers its answers, because a deploy is planned again after its confirmation. Without `ask`, it has none."""

    def __init__(self, ask: Callable[[str], str] | None) -> None:
        self._ask = ask
        self._node_ids: dict[str, str] = {}  # by the volume's key

    def plan(self, survey: Survey, plan_pins: Callable[[Survey], PinPlan]) -> PinPlan:
        """Plan anew after each answer, which also settles the volumes that are mounted with that one."""
        while True:
            nodes = {node.id: node for node in survey.nodes}
            named = {key: nodes[id] for key, id in self._node_ids.items() if id in nodes}
            pins = plan_pins(attrs.evolve(survey, named=named))
            home = next((home for home in pins.homes.values() if home.candidates), None)
            if home is None or (node := self._ask_for_node(home)) is None:
                return pins
            self._node_ids[home.volume.key] = node.id

    def _ask_for_node(self, home: Home) -> Node | None:
        choices = join_nodes(home.candidates)
        question = (
            f"No task or context shows which node has {home.volume.title}. "
            f"Which node has it, or gets it if it is new? [{choices}]"
        )
        while self._ask is not None:
            answer = self._ask(one_line(question))
            if node := next((node for node in home.candidates if answer in (node.name, node.id)), None):
                return node
            if not answer:
                self._ask = None
            question = f"Name one of {choices}, or nothing to stop:"
        return None
