"""Works out from the fault commands alone which nodes must keep working."""

from itertools import combinations

import attrs


@attrs.frozen
class Reach:
    """The state of the faults. A link that is cut one way counts as cut, because every exchange needs an answer."""

    managers: frozenset[str]
    workers: frozenset[str]
    dead: frozenset[str] = frozenset()
    paused: frozenset[str] = frozenset()
    cuts: frozenset[frozenset[str]] = frozenset()

    @property
    def nodes(self) -> frozenset[str]:
        return self.managers | self.workers

    @property
    def out(self) -> frozenset[str]:
        return self.dead | self.paused

    def after(self, line: str) -> Reach:
        match line.replace("--one-way", "").split():
            case ["kill" | "stop", *names]:
                return attrs.evolve(self, dead=self.dead | set(names))
            case ["pause", *names]:
                return attrs.evolve(self, paused=self.paused | set(names))
            case ["cut", *ends]:
                return attrs.evolve(self, cuts=self.cuts | {frozenset(ends)})
            case ["partition", *words]:
                return attrs.evolve(self, cuts=self.cuts | self._links_between(" ".join(words).split("/")))
            case ["heal"]:
                return Reach(self.managers, self.workers)
        raise ValueError(f"not a fault: {line}")

    def _links_between(self, groups: list[str]) -> set[frozenset[str]]:
        side = dict.fromkeys(self.nodes, max(1, len(groups) - 1))
        for number, group in enumerate(groups):
            side |= dict.fromkeys(group.split(), number)
        return {frozenset((a, b)) for a, b in combinations(self.nodes, 2) if side[a] != side[b]}

    def managers_linked_to(self, node: str) -> set[str]:
        if node in self.out:
            return set()
        return {manager for manager in self.managers - self.out if frozenset((node, manager)) not in self.cuts}

    def can_lead(self, name: str) -> bool:
        return name in self.managers and 2 * len(self.managers_linked_to(name)) > len(self.managers)

    @property
    def has_quorum(self) -> bool:
        return any(map(self.can_lead, self.managers))

    def served_by(self, leader: str) -> set[str]:
        """Return the managers that reach this leader directly, and the workers that reach one of them."""
        if not self.can_lead(leader):
            return set()
        relays = self.managers_linked_to(leader)
        return relays | {worker for worker in self.workers if self.managers_linked_to(worker) & relays}
