"""Plays one random run on a student's cluster.

Most actions are whole `exchanges`, because single random moves seldom elect anyone. Every run draws its own weights and
leaves some actions out, so one run is all crashes and the next all late replies.
"""

import itertools
import random
from collections.abc import Callable

from swarmtui.lab.kit import AppendEntries, AppendEntriesReply, InstallSnapshot, RequestVote, RequestVoteReply, Role
from swarmtui.lab.student.calm import Goal
from swarmtui.lab.student.cluster import StudentCluster
from swarmtui.lab.student.exchanges import Exchanges
from swarmtui.lab.student.moves import MoveKind
from swarmtui.lab.student.stages import Stage
from swarmtui.lab.student.steering import Steering

ACTION_COUNTS = (4, 8, 12, 20)
WEIGHT_FACTORS = (0, 0, 1, 1, 3)
RACE_MESSAGES_MAX = 14
SPLIT_TIMEOUTS_MAX = 20
CALM_CHANCE = 0.1
STEERING_CHANCE = 0.6  # in the other runs, chance may find a way that the steering does not know
AWAITED_REPLY = {Role.CANDIDATE: RequestVoteReply, Role.LEADER: AppendEntriesReply}


class Player:
    def __init__(self, cluster: StudentCluster, stage: Stage, draw: random.Random) -> None:
        self._cluster = cluster
        self._stage = stage
        self._draw = draw
        self._exchanges = Exchanges(cluster, draw)
        self._steering = Steering(cluster, stage, self._exchanges, draw)
        self._is_steered = draw.random() < STEERING_CHANCE
        self._followed_signs = max(0, len(cluster.signs.found) - 1)  # a run that starts from a lead is at its last sign
        self._late_reply_chance = draw.choice((0, 0.5, 1))  # that a new leader gets late replies at once
        self._leader_timeout_chance = draw.choice((0, 0, 1))  # that a new leader's election timer expires at once
        # In half of the runs two rivals take turns to lead, so that each meets what is left of its own earlier terms.
        self._rivals = itertools.cycle(draw.sample(cluster.ids, 2)) if draw.random() < 0.5 else None

    def play(self) -> Goal | None:
        """Play the run's moves. Return the goal if time is to pass after them. Raises Failed."""
        weights = {action: weight * self._draw.choice(WEIGHT_FACTORS) for action, weight in self._actions().items()}
        weights[self._lead] += 1
        self._follow_new_signs()
        for action in self._draw.choices(list(weights), list(weights.values()), k=self._draw.choice(ACTION_COUNTS)):
            action()
            self._follow_new_signs()
        return self._ending()

    def _ending(self) -> Goal | None:
        if self._draw.random() >= CALM_CHANCE:
            return None
        if self._stage.has_writes and self._draw.random() < 0.25:
            self._leave_forked_majority()
        else:
            self._leave_bare_majority()
        if self._stage.has_writes:
            return Goal.COMMAND
        if self._draw.random() < 0.4:
            return Goal.LEADER
        if self._draw.random() < 0.5:
            self._split_vote()
        return Goal.LEADER_DESPITE_REPEATS

    def _follow_new_signs(self) -> None:
        signs = self._cluster.signs.found
        while self._is_steered and self._followed_signs < len(signs):
            self._followed_signs += 1
            self._steering.follow(list(signs.values())[self._followed_signs - 1])

    def _actions(self) -> dict[Callable[[], None], float]:
        """Return the stage's actions with their usual weights."""
        actions: dict[Callable[[], None], float] = {
            self._lead: 6,
            self._elect_any: 2,
            self._race: 1.5,
            self._time_out: 1,
            self._replicate_any: 3,
            self._deliver_any: 3,
            self._deliver_late_replies: 3,
            self._deliver_late_requests: 1,
            self._deliver_old_requests: 0.5,
            self._drop: 0.3,
            self._partition: 0.5,
        }
        if self._stage.has_writes:
            actions[self._write] = 2
            actions[self._diverge] = 1.5
            actions[self._hear_old_leader] = 0.5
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
            for id in ids[: len(ids) - self._cluster.majority]:
                self._cluster.try_move(MoveKind.CRASH, id)

    # ---- parts of actions ----

    def _any_node(self) -> str:
        return self._draw.choice(self._cluster.ids)

    def _any_leader(self) -> str:
        leaders = [id for id in self._cluster.ids if self._cluster.is_leader(id)]
        return self._draw.choice(leaders or self._cluster.ids)

    def _elect(self, id: str) -> bool:
        """Let a node ask some of its peers for their votes, of which any may be late."""
        needed = self._cluster.majority - 1
        voters = self._exchanges.peers_of(id)[: self._draw.choice((1, needed, needed, needed, needed + 1))]
        self._exchanges.talk(id, self._cluster.try_move(MoveKind.TIMEOUT, id), voters)
        return self._cluster.is_leader(id)

    def _replicate(self, id: str) -> None:
        """Let some followers hear one heartbeat, or catch up with all or a part of the leader's log."""
        cluster = self._cluster
        peer_count = self._draw.choice((0, 1, 1, cluster.majority - 1, self._draw.randrange(len(cluster.ids))))
        if not peer_count or not cluster.is_leader(id):
            return
        peers = self._exchanges.peers_of(id)[:peer_count]
        if self._draw.random() < 0.3:
            self._exchanges.talk(id, cluster.try_move(MoveKind.HEARTBEAT, id), peers)
            return
        last_index = len(cluster.history.logs[id]) - 1
        index = self._draw.choice((last_index, last_index, self._draw.randint(0, last_index)))
        for peer in peers:
            self._exchanges.catch_up(id, peer, index)

    def _give_command(self, id: str) -> None:
        self._cluster.try_move(MoveKind.WRITE, id)

    def _lead_briefly(self, id: str, voters: list[str]) -> bool:
        """Elect a node and give it commands that it does not replicate. Return whether it was elected."""
        if not self._exchanges.elect(id, voters):
            return False
        if self._draw.random() < 0.2:  # some leaders take no command before they have heard from a majority
            self._catch_up_with_all(id, voters)
        for _ in range(self._draw.choice((1, 1, 2, 3))):
            self._give_command(id)
        return True

    def _fork(self, first: str, second: str, others: list[str]) -> bool:
        """Let two nodes lead in turn, each with entries that the other lacks. Return whether both were elected."""
        if not self._lead_briefly(first, others):
            return False
        if self._draw.random() < 0.4:
            self._catch_up_with_all(first, others[-1:])
        return self._lead_briefly(second, [*others, first])

    def _leave_forked_majority(self) -> None:
        """Leave a bare majority without a leader, in which the newest log may not be the longest."""
        first, second, *others = self._draw.sample(self._cluster.ids, len(self._cluster.ids))
        if self._fork(first, second, others):
            self._catch_up_with_all(second, others)
        for id in [second, *others][: len(self._cluster.ids) - self._cluster.majority]:
            self._cluster.try_move(MoveKind.CRASH, id)

    def _split_vote(self) -> None:
        """Make all running nodes candidates of one term, with their requests in flight."""
        nodes = self._cluster.nodes
        term = max((node.current_term for node in nodes.values()), default=0) + 1
        for id, node in nodes.items():
            for _ in range(min(term - node.current_term, SPLIT_TIMEOUTS_MAX)):
                self._cluster.try_move(MoveKind.TIMEOUT, id)

    def _leave_entries_in_flight(self, id: str, peer: str) -> None:
        """Let a leader send entries that the peer does not get yet. Some send none until a heartbeat is answered."""
        for packet in self._cluster.try_move(MoveKind.HEARTBEAT, id):
            if packet.target == peer and isinstance(packet.message, AppendEntries) and not packet.message.entries:
                for reply in self._exchanges.deliver(packet):
                    self._exchanges.deliver(reply)

    def _catch_up_with_all(self, id: str, peers: list[str]) -> None:
        for peer in peers:
            self._exchanges.catch_up(id, peer, len(self._cluster.history.logs[id]) - 1)

    # ---- actions ----

    def _lead(self) -> None:
        """Elect a node, give it a few commands, and let it copy them to some of the others."""
        id = next(self._rivals) if self._rivals else self._any_node()
        if self._draw.random() < 0.5:
            is_elected = self._exchanges.elect(id, self._exchanges.peers_of(id)[: self._cluster.majority - 1])
        else:
            self._replicate(id)  # it may lead, and not know that it has been replaced
            is_elected = self._elect(id) or self._elect(id)  # the first try may only teach it the current term
        if not is_elected:
            return
        if self._draw.random() < self._leader_timeout_chance:
            self._cluster.try_move(MoveKind.TIMEOUT, id)
        if self._stage.has_writes:
            for _ in range(self._draw.choice((0, 1, 1, 2, 3))):
                self._give_command(id)
        if self._draw.random() < self._late_reply_chance:
            self._deliver_late_replies()
        self._replicate(id)

    def _diverge(self) -> None:
        """Leave two leaders with different entries that are not committed, and let the first of them lead again."""
        first, second, *others = self._draw.sample(self._cluster.ids, len(self._cluster.ids))
        if not self._fork(first, second, others):
            return
        if self._draw.random() < 0.4:
            self._catch_up_with_all(second, [first])
        if not self._exchanges.elect(first, [*others, second]):
            return
        if self._draw.random() < 0.5:
            self._give_command(first)
        if self._draw.random() < self._late_reply_chance:
            self._deliver_late_replies()
        bare_majority = others[: self._cluster.majority - 1]
        self._catch_up_with_all(first, self._draw.choice(([], bare_majority, [*others, second])))

    def _hear_old_leader(self) -> None:
        """Let a leader commit on a bare majority, and one of those then hear the leader before it."""
        first, second, *others = self._draw.sample(self._cluster.ids, len(self._cluster.ids))
        if not self._lead_briefly(first, others):
            return
        self._leave_entries_in_flight(first, others[0])
        if self._lead_briefly(second, others):
            self._catch_up_with_all(second, others[: self._cluster.majority - 1])
            self._deliver_old_requests(others[0])

    def _elect_any(self) -> None:
        self._elect(self._any_node())

    def _race(self) -> None:
        """Let two nodes start an election at once, and deliver their requests and the replies in any order."""
        rivals = self._draw.sample(self._cluster.ids, 2)
        waiting = [packet for id in rivals for packet in self._cluster.try_move(MoveKind.TIMEOUT, id)]
        for _ in range(RACE_MESSAGES_MAX):
            if waiting:
                waiting += self._exchanges.deliver(waiting.pop(self._draw.randrange(len(waiting))))

    def _time_out(self) -> None:
        self._cluster.try_move(MoveKind.TIMEOUT, self._any_node())

    def _write(self) -> None:
        id = self._any_leader() if self._draw.random() < 0.9 else self._any_node()
        self._give_command(id)

    def _replicate_any(self) -> None:
        self._replicate(self._any_leader())

    def _deliver_any(self) -> None:
        """Deliver one message, more often a recent one, and perhaps its reply."""
        packets = list(self._cluster.in_flight.values())
        if not packets:
            return
        recent_count = self._draw.choice((4, 12, len(packets)))
        replies = self._exchanges.deliver(self._draw.choice(packets[-recent_count:]))
        if replies and self._draw.random() < 0.5:
            self._exchanges.deliver(replies[0])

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
            self._exchanges.deliver(packet)

    def _deliver_late_requests(self) -> None:
        """Deliver some delayed or duplicated requests of a leader that are still of their follower's term."""
        nodes = self._cluster.nodes
        requests = [
            packet
            for packet in self._cluster.in_flight.values()
            if isinstance(packet.message, AppendEntries | InstallSnapshot)
            and packet.target in nodes
            and packet.message.term == nodes[packet.target].current_term
        ]
        for packet in self._draw.sample(requests, min(len(requests), 2)):
            self._exchanges.deliver(packet)

    def _deliver_old_requests(self, id: str = "") -> None:
        """Deliver some requests of earlier terms to one node, which is often a candidate by then."""
        id = id or self._any_node()
        if self._draw.random() < 0.5:
            self._cluster.try_move(MoveKind.TIMEOUT, id)
        node = self._cluster.nodes.get(id)
        requests = [
            packet
            for packet in self._cluster.in_flight.values()
            if node
            and packet.target == id
            and packet.message.term < node.current_term
            and isinstance(packet.message, RequestVote | AppendEntries | InstallSnapshot)
        ]
        for packet in self._draw.sample(requests, min(len(requests), 3)):
            self._exchanges.deliver(packet)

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
        count = 0 if self._exchanges.side else self._cluster.majority - 1
        self._exchanges.side = set(self._draw.sample(self._cluster.ids, count))
