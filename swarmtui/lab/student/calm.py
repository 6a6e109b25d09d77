"""Lets time pass on a good network, and checks that the cluster makes progress.

Only here does the lab have a clock. Each event is an ordinary move, so a violation that happens here can be replayed
and shortened without the clock.
"""

import enum
import heapq
import itertools
import random
from typing import NamedTuple

from swarmtui.lab.kit import AppendEntries, InstallSnapshot, RequestVote
from swarmtui.lab.student.clients import CLIENT_IDS
from swarmtui.lab.student.cluster import StudentCluster
from swarmtui.lab.student.failures import Failed, FailureKind
from swarmtui.lab.student.moves import MoveKind, Packet
from swarmtui.lab.student.sentences import request_text
from swarmtui.util.prose import join_names

HEARTBEAT_MS = 50
ELECTION_MS = (150, 300)
DELAY_MS = (1, 10)
REPEAT_MS = 100  # less than the shortest election timeout
RETRY_MS = 200  # of a client
STEADY_MS = 600  # how long one leader must stay: twice the longest election timeout
CALM_MS = 20_000
EVENTS_MAX = 24_000


class Goal(enum.Enum):
    """What a calm cluster must reach. The value is the move in a script."""

    LEADER = "calm"  # a leader stays, and all running nodes are in its term
    COMMAND = "calm write"  # they also apply a client's command
    ANSWERS = "calm clients"  # as LEADER, and the last request of each client is answered anew, and then a read
    LEADER_DESPITE_REPEATS = "calm repeat"  # as LEADER, while requests that must be refused arrive again and again


class _Event(NamedTuple):
    """The arrival of a message or, without one, a tick of the node's heartbeat timer."""

    time_ms: float
    order: int
    node: str
    packet: Packet | None
    is_repeated: bool = False


class _Leadership(NamedTuple):
    leader: str
    term: int
    since_ms: float


def pass_time(cluster: StudentCluster, goal: Goal, patience: float = 1) -> None:
    """Lose the messages in flight, start a majority, and let time pass until the goal is reached. Raises Failed.

    A `patience` below 1 gives up that much earlier, so its failure is only a guess.
    """
    repeated = requests_to_refuse(cluster) if goal is Goal.LEADER_DESPITE_REPEATS else []
    cluster.in_flight.clear()
    cluster.in_flight.update((packet.number, packet) for packet in repeated)
    for id in cluster.ids:
        if len(cluster.nodes) < cluster.majority:
            cluster.try_move(MoveKind.START, id)
    _Calm(cluster, goal, repeated).run(patience)


def requests_to_refuse(cluster: StudentCluster) -> list[Packet]:
    """Return the newest request of each kind that each running node must refuse, however often it arrives.

    A sender that never hears the answer repeats its request (section 5.5), and that must not put off an election.
    None has a newer term than its target's, because right code may reset its timer for a new term.
    """
    newest: dict[tuple[str, bool], Packet] = {}
    for packet in cluster.in_flight.values():
        node = cluster.nodes.get(packet.target)
        request = packet.message
        if node is None or not isinstance(request, RequestVote | AppendEntries | InstallSnapshot):
            continue
        is_vote = isinstance(request, RequestVote)
        is_vote_taken = is_vote and request.term == node.current_term and node.voted_for not in (None, packet.sender)
        if request.term < node.current_term or is_vote_taken:
            newest[packet.target, is_vote] = packet
    return list(newest.values())


