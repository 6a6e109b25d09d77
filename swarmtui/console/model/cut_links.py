"""Works out which nodes the cut links separate."""

from collections.abc import Sequence

import attrs

from swarmtui.health.managers.partitions import main_side_first


@attrs.frozen
class CutLinks:
    """`pairs` has the names at the two ends of each cut link. The main side is the one with the most `voters`."""

    nodes: tuple[str, ...]
    voters: tuple[str, ...]
    pairs: frozenset[frozenset[str]]

    def is_cut(self, one: str, other: str) -> bool:
        return frozenset((one, other)) in self.pairs

    def cut_off_from(self, centres: Sequence[str]) -> frozenset[str]:
        """Return the nodes without a direct link to the best connected of these nodes."""
        if not self.pairs:
            return frozenset()
        main_side, *_ = main_side_first(map(self._neighbours, centres), self.voters)
        return frozenset(self.nodes) - main_side

    def sides(self) -> tuple[frozenset[str], ...]:
        """Return the groups of nodes between which every link is cut, the main side first."""
        if not self.pairs:
            return (frozenset(self.nodes),)
        sides: list[frozenset[str]] = []
        for name in self.nodes:
            reached = self._neighbours(name)
            overlapping = [side for side in sides if side & reached]
            sides = [side for side in sides if not side & reached]
            sides.append(reached.union(*overlapping))
        return tuple(main_side_first(sides, self.voters))

    def _neighbours(self, name: str) -> frozenset[str]:
        """Return the nodes whose direct link to this node is not cut, including the node itself."""
        return frozenset(other for other in self.nodes if not self.is_cut(name, other))
