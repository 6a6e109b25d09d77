"""Plays one random run with clients, and in the last stage with snapshots."""

from collections.abc import Callable
from functools import partial
from typing import override

from swarmtui.lab.kit import SnapshotNode
from swarmtui.lab.student.calm import Goal
from swarmtui.lab.student.clients import CLIENT_IDS
from swarmtui.lab.student.moves import MoveKind, Packet
from swarmtui.lab.student.player import Player

CALM_CHANCE = 0.2
CALM_CHANCE_AFTER_SIGN = 0.5


class ServicePlayer(Player):
    @override
    def play(self) -> Goal | None:
        # A follower that forgets what it has confirmed may stay behind for as long as its leader leads.
        if self._cluster.signs.found and self._draw.random() < CALM_CHANCE_AFTER_SIGN:
            self._follow_new_signs()
            return Goal.COMMAND
        return super().play()

    @override
    def _actions(self) -> dict[Callable[[], None], float]:
        actions = {action: weight / 2 for action, weight in super()._actions().items()}
        actions |= {self._serve_any: 4, self._retry: 3, self._read_after_election: 2}
        if self._stage.base is SnapshotNode:
            actions |= {self._compact: 6, self._leave_behind: 4, self._overtake: 3}
        return actions

    @override
    def _ending(self) -> Goal | None:
        if self._draw.random() >= CALM_CHANCE:
            return None
        if self._stage.base is SnapshotNode and self._draw.random() < 0.5:
            self._draw.choice((self._leave_behind, self._overtake, self._compact_unheard))()
            return Goal.COMMAND
        self._leave_bare_majority()
        return Goal.ANSWERS

    @override
    def _give_command(self, id: str) -> None:
        self._ask(id, self._draw.choice((MoveKind.APPEND, MoveKind.APPEND, MoveKind.READ)))

    @override
    def _replicate(self, id: str) -> None:
        if self._stage.base is SnapshotNode and self._draw.random() < 0.3:
            self._cluster.try_move(MoveKind.COMPACT, id)
        super()._replicate(id)

    @override
    def _catch_up_with_all(self, id: str, peers: list[str]) -> None:
        for peer in peers:
            if self._stage.base is SnapshotNode and self._draw.random() < 0.3:
                self._cluster.try_move(MoveKind.COMPACT, id)
            super()._catch_up_with_all(id, [peer])

    # ---- parts of actions ----

    def _ask(self, id: str, kind: MoveKind) -> None:
        """Let a client send a new request. If all of them wait, one repeats its request."""
        idle = [client for client in CLIENT_IDS if not self._cluster.clients.is_waiting(client)]
        self._cluster.try_move(kind if idle else MoveKind.RETRY, id, client=self._draw.choice(idle or CLIENT_IDS))

    def _newest_leader(self) -> str:
        """Return the leader of the highest term, after an election if there is none. That may fail."""
        nodes = self._cluster.nodes
        leaders = [id for id in nodes if self._cluster.is_leader(id)]
        if leaders:
            return max(leaders, key=lambda id: nodes[id].current_term)
        id = self._any_node()
        self._exchanges.elect(id, self._exchanges.peers_of(id))
        return id

    def _commit(self, id: str, peers: list[str]) -> None:
        """Let as few of these peers catch up as a majority needs."""
        self._catch_up_with_all(id, peers[: self._cluster.majority - 1])

    def _send_heartbeat(self, id: str, peers: list[str]) -> list[Packet]:
        """Deliver a heartbeat to these peers, and return their replies, which stay in flight."""
        requests = [packet for packet in self._cluster.try_move(MoveKind.HEARTBEAT, id) if packet.target in peers]
        return [reply for request in requests for reply in self._exchanges.deliver(request)]

    def _deliver_all(self, packets: list[Packet]) -> list[Packet]:
        return [sent for packet in packets for sent in self._exchanges.deliver(packet)]

    # ---- actions ----

    def _serve_any(self) -> None:
        id = self._newest_leader()
        self._give_command(id)
        self._commit(id, self._exchanges.peers_of(id))

    def _retry(self) -> None:
        """Let a client's last request arrive again, or an earlier one arrive late."""
        client = self._draw.choice(CLIENT_IDS)
        serial = self._draw.choice((0, self._draw.randint(0, self._cluster.clients.request_count(client))))
        id = self._newest_leader() if self._draw.random() < 0.8 else self._any_node()
        self._cluster.try_move(MoveKind.RETRY, id, client=client, serial=serial)
        if self._draw.random() < 0.7:
            self._commit(id, self._exchanges.peers_of(id))

    def _read_after_election(self) -> None:
        """Replace a leader without its knowledge. Read from it, or from its successor before that has committed."""
        old = self._newest_leader()
        new, *others = self._exchanges.peers_of(old)
        self._ask(old, MoveKind.APPEND)
        self._commit(old, [new, *others])
        reads_from_old = self._draw.random() < 0.5
        late_replies = self._send_heartbeat(old, [new, *others]) if reads_from_old else []
        if not self._exchanges.elect(new, others):
            return
        if reads_from_old:
            self._ask(new, MoveKind.APPEND)
            self._commit(new, others)
            self._ask(old, MoveKind.READ)
            self._deliver_all(late_replies)
        else:
            self._ask(new, MoveKind.READ)
            self._deliver_all(self._send_heartbeat(new, others))

    def _compact(self) -> None:
        for id in self._draw.choice(([self._any_leader()], [self._any_node()], list(self._cluster.ids))):
            self._cluster.try_move(MoveKind.COMPACT, id)

    def _overtake(self) -> None:
        """Send a snapshot to a former leader whose log has other entries, perhaps more of them."""
        first, second, *others = self._draw.sample(self._cluster.ids, len(self._cluster.ids))
        if not self._exchanges.elect(first, others):
            return
        self._cluster.try_move(MoveKind.WRITE, first)
        self._catch_up_with_all(first, self._draw.choice(([], [second, *others])))
        for _ in range(self._draw.choice((1, 3, 4))):
            self._cluster.try_move(MoveKind.WRITE, first)
        self._catch_up_with_all(first, others[self._cluster.majority - 1 :])
        if not self._lead_briefly(second, others):
            return
        self._commit(second, others)
        self._cluster.try_move(MoveKind.COMPACT, second)
        self._catch_up_with_all(second, [first])

    def _compact_unheard(self) -> None:
        """Let a follower compact entries of which its leader does not know that it has them."""
        leader = self._newest_leader()
        follower, *others = self._exchanges.peers_of(leader)
        self._catch_up_with_all(leader, [follower])
        self._cluster.try_move(MoveKind.WRITE, leader)
        self._commit(leader, others)
        self._send_heartbeat(leader, [follower])
        self._cluster.try_move(MoveKind.COMPACT, follower)

    def _leave_behind(self) -> None:
        """Let a leader compact entries that are still on their way to a follower, which gets all that in any order."""
        cluster = self._cluster
        leader = self._newest_leader()
        follower, *others = self._exchanges.peers_of(leader)
        if self._draw.random() < 0.5:
            self._catch_up_with_all(leader, [follower, *others])
        rounds = []
        for _ in range(self._draw.choice((1, 2, 3))):
            sent = cluster.try_move(MoveKind.WRITE, leader)
            rounds.append(sent + cluster.try_move(MoveKind.HEARTBEAT, leader))
        self._exchanges.talk(leader, self._draw.choice(rounds), others)
        if self._draw.random() < 0.7:
            cluster.try_move(MoveKind.COMPACT, leader)
        rounds.append(cluster.try_move(MoveKind.HEARTBEAT, leader))
        events: list[Callable[[], object]] = [
            partial(self._reach_follower, packets, follower) for packets in rounds[-3:]
        ]
        events += [
            partial(cluster.try_move, MoveKind.COMPACT, follower),
            partial(self._send_heartbeat, leader, [follower]),
            partial(self._catch_up_with_all, leader, [follower]),
        ]
        for event in self._draw.sample(events, self._draw.randint(2, len(events))):
            event()

    def _reach_follower(self, packets: list[Packet], follower: str) -> None:
        replies = self._deliver_all([packet for packet in packets if packet.target == follower])
        if self._draw.random() < 0.7:
            self._deliver_all(replies)
