"""Makes something happen in a student's cluster, with as many moves as their code needs for it.

One file retries at once after a refusal, and another waits for its next heartbeat. So an exchange has an aim, such as
"this follower catches up", and ends when the aim is reached or cannot be reached.
"""

import random
from collections.abc import Sequence

from swarmtui.lab.kit import AppendEntriesReply, RequestVoteReply
from swarmtui.lab.student.cluster import StudentCluster
from swarmtui.lab.student.moves import MoveKind, Packet
from swarmtui.lab.student.properties import has_entry

ELECTIONS_MAX = 3  # the first may only teach the candidate the current term, and the second find the votes given
CATCH_UP_HEARTBEATS_MAX = 12
CATCH_UP_MESSAGES_MAX = 40


class Exchanges:
    """The network of one run. `side` is one side of its partition. Every method raises Failed."""

    def __init__(self, cluster: StudentCluster, draw: random.Random) -> None:
        self.side: set[str] = set()
        self._cluster = cluster
        self._draw = draw
        self._delay_chance = draw.choice((0, 0, 0.1, 0.3))  # that a message of a talk stays in flight
        self._copy_chance = draw.choice((0, 0.3, 1))  # that a copy of a delivered message stays in flight
        self._repeats_refusals = draw.random() < 0.3  # so that a leader goes back further than it needs to
        self._confirmations: dict[tuple[int, int], set[str]] = {}  # the followers, by the entry's term and index

    def peers_of(self, id: str) -> list[str]:
        """Return the other nodes in random order."""
        peers = [peer for peer in self._cluster.ids if peer != id]
        self._draw.shuffle(peers)
        return peers

    def deliver(self, packet: Packet, *, keeps_copy: bool = False) -> list[Packet]:
        if packet.number not in self._cluster.in_flight or not self._is_connected(packet.sender, packet.target):
            return []
        keeps_copy = keeps_copy or self._draw.random() < self._copy_chance
        return self._cluster.try_move(MoveKind.DELIVER_COPY if keeps_copy else MoveKind.DELIVER, packet.target, packet)

    def talk(self, id: str, packets: list[Packet], peers: Sequence[str]) -> None:
        """Deliver a node's messages to these peers, their replies, and so on. Any of them may stay in flight."""
        for peer in peers:
            waiting = [packet for packet in packets if packet.target == peer]
            for _ in range(self._draw.choice((2, 4, 12, 12))):
                if not waiting or self._draw.random() < self._delay_chance:
                    break
                packet = waiting.pop(0)
                answers = self.deliver(packet)
                if not isinstance(packet.message, RequestVoteReply):  # what a new leader sends is another exchange
                    waiting += [answer for answer in answers if answer.target in (id, peer)]

    def ask_for_votes(self, id: str, voters: Sequence[str]) -> None:
        """Let a node start an election, in which these voters hear it and are heard."""
        for request in self._cluster.try_move(MoveKind.TIMEOUT, id):
            if request.target in voters and not self._cluster.is_leader(id):
                for reply in self.deliver(request):
                    self.deliver(reply)

    def elect(self, id: str, voters: Sequence[str]) -> bool:
        """Make a node the leader of a new term with these voters, and return whether that has worked."""
        if self._cluster.is_leader(id):
            self._depose(id)
        for _ in range(ELECTIONS_MAX):
            if self._cluster.is_leader(id):
                break
            self.ask_for_votes(id, voters)
        return self._cluster.is_leader(id)

    def catch_up(self, leader: str, peer: str, index: int) -> None:
        """Let a leader and a follower talk until the follower has confirmed the leader's log up to `index`."""
        cluster = self._cluster
        if not cluster.is_leader(leader) or peer not in cluster.nodes or not self._is_connected(leader, peer):
            return
        entry = cluster.history.logs[leader][index]
        heartbeats = 0
        sent = [packet for packet in cluster.in_flight.values() if packet.sender == leader and packet.target == peer]
        waiting = sent[-1:] if self._draw.random() < 0.4 else []
        for _ in range(CATCH_UP_MESSAGES_MAX):
            if not waiting and heartbeats < CATCH_UP_HEARTBEATS_MAX:
                heartbeats += 1
                waiting = [packet for packet in cluster.try_move(MoveKind.HEARTBEAT, leader) if packet.target == peer]
            if not waiting or not cluster.is_leader(leader):
                return
            packet = waiting.pop(0)
            reply = packet.message if isinstance(packet.message, AppendEntriesReply) else None
            if reply and not reply.success and self._repeats_refusals:
                for _ in range(self._draw.choice((1, 2, 3))):
                    self.deliver(packet, keeps_copy=True)
            waiting += [answer for answer in self.deliver(packet) if answer.target in (leader, peer)]
            if reply and reply.success and has_entry(cluster.history.logs[peer], index, entry):
                self._let_commit(leader, peer, entry.term, index)
                return
            if cluster.nodes[peer].current_term > cluster.nodes[leader].current_term and not waiting:
                return

    def _let_commit(self, leader: str, peer: str, term: int, index: int) -> None:
        """Note the peer's confirmation. Some leaders count the copies only when their heartbeat timer expires."""
        cluster = self._cluster
        node = cluster.nodes[leader]
        if not cluster.is_leader(leader) or term != node.current_term:
            return
        followers = self._confirmations.setdefault((term, index), set())
        followers.add(peer)
        if len(followers) + 1 >= cluster.majority and node.commit_index < index:
            cluster.try_move(MoveKind.HEARTBEAT, leader)

    def _depose(self, leader: str) -> None:
        """Let a leader hear of a newer term."""
        nodes = self._cluster.nodes
        others = [id for id in self.peers_of(leader) if id in nodes and self._is_connected(id, leader)]
        if not others:
            return
        newest = max(others, key=lambda id: nodes[id].current_term)
        timer = MoveKind.HEARTBEAT if self._cluster.is_leader(newest) else MoveKind.TIMEOUT
        for packet in self._cluster.try_move(timer, newest):
            if packet.target == leader:
                self.deliver(packet)

    def _is_connected(self, id: str, other: str) -> bool:
        return (id in self.side) == (other in self.side)
