"""Counts the managers that can still reach each other, now or after a partition.

A one-way cut counts as two-way, because calls need both ways.
"""

from collections.abc import Collection, Iterable, Mapping
from itertools import combinations, product

from swarmtui.wire.node_calls import LinkFault

Cuts = Collection[frozenset[str]]
"""The pairs of nodes whose link is cut."""


def cut_pairs(
    links: Mapping[str, tuple[LinkFault, ...]], names: Mapping[str, str], managers: Iterable[str], now: float
) -> frozenset[frozenset[str]]:
    """Return the pairs of node names whose link is cut. `links` and `names` are keyed by node ID.

    A link with a loss of 100 % counts as cut only between two of the named `managers`. Such a fault drops only Raft's
    messages for good, and a worker exchanges none of those, so it stays in touch.
    """
    manager_names = set(managers)
    cuts = set()
    for id, faults in links.items():
        for fault in faults:
            pair = frozenset(names.get(end, end) for end in (id, fault.peer_id))
            is_cut = fault.cut_out or fault.cut_in or (fault.loss == 1 and pair <= manager_names)
            if is_cut and (fault.until is None or fault.until > now):
                cuts.add(pair)
    return frozenset(cuts)


def complete_sides(groups: Iterable[Iterable[str]], nodes: Iterable[str]) -> tuple[tuple[str, ...], ...]:
    """Complete the groups of a partition as the `partition` command does.

    Nodes that are not named join the last group, or form the second group if only one is given.
    """
    named_groups = [tuple(group) for group in groups if group]
    if not named_groups:
        return ()
    mentioned = {*group for group in named_groups}
    other_nodes = tuple(name for name in nodes if name not in mentioned)
    if not other_nodes:
        return tuple(named_groups)
    if len(named_groups) == 1:
        return (*named_groups, other_nodes)
    return (*named_groups[:-1], named_groups[-1] + other_nodes)


def main_side_first(sides: Iterable[frozenset[str]], voters: Collection[str]) -> list[frozenset[str]]:
    """Order the sides of a partition by their number of voters and then of nodes, the largest first.

    While there is no leader, the first is taken as the main side, and the others count as cut off from it.
    """
    return sorted(sides, key=lambda side: (-len(side.intersection(voters)), -len(side), sorted(side)))


def largest_side_size(alive: Iterable[str], cuts: Cuts) -> int:
    """Return the largest number of live voters that any one of them can reach, including itself."""
    voters = list(alive)
    reach_counts = (sum(1 for peer in voters if frozenset((voter, peer)) not in cuts) for voter in voters)
    return max(reach_counts, default=0)


def cuts_between(sides: Iterable[Iterable[str]]) -> frozenset[frozenset[str]]:
    """Return the links that a partition into these sides cuts."""
    return frozenset(frozenset(pair) for first, second in combinations(sides, 2) for pair in product(first, second))


def sorted_pairs(cuts: Cuts) -> tuple[tuple[str, ...], ...]:
    return tuple(sorted(tuple(sorted(pair)) for pair in cuts))
