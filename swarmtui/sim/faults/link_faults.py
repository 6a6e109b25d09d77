"""Injects network faults between simulated nodes."""

from collections.abc import Iterable
from itertools import combinations, permutations

from swarmtui.raft.inputs import Reachable, Unreachable
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed

NOTICED_SHARE = 0.3  # chance that the transport notices a network cut and reports Unreachable
REDIAL_S = 0.01  # mean time to reconnect

Paths = set[tuple[str, str]]


class RandomLinkFaults:
    """Network faults: partitions, one-way cuts, congestion and broken connections."""

    def __init__(self, cluster: Testbed) -> None:
        self.cluster = cluster
        self.rng = cluster.rng

    def _shuffled_ids(self) -> list[str]:
        ids = list(self.cluster.nodes)
        self.rng.shuffle(ids)
        return ids

    def _fault_duration(self) -> float:
        return self.rng.expovariate(1.0) * self.cluster.parameters.fault_s

    # ---- cuts ----

    def partition(self) -> None:
        """Split the nodes into two groups, isolate each, or form a ring in which each reaches only its neighbors."""
        ids = self._shuffled_ids()
        shape = self.rng.choice(["halves", "halves", "ring", "all alone"])
        if shape == "halves":
            group = set(ids[: self.rng.randint(1, len(ids))])
            self.cut({(a, b) for a, b in permutations(ids, 2) if (a in group) != (b in group)})
        elif shape == "ring":
            reach = len(ids) // 2 // 2  # neighbors on each side
            distant_paths: Paths = set()
            for (a_position, a), (b_position, b) in combinations(enumerate(ids), 2):
                distance = b_position - a_position
                if min(distance, len(ids) - distance) > reach:
                    distant_paths |= {(a, b), (b, a)}
            self.cut(distant_paths)
        else:
            self.cut(set(permutations(ids, 2)))

    def cut_one_way(self) -> None:
        """Cut one node off from some others, in one direction only."""
        node_id, *other_ids = self._shuffled_ids()
        is_outward = self.rng.random() < 0.5
        peer_ids = [other for other in other_ids if self.rng.random() < 0.7]
        self.cut({(node_id, other) if is_outward else (other, node_id) for other in peer_ids})

    def cut(self, paths: Paths) -> None:
        """Cut the paths, and restore them together after a random time."""
        if not paths:
            return
        cluster = self.cluster
        cluster.counts["cuts"] += 1
        cluster.note("", "cut " + " ".join(f"{a}>{b}" for a, b in sorted(paths)), None)
        cluster.network.cuts |= paths
        if self.rng.random() < NOTICED_SHARE:
            for source, target in sorted(paths):
                cluster.nodes[source].feed(Unreachable(target))
        cluster.after(self._fault_duration(), self._restore_paths, paths)

    def _restore_paths(self, paths: Paths) -> None:
        self.cluster.network.cuts -= paths
        if self.rng.random() < 0.5:
            self._report_reachable(sorted(paths))

    def _report_reachable(self, paths: Iterable[tuple[str, str]]) -> None:
        for source, target in paths:
            node = self.cluster.nodes.get(source)
            if node is not None and (source, target) not in self.cluster.network.cuts:
                node.feed(Reachable(target))

    # ---- congestion and broken connections ----

    def congest_paths(self) -> None:
        """Hold back the messages on some paths for a while, then deliver them all at once."""
        network = self.cluster.network
        until = min(self.cluster.now + self._fault_duration(), self.cluster.parameters.duration_s)
        node_id, *other_ids = self._shuffled_ids()
        peer_ids = [other for other in other_ids if self.rng.random() < 0.5]
        self.cluster.counts["clogs"] += 1
        self.cluster.note("", f"clog {node_id} and {' '.join(peer_ids)} until {until:.6f}", None)
        for other in peer_ids:
            for path in ((node_id, other), (other, node_id)):
                network.clogs[path] = max(network.clogs.get(path, 0.0), until)

    def reset(self) -> None:
        """Break one connection and lose its messages in flight. Both ends notice and reconnect."""
        if len(self.cluster.nodes) < 2:
            return
        first, second, *_ = self._shuffled_ids()
        self.cluster.counts["resets"] += 1
        self.cluster.note("", f"reset {first} {second}", None)
        self.cluster.network.reset(first, second)
        self.cluster.nodes[first].feed(Unreachable(second))
        self.cluster.nodes[second].feed(Unreachable(first))
        redial_s = self.rng.expovariate(1 / REDIAL_S)
        self.cluster.after(redial_s, self._report_reachable, [(first, second), (second, first)])

    def connect_to_all(self, node: SimulatedNode) -> None:
        for peer in self.cluster.nodes.values():
            if peer is not node:
                self.connect(node, peer)

    def connect(self, first: SimulatedNode, second: SimulatedNode) -> None:
        """Report two running nodes as reachable to each other, in each direction that is not cut."""
        for source, target in ((first, second), (second, first)):
            if source.core is not None and target.core is not None:
                self._report_reachable([(source.id, target.id)])
