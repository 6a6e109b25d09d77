"""Spreads a group of tasks over ranked nodes (swarmkit manager/scheduler/decision_tree.go).

Each placement preference is a level of a tree, and each value of its label is a branch; a missing label counts as the
empty value. A task follows the branch with the fewest tasks of its service, skipping branches that are full. At the
leaf, nodes are ranked by fewest recent failures, then fewest tasks of the service, then fewest tasks.
"""

import heapq
from collections.abc import Callable, Iterable, Sequence

from msgspec import Struct

Rank = tuple[int, ...]


class _Leaf[N](Struct, eq=False):
    """A heap of the nodes that share one combination of labels, best first.

    Placing a task can only worsen a node's rank, so it is enough to refresh the rank of the node at the top.
    """

    rank: Callable[[N], Rank]
    heap: list[tuple[Rank, int, N]]  # (rank, position in the input, node); the position breaks ties
    total: int  # the service's tasks on these nodes

    def best_rank(self, fits: Callable[[N], bool]) -> Rank | None:
        """Bring the best node that fits to the top of the heap and return its rank, or None if no node fits."""
        while self.heap:
            rank, order, node = self.heap[0]
            if not fits(node):
                heapq.heappop(self.heap)
                continue
            current_rank = self.rank(node)
            if current_rank == rank:
                return current_rank
            heapq.heapreplace(self.heap, (current_rank, order, node))
        return None

    def take_best_node(self, fits: Callable[[N], bool]) -> N | None:
        """Return the best node that fits, if any, and count one more task. The node stays in the heap."""
        if self.best_rank(fits) is None:
            return None
        self.total += 1
        return self.heap[0][2]


class _Branch[N](Struct, eq=False):
    """One placement preference, with a child for each value of its label. `total` counts the service's tasks below."""

    children: dict[str, _Branch[N] | _Leaf[N]]
    total: int

    def best_rank(self, fits: Callable[[N], bool]) -> Rank | None:
        """Return the rank of the next node to be chosen, or None if no node fits. Delete children where none fits."""
        child = self._choose_child(fits)
        return None if child is None else child.best_rank(fits)

    def _choose_child(self, fits: Callable[[N], bool]) -> _Branch[N] | _Leaf[N] | None:
        """Return the child with the fewest tasks among those in which a node fits. The better rank breaks a tie."""
        candidates: list[tuple[int, Rank, str]] = []
        for value, child in list(self.children.items()):
            rank = child.best_rank(fits)
            if rank is None:
                del self.children[value]
            else:
                candidates.append((child.total, rank, value))
        if not candidates:
            return None
        _, _, best_value = min(candidates)
        return self.children[best_value]

    def take_best_node(self, fits: Callable[[N], bool]) -> N | None:
        child = self._choose_child(fits)
        node = None if child is None else child.take_best_node(fits)
        if node is not None:
            self.total += 1
        return node


def spread_tasks[N](
    count: int,
    nodes: Sequence[N],
    *,
    fits: Callable[[N], bool],
    rank: Callable[[N], Rank],
    load: Callable[[N], int],
    levels: Sequence[Callable[[N], str]],
    put: Callable[[N], None],
) -> int:
    """Place up to `count` identical tasks and return how many found a node.

    Each function in `levels` groups the nodes by one placement preference, such as their zone. Tasks are balanced
    across the groups by `load(node)`, the service's task count on a node. A group's load includes its full or
    unsuitable nodes. `put(node)` assigns one task, which later calls of `fits` and `rank` must reflect.
    """
    root = _build_tree(list(enumerate(nodes)), levels, rank, load)
    for placed in range(count):
        node = root.take_best_node(fits)
        if node is None:
            return placed
        put(node)
    return count


def _build_tree[N](
    nodes: Iterable[tuple[int, N]],
    levels: Sequence[Callable[[N], str]],
    rank: Callable[[N], Rank],
    load: Callable[[N], int],
) -> _Branch[N] | _Leaf[N]:
    members = list(nodes)
    total = sum(load(node) for _, node in members)
    if not levels:
        heap = [(rank(node), order, node) for order, node in members]
        heapq.heapify(heap)
        return _Leaf(rank, heap, total)
    by_value: dict[str, list[tuple[int, N]]] = {}
    for order, node in members:
        by_value.setdefault(levels[0](node), []).append((order, node))
    return _Branch({value: _build_tree(group, levels[1:], rank, load) for value, group in by_value.items()}, total)