class _Calm:
    def __init__(self, cluster: StudentCluster, goal: Goal, repeated: list[Packet]) -> None:
        self._cluster = cluster
        self._goal = goal
        self._random = random.Random(0)  # the same times in every run, so that a script needs no seed
        self._order = itertools.count()
        self._now_ms = 0.0
        self._running = [id for id in cluster.ids if id in cluster.nodes]
        self._events: list[_Event] = []
        for id in self._running:
            self._schedule(self._random.uniform(0, HEARTBEAT_MS), id)
        self._has_repeats = bool(repeated)
        for packet in repeated:
            self._schedule(REPEAT_MS, packet.target, packet, is_repeated=True)
        self._deadlines_ms = {id: self._random.uniform(*ELECTION_MS) for id in self._running if id in cluster.timers}
        self._first_term = self._highest_term()
        self._leadership: _Leadership | None = None
        self._command = ""  # the one that the current leader has taken
        self._has_read = False
        self._next_retry_ms = 0.0
        if goal is Goal.ANSWERS:
            cluster.clients.answers.clear()  # they count as lost

    def run(self, patience: float) -> None:
        for _ in range(int(EVENTS_MAX * patience)):
            first = min(self._deadlines_ms, key=self._deadlines_ms.__getitem__, default="")
            if first and self._deadlines_ms[first] < self._events[0].time_ms:
                self._now_ms = self._deadlines_ms.pop(first)
                self._move(MoveKind.TIMEOUT, first)
                continue
            self._now_ms, _, id, packet, is_repeated = heapq.heappop(self._events)
            if packet and is_repeated:
                self._repeat(packet)
            elif packet:
                self._move(MoveKind.DELIVER, id, packet)
            elif self._now_ms > CALM_MS * patience:
                raise Failed(FailureKind.NO_PROGRESS, self._describe_standstill())
            elif self._is_done(id):
                return
            else:
                self._tick(id)
        amount = f"The nodes send about {EVENTS_MAX:,} messages in {self._now_ms / 1000:.1f} s, and make no progress."
        raise Failed(FailureKind.FLOOD, f"{amount} Look for a message that always causes further messages.")

    def _schedule(self, delay_ms: float, id: str, packet: Packet | None = None, *, is_repeated: bool = False) -> None:
        heapq.heappush(self._events, _Event(self._now_ms + delay_ms, next(self._order), id, packet, is_repeated))

    def _move(self, kind: MoveKind, id: str, packet: Packet | None = None, *, client: str = "") -> None:
        for sent in self._cluster.try_move(kind, id, packet, client=client):
            self._schedule(self._random.uniform(*DELAY_MS), sent.target, sent)
        self._follow_timer(id)

    def _repeat(self, packet: Packet) -> None:
        """Deliver a copy of the request, and lose the answer."""
        for answer in self._cluster.try_move(MoveKind.DELIVER_COPY, packet.target, packet):
            del self._cluster.in_flight[answer.number]
        self._follow_timer(packet.target)
        self._schedule(REPEAT_MS, packet.target, packet, is_repeated=True)

    def _follow_timer(self, id: str) -> None:
        if self._cluster.nodes[id].lab_timer_was_reset:
            self._deadlines_ms[id] = self._now_ms + self._random.uniform(*ELECTION_MS)

    def _tick(self, id: str) -> None:
        self._schedule(HEARTBEAT_MS, id)
        if not self._cluster.is_leader(id):
            return
        node = self._cluster.nodes[id]
        if self._leadership is None or node.current_term > self._leadership.term:
            self._leadership = _Leadership(id, node.current_term, self._now_ms)
            self._command = ""
        if self._goal is Goal.COMMAND and not self._command and self._leadership.leader == id:
            self._move(MoveKind.WRITE, id)
            # A new leader may refuse commands for a while, and then the client tries again.
            if any(entry.command == self._cluster.last_command for entry in self._cluster.history.logs[id]):
                self._command = self._cluster.last_command
        if self._goal is Goal.ANSWERS and self._leadership.leader == id and self._now_ms >= self._next_retry_ms:
            self._ask(id)
        if self._cluster.is_leader(id):
            self._move(MoveKind.HEARTBEAT, id)

    def _ask(self, id: str) -> None:
        self._next_retry_ms = self._now_ms + RETRY_MS
        waiting = self._waiting_clients()
        for client in waiting:
            self._move(MoveKind.RETRY, id, client=client)
        if not waiting and not self._has_read:
            self._has_read = True
            self._move(MoveKind.READ, id, client=CLIENT_IDS[0])

    def _waiting_clients(self) -> list[str]:
        return [client for client in CLIENT_IDS if self._cluster.clients.is_waiting(client)]

    def _is_done(self, id: str) -> bool:
        leadership = self._leadership
        if leadership is None or leadership.leader != id or self._now_ms <= leadership.since_ms + STEADY_MS:
            return False
        if not self._cluster.is_leader(id) or self._in_other_terms(leadership.term):
            return False
        if self._goal is Goal.ANSWERS:
            return self._has_read and not self._waiting_clients()
        return self._goal is not Goal.COMMAND or not self._without_command()

    def _highest_term(self) -> int:
        return max(node.current_term for node in self._cluster.nodes.values())

    def _in_other_terms(self, term: int) -> list[str]:
        return [id for id in self._running if self._cluster.nodes[id].current_term != term]

    def _without_command(self) -> list[str]:
        """Return the running nodes that have not applied the leader's command."""
        history = self._cluster.history
        for index, applied in history.applied.items():
            if applied.command == self._command:
                return [id for id in self._running if history.applied_up_to[id] < index]
        return self._running

    def _describe_standstill(self) -> str:
        problem = f"In {CALM_MS // 1000} s with {join_names(self._running)} up and a good network, {self._problem()}."
        repeats = f" Requests that must be refused arrive again every {REPEAT_MS} ms." if self._has_repeats else ""
        return problem + repeats

    def _problem(self) -> str:
        leadership = self._leadership
        new_terms = self._highest_term() - self._first_term
        if leadership is None:
            if not new_terms:
                return "no leader is elected, and no new term begins"
            return f"no leader is elected, although the term rises by {new_terms}"
        is_recent = self._now_ms - leadership.since_ms < 2 * STEADY_MS
        if is_recent or not self._cluster.is_leader(leadership.leader) or self._highest_term() > leadership.term:
            return f"no leader stays for {STEADY_MS} ms, and the term rises by {new_terms}"
        if others := self._in_other_terms(leadership.term):
            return f"the term of the leader {leadership.leader} is not adopted by {join_names(others)}"
        if self._goal is Goal.ANSWERS:
            requests = [request_text(self._cluster.clients.earlier_request(id)) for id in self._waiting_clients()]
            return f"the leader {leadership.leader} is asked again and again, but nobody answers {join_names(requests)}"
        if not self._command:
            return f"the leader {leadership.leader} does not add a client's command to its log"
        lagging = join_names(self._without_command())
        return f"the command {self._command}, which {leadership.leader} took as leader, is not applied by {lagging}"
