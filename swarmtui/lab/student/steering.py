"""Turns a sign into a violation, by making happen what the paper's argument for safety no longer rules out."""

import random

from swarmtui.lab.student.cluster import StudentCluster
from swarmtui.lab.student.exchanges import Exchanges
from swarmtui.lab.student.moves import MoveKind
from swarmtui.lab.student.signs import DISK_SIGNS, Sign, SignKind
from swarmtui.lab.student.stages import Stage

WRITES_MAX = 8
TERMS_BEHIND_MAX = 4


class Steering:
    """Every method raises Failed, which is its purpose."""

    def __init__(self, cluster: StudentCluster, stage: Stage, exchanges: Exchanges, draw: random.Random) -> None:
        self._cluster = cluster
        self._stage = stage
        self._exchanges = exchanges
        self._draw = draw

    def follow(self, sign: Sign) -> None:
        if sign.kind in DISK_SIGNS and not self._stage.has_restarts:
            return
        match sign.kind:
            case SignKind.TWO_VOTES | SignKind.VOTE_FORGOTTEN | SignKind.TOO_FEW_VOTES:
                self._elect_another_in_term(sign.node)
            case SignKind.VOTE_NOT_ON_DISK:
                self._deliver_all_from(sign.node)
                term = self._term_of(sign.node)
                self._reboot(sign.node)
                self._elect_in_term(term)
            case SignKind.MATCH_INDEX_TOO_HIGH:
                self._commit_with_fewest_copies(sign.node, sign.other)
            case SignKind.ENTRIES_NOT_ON_DISK:
                self._deliver_all_from(sign.node)
                self._reboot(sign.node)
            case SignKind.COMMIT_NOT_ON_DISKS:
                for id in self._cluster.ids:
                    self._reboot(id)
        self._elect_without_committed_entry()

    def _elect_without_committed_entry(self) -> None:
        if rival := self._cluster.signs.electable_without_last_committed():
            if self._stage.has_restarts:
                for id in self._cluster.ids:
                    self._cluster.try_move(MoveKind.START, id)
            self._exchanges.elect(rival, self._exchanges.peers_of(rival))

    def _elect_another_in_term(self, id: str) -> None:
        self._deliver_all_from(id)
        self._elect_in_term(self._term_of(id))

    def _elect_in_term(self, term: int) -> None:
        """Let a node that has not reached the term yet ask for votes in it."""
        behind = [id for id in self._cluster.nodes if 0 < term - self._term_of(id) <= TERMS_BEHIND_MAX]
        if not behind:
            return
        id = self._draw.choice(behind)
        for _ in range(term - self._term_of(id) - 1):
            self._cluster.try_move(MoveKind.TIMEOUT, id)
        self._exchanges.ask_for_votes(id, self._exchanges.peers_of(id))

    def _commit_with_fewest_copies(self, leader: str, overrated: str) -> None:
        """Give the leader a new entry where it counts a copy that is missing, and let it commit that."""
        cluster = self._cluster
        if not self._stage.has_writes or not cluster.is_leader(leader):
            return
        older_requests = [packet for packet in cluster.in_flight.values() if packet.sender == leader]
        for _ in range(WRITES_MAX):
            if len(cluster.history.logs[leader]) > cluster.signs.overrated_index:
                break
            cluster.try_move(MoveKind.WRITE, leader)
        committed_count = len(cluster.history.committed)
        # Many leaders count the copies only when a reply arrives, even one that confirms nothing new.
        if older_requests and self._draw.random() < 0.5:
            self._exchanges.talk(leader, older_requests, self._exchanges.peers_of(leader))
        for peer in self._exchanges.peers_of(leader):
            if peer != overrated and len(cluster.history.committed) == committed_count:
                self._exchanges.catch_up(leader, peer, len(cluster.history.logs[leader]) - 1)

    def _deliver_all_from(self, id: str) -> None:
        """Deliver the messages that the node has sent last."""
        cluster = self._cluster
        sent = [packet for packet in cluster.in_flight.values() if packet.sender == id]
        for packet in sent:
            if packet.origin == sent[-1].origin:
                self._exchanges.deliver(packet)

    def _reboot(self, id: str) -> None:
        self._cluster.try_move(MoveKind.CRASH, id)
        self._cluster.try_move(MoveKind.START, id)

    def _term_of(self, id: str) -> int:
        return (self._cluster.nodes.get(id) or self._cluster.disks[id]).current_term
