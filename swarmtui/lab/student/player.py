"""Plays one random run on a student's cluster.

Most actions are whole exchanges, because single random moves seldom elect anyone. Every run draws its own weights and
leaves some actions out, so one run is all crashes and the next all late replies.
"""

import itertools
import random
from collections.abc import Callable

from swarmtui.lab.kit import AppendEntriesReply, RequestVoteReply, Role
from swarmtui.lab.student.calm import Goal
from swarmtui.lab.student.cluster import StudentCluster
from swarmtui.lab.student.moves import MoveKind, Packet
from swarmtui.lab.student.stages import Stage

ACTION_COUNTS = (4, 8, 12, 20)
WEIGHT_FACTORS = (0, 0, 1, 1, 3)
CALM_CHANCE = 0.15
AWAITED_REPLY = {Role.CANDIDATE: RequestVoteReply, Role.LEADER: AppendEntriesReply}


class Player:
    def __init__(self, cluster: StudentCluster, stage: Stage, draw: random.Random) -> None:
        self._cluster = cluster
        self._stage = stage
        self._draw = draw
        self._side: set[str] = set()  # one side of the partition
        self._delay_chance = draw.choice((0, 0, 0.1, 0.3))  # that a message of an exchange stays in flight
        self._copy_chance = draw.choice((0, 0.3, 1))  # that a copy of a delivered message stays in flight
        self._late_reply_chance = draw.choice((0, 0.5, 1))  # that a new leader gets late replies at once
        self._leader_timeout_chance = draw.choice((0, 0, 1))  # that a new leader's election timer expires at once
        # In half of the runs two rivals take turns to lead, so that each meets what is left of its own earlier terms.
        self._rivals = itertools.cycle(draw.sample(cluster.ids, 2)) if draw.random() < 0.5 else None

    def play(self) -> Goal | None:
        """Play the run's moves. Return the goal if time is to pass after them. Raises Failed."""
        weights = {action: weight * self._draw.choice(WEIGHT_FACTORS) for action, weight in self._actions().items()}
        weights[self._lead] += 1
        for action in self._draw.choices(list(weights), list(weights.values()), k=self._draw.choice(ACTION_COUNTS)):
            action()
        if self._draw.random() >= CALM_CHANCE:
            return None
        self._leave_bare_majority()
        return Goal.COMMAND if self._stage.has_writes else Goal.LEADER

    def _actions(self) -> dict[Callable[[], None], float]:
        """Return the stage's actions with their usual weights."""
        actions: dict[Callable[[], None], float] = {
            self._lead: 6,
            self._elect_any: 2,
            self._time_out: 1,
            self._replicate_any: 3,
            self._deliver_any: 3,
            self._deliver_late_replies: 3,
            self._drop: 0.3,
            self._partition: 0.5,
        }
        if self._stage.has_writes:
            actions[self._write] = 2
        if self._stage.has_restarts:
            actions[self._reboot] = 4
            actions[self._crash_or_restart] = 0.5
        return actions

    def _leave_bare_majority(self) -> None:
        """Usually crash a minority, often with the last leader in it, so that every node that is up is needed."""
        ids = self._draw.sample(self._cluster.ids, len(self._cluster.ids))
        if self._draw.random() < 0.5:
            ids.sort(key=self._cluster.is_leader, reverse=True)
        if self._draw.random() < 0.8:
            for id in ids[: self._cluster.majority - 1]:
                self._cluster.try_move(MoveKind.CRASH, id)

    # ---- parts of actions ----

    def _any_node(self) -> str:
        return self._draw.choice(self._cluster.ids)

    def _any_leader(self) -> str:
        leaders = [id for id in self._cluster.ids if self._cluster.is_leader(id)]
        return self._draw.choice(leaders or self._cluster.ids)

    def _deliver(self, packet: Packet) -> list[Packet]:
        if (packet.sender in self._side) != (packet.target in self._side):
            return []
        kind = MoveKind.DELIVER_COPY if self._draw.random() < self._copy_chance else MoveKind.DELIVER
        return self._cluster.try_move(kind, packet.target, packet)

    def _exchange(self, id: str, packets: list[Packet], peer_count: int) -> None:
        """Let a node talk with some of its peers: deliver its messages, their replies, and so on."""
        for peer in self._draw.sample([peer for peer in self._cluster.ids if peer != id], peer_count):
            waiting = [packet for packet in packets if packet.target == peer]
            for _ in range(self._draw.choice((2, 4, 12, 12))):
                if not waiting or self._draw.random() < self._delay_chance:
                    break
                packet = waiting.pop(0)
                answers = self._deliver(packet)
                if not isinstance(packet.message, RequestVoteReply):  # what a new leader sends is another exchange
                    waiting += [answer for answer in answers if answer.target in (id, peer)]

    def _elect(self, id: str) -> bool:
        needed = self._cluster.majority - 1
        requests = self._cluster.try_move(MoveKind.TIMEOUT, id)
        self._exchange(id, requests, self._draw.choice((1, needed, needed, needed, needed + 1)))
        return self._cluster.is_leader(id)

    def _replicate(self, id: str) -> None:
        peer_count = self._draw.choice((0, 1, 1, self._draw.randrange(len(self._cluster.ids))))
        if peer_count:
            self._exchange(id, self._cluster.try_move(MoveKind.HEARTBEAT, id), peer_count)

    # ---- actions ----

    def _lead(self) -> None:
        """Elect a node, give it a few commands, and let it copy them to some of the others."""
        id = next(self._rivals) if self._rivals else self._any_node()
        if self._cluster.is_leader(id):  # it may not know that it has been replaced
            self._replicate(id)
        if not self._elect(id) and not self._elect(id):  # the first try may only teach it the current term
            return
        if self._draw.random() < self._leader_timeout_chance:
            self._cluster.try_move(MoveKind.TIMEOUT, id)
        if self._stage.has_writes:
            for _ in range(self._draw.choice((0, 1, 1, 2, 3))):
                self._cluster.try_move(MoveKind.WRITE, id)
        if self._draw.random() < self._late_reply_chance:
            self._deliver_late_replies()
        self._replicate(id)

    def _elect_any(self) -> None:
        self._elect(self._any_node())

    def _time_out(self) -> None:
        self._cluster.try_move(MoveKind.TIMEOUT, self._any_node())

    def _write(self) -> None:
        id = self._any_leader() if self._draw.random() < 0.9 else self._any_node()
        self._cluster.try_move(MoveKind.WRITE, id)

    def _replicate_any(self) -> None:
        self._replicate(self._any_leader())

    def _deliver_any(self) -> None:
        """Deliver one message, more often a recent one, and perhaps its reply."""
        packets = list(self._cluster.in_flight.values())
        if not packets:
            return
        recent_count = self._draw.choice((4, 12, len(packets)))
        replies = self._deliver(self._draw.choice(packets[-recent_count:]))
        if replies and self._draw.random() < 0.5:
            self._deliver(replies[0])

    def _deliver_late_replies(self) -> None:
        """Deliver some delayed or duplicated replies to a leader or candidate, which is where they can mislead."""
        nodes = self._cluster.nodes
        awaited = {id: AWAITED_REPLY[node.role] for id, node in nodes.items() if node.role in AWAITED_REPLY}
        replies = [
            packet
            for packet in self._cluster.in_flight.values()
            if packet.target in awaited and isinstance(packet.message, awaited[packet.target])
        ]
        if self._draw.random() < 0.5:
            replies = [packet for packet in replies if packet.message.term < nodes[packet.target].current_term]
        count = min(len(replies), self._draw.choice((1, 2, 8)))
        for packet in self._draw.sample(replies, count):
            self._deliver(packet)

    def _drop(self) -> None:
        for number in list(self._cluster.in_flight):
            if self._draw.random() < 0.5:
                del self._cluster.in_flight[number]

    def _reboot(self) -> None:
        """Crash and restart a node, most often one that has just done something that it must not forget."""
        recent = [move.node for move in self._cluster.moves[-4:]]
        id = self._draw.choice([*recent, self._any_node()])
        self._cluster.try_move(MoveKind.CRASH, id)
        self._cluster.try_move(MoveKind.START, id)

    def _crash_or_restart(self) -> None:
        down = [id for id in self._cluster.ids if id not in self._cluster.nodes]
        if down:
            self._cluster.try_move(MoveKind.START, self._draw.choice(down))
        else:
            self._cluster.try_move(MoveKind.CRASH, self._any_node())

    def _partition(self) -> None:
        if self._side:
            self._side = set()
        else:
            self._side = set(self._draw.sample(self._cluster.ids, self._cluster.majority - 1))
