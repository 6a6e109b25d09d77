"""Says whether a Docker swarm has split into sides that each have a leader and accept changes.

That happens if the old managers boot again after `swarm init --force-new-cluster`. The swarm's ID is then the same on
both sides. Different leaders alone prove nothing, because an election can end between two answers. But a new leader was
a manager before, so within one swarm each list of managers has both leaders.
"""

import itertools
import shlex
from collections.abc import Mapping, Sequence

import attrs

from swarmtui.util.natural_order import natural_sort_key


@attrs.frozen
class SwarmSide:
    """The leader and the managers that some Docker contexts list. `managers` has their names, by node ID."""

    contexts: tuple[str, ...]
    leader_id: str
    managers: Mapping[str, str]

    @property
    def name(self) -> str:
        """The value of `--docker` that leads only to this side."""
        return ",".join(self.contexts)


def find_sides(answers: Sequence[SwarmSide]) -> tuple[SwarmSide, ...]:
    """Group the contexts' answers by their leaders. Return () unless one of them lacks another's leader."""
    if all(first.leader_id in second.managers for first, second in itertools.permutations(answers, 2)):
        return ()
    sides: dict[str, SwarmSide] = {}
    for answer in answers:
        if side := sides.get(answer.leader_id):
            sides[answer.leader_id] = attrs.evolve(side, contexts=side.contexts + answer.contexts)
        else:
            sides[answer.leader_id] = answer
    return tuple(sides.values())


def find_lasting_sides(first: Sequence[SwarmSide], second: Sequence[SwarmSide]) -> tuple[SwarmSide, ...]:
    """Return the sides that two readings both show. A context counts only if it names the same leader in both."""
    same = {(answer.contexts, answer.leader_id) for answer in first}
    same &= {(answer.contexts, answer.leader_id) for answer in second}
    if not find_sides([answer for answer in first if (answer.contexts, answer.leader_id) in same]):
        return ()
    return find_sides([answer for answer in second if (answer.contexts, answer.leader_id) in same])


def describe_split(sides: Sequence[SwarmSide]) -> str:
    return f"the swarm has split: {', but '.join(map(_describe_side, sides))}"


def _describe_side(side: SwarmSide) -> str:
    managers = ", ".join(sorted(side.managers.values(), key=natural_sort_key))
    return f"at {side.name} the leader is {side.managers[side.leader_id]} (managers: {managers})"


def split_advice(sides: Sequence[SwarmSide]) -> str:
    """Only the operator knows which side to keep: either may have had changes since."""
    commands = " && ".join(f"swarmtui --docker {shlex.quote(side.name)} status" for side in sides)
    return f"to make a change, name only the contexts of the side that you keep; compare the sides with: {commands}"
