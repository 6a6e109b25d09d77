"""Simulates permanent quorum loss and recovery from one surviving manager.

All nodes lose power under load. `storage.recovery` makes one of them the only voter, possibly interrupted by another
power cut, and new members join it. A few old members ("ghosts") restart with their old disks; they must be told of
their removal and must not disturb the cluster. Ghosts are chosen so that they cannot form a quorum, because two live
clusters could not be reconciled. Entries that the survivor lacks are lost, and no version is ever reused.
"""

import random
from collections.abc import Iterable

from swarmtui.raft.changes import AddVoter
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.errors import require
from swarmtui.raft.quorum import Quorum
from swarmtui.sim.clients.kv import Clients
from swarmtui.sim.faults.generator import Faults
from swarmtui.sim.hardware.disk import CrashKind
from swarmtui.sim.hardware.files import StoredDisk
from swarmtui.sim.healing import Healing
from swarmtui.sim.nodes.invariants import Committed, Observer, member_ids
from swarmtui.sim.nodes.machine import StoreMachine
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed
from swarmtui.storage.recovery import NoSurvivor, summarize_log

LOAD_S = 0.3  # longest time of writes and random link cuts before the power fails
PROPOSAL_COUNT = 30  # entries proposed during that time
PAYLOAD_BYTES_MAX = 30
NEWCOMERS_MAX = 4  # most new members that join the survivor
GHOSTS_LATE_S = 1.0  # longest delay before an old member restarts with its old disk


class NewEpoch:
    """The last phase of a run with `Parameters.loses_majority`. Call `run` once the cluster has recovered."""

    def __init__(self, cluster: Testbed, faults: Faults, clients: Clients, healing: Healing) -> None:
        self.cluster = cluster
        self.faults = faults
        self.clients = clients
        self.healing = healing
        self.rng = random.Random(f"epoch {cluster.seed}")
        self.has_old_cluster_ended = False  # the old cluster is the one from before --force-new-cluster

    def run(self) -> None:
        """Crash a healthy cluster, run --force-new-cluster on one node, and check that the cluster recovers."""
        cluster = self.cluster
        self._crash_all_under_load()
        survivor = self._choose_survivor()
        if survivor is None:
            return
        cluster.counts["new epochs"] += 1
        self._force_new_cluster(survivor)
        self._retire_other_nodes(survivor)
        survivor.start()
        highest_version = max((operation.version or 0 for operation in self.clients.history), default=0)
        self.clients.history.clear()
        self._ask_others_to_join(survivor)
        cluster.run_until(cluster.now + GHOSTS_LATE_S)
        self.healing.run_until_recovered()
        self.healing.check_stable()
        self.healing.check_clients_are_served()
        for operation in self.clients.history:
            if operation.may_have_written and operation.version is not None:
                require(
                    operation.version > highest_version,
                    "a version never comes up twice",
                    operation=operation,
                    old=highest_version,
                )

    # ---- ending the old epoch ----

    def _crash_all_under_load(self) -> None:
        """Cut the power to all nodes during a burst of writes, so that their logs end at different indexes."""
        cluster = self.cluster
        leader = cluster.leader
        assert leader is not None
        for _ in range(PROPOSAL_COUNT):
            payload = leader.machine.payload(self.rng, PAYLOAD_BYTES_MAX)
            cluster.after(self.rng.uniform(0, LOAD_S), leader.requests.propose, (payload,))
        for other in list(cluster.nodes):
            if other != leader.id and self.rng.random() < 0.5:
                cuts = {(leader.id, other), (other, leader.id)}
                cluster.after(self.rng.uniform(0, LOAD_S), self._cut_links, cuts)
        cluster.run_until(cluster.now + self.rng.uniform(0, LOAD_S))
        self.has_old_cluster_ended = True
        for node in cluster.nodes.values():
            if node.core is not None:
                node.crash(CrashKind.POWER)
        cluster.network.heal()

    def _cut_links(self, paths: set[tuple[str, str]]) -> None:
        if not self.has_old_cluster_ended:
            self.cluster.network.cuts |= paths

    def _choose_survivor(self) -> SimulatedNode | None:
        """Choose a random node that can still start and is a member according to its own log."""
        restartable = (node for node in self.cluster.nodes.values() if not node.cannot_restart)
        nodes = [node for node in restartable if isinstance(node.disk, StoredDisk)]
        self.rng.shuffle(nodes)
        for node in nodes:
            assert isinstance(node.disk, StoredDisk)
            node.disk.reopen()
            restored = node.disk.restore()
            if (restored.snapshot or restored.entries) and summarize_log(restored).configuration.member(node.id):
                return node
        return None

    # ---- starting the new epoch ----

    def _force_new_cluster(self, survivor: SimulatedNode) -> None:
        """Make the survivor's disk that of a new cluster, and replace the observer with one that starts from there."""
        disk = survivor.disk
        assert isinstance(disk, StoredDisk)
        member = summarize_log(disk.restore()).configuration.member(survivor.id)
        assert member is not None
        former_ids: set[str] = set()
        for configuration in disk.configurations():
            former_ids.update(configuration.removed, member_ids(configuration.members))
        machine = self._replay_log(disk)
        frozen = machine.store.freeze()

        def snapshot_chunks(index: int, term: int) -> Iterable[bytes]:
            machine.index = index
            return [machine.snapshot_header(), *frozen.in_new_epoch(index, term).chunks()]

        try:
            mark = disk.begin_epoch(member, snapshot_chunks)
        except NoSurvivor as error:
            raise AssertionError(f"{survivor.id} was chosen as a survivor: {error}") from None
        self.cluster.note(survivor.id, f"begins a new epoch at {mark.index}/t{mark.term}", None)
        observer = self.cluster.observer = Observer(self.cluster.nodes, base=mark.index - 1)
        entry = Entry(mark.index, mark.term, EntryKind.NOOP)
        observer.committed[mark.index] = Committed(mark.term, mark.term, entry, machine.digest)
        observer.removed = former_ids - {survivor.id}
        observer.last_index_on_quorum = mark.index

    @staticmethod
    def _replay_log(disk: StoredDisk) -> StoreMachine:
        """Return a state machine that has applied the disk's whole log, committed or not."""
        machine = StoreMachine()
        restored = disk.restore()
        if restored.snapshot is not None:
            machine.load(disk.snapshots[restored.snapshot])
        for entry in restored.entries:
            if entry.index > machine.index:
                machine.apply(entry)
        return machine

    def _retire_other_nodes(self, survivor: SimulatedNode) -> None:
        """Stop all nodes except `survivor` for good, apart from a few ghosts that restart with their old disks.

        A ghost must have `survivor` as a voter in its log. Only the survivor can tell it that it was removed, and the
        survivor does so only when the ghost requests its vote.
        """
        other_nodes = [node for node in self.cluster.nodes.values() if node is not survivor and not node.cannot_restart]
        self.rng.shuffle(other_nodes)
        ghosts: set[str] = set()
        for node in other_nodes:
            ghosts_with_node = ghosts | {node.id}
            asks_survivor = all(survivor.id in configuration.voter_ids for configuration in node.disk.configurations())
            if (
                node.id in self.cluster.observer.removed
                and asks_survivor
                and not self._forms_known_quorum(other_nodes, ghosts_with_node)
            ):
                ghosts = ghosts_with_node
                late_s = self.rng.uniform(0, GHOSTS_LATE_S)
                self.cluster.after(late_s, self.faults.node_faults.start, node)
                self.cluster.counts["ghosts"] += 1
            else:
                node.is_retired = True

    @staticmethod
    def _forms_known_quorum(others: list[SimulatedNode], ids: set[str]) -> bool:
        """Whether `ids` form a quorum of any configuration known to a node in `others`."""
        for node in others:
            for configuration in node.disk.configurations():
                if Quorum(member_ids(configuration.voters), member_ids(configuration.outgoing)).is_reached_by(ids):
                    return True
        return False

    def _ask_others_to_join(self, survivor: SimulatedNode) -> None:
        cluster = self.cluster
        cluster.run_until(cluster.now + 1.0, lambda: cluster.leader is survivor)
        core = survivor.core
        require(core is not None and cluster.leader is survivor, "a survivor leads at once", node=survivor.id)
        assert core is not None
        cluster.run_until(cluster.now + 1.0, lambda: core.log.commit == core.log.last)
        count = self.rng.randint(1, NEWCOMERS_MAX)
        newcomers = (self.faults.members.choose_newcomer(core.members.current) for _ in range(count))
        joining = {member.id: AddVoter(member) for member in newcomers}
        survivor.requests.change_members(tuple(joining.values()))
