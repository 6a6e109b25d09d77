"""A cluster of a student's nodes, and the messages in flight between them. Nothing happens except through a move."""

from collections.abc import Callable

from swarmtui.lab.kit import Disk, Message, Node, Request, Role, ServiceNode, Snapshot, SnapshotNode
from swarmtui.lab.student.clients import Clients
from swarmtui.lab.student.failures import FailureKind, Interruption
from swarmtui.lab.student.moves import REQUEST_KINDS, Move, MoveKind, Packet
from swarmtui.lab.student.program import Program, missing_handler_advice
from swarmtui.lab.student.properties import Properties, snapshot_index
from swarmtui.lab.student.records import Answer
from swarmtui.lab.student.signs import Signs
from swarmtui.lab.student.validation import Answers, AppliedCommands, Outbox, check_disk, check_entries, check_state

HANDLER_OF_MOVE = {
    MoveKind.TIMEOUT: "on_election_timeout",
    MoveKind.HEARTBEAT: "on_heartbeat_timeout",
    MoveKind.WRITE: "on_client_command",
    MoveKind.APPEND: "on_request",
    MoveKind.READ: "on_request",
    MoveKind.RETRY: "on_request",
    MoveKind.COMPACT: "on_compact",
    MoveKind.DELIVER: "on_message",
    MoveKind.DELIVER_COPY: "on_message",
    MoveKind.START: "on_start",
}


class StudentCluster:
    """The nodes and the network. All nodes are down until `start_all`.

    `nodes` has the running nodes, and `timers` those whose election timer runs. `moves` has the moves so far, and
    `sign_positions` how many there were at each sign. With `is_separated`, each node runs its own copy of the file.
    """

    def __init__(self, program: Program, size: int, *, is_separated: bool = False) -> None:
        self.program = program
        self.ids = tuple(f"n{number}" for number in range(1, size + 1))
        self.majority = size // 2 + 1
        self.nodes: dict[str, Node] = {}
        self.disks = dict.fromkeys(self.ids, Disk())
        self.timers: set[str] = set()
        self.in_flight: dict[int, Packet] = {}  # by number
        self.moves: list[Move] = []
        self.history = Properties(self.ids, self.nodes)
        self.signs = Signs(self.history, self.disks)
        self.sign_positions: list[int] = []
        self.clients = Clients()
        self.last_command = ""
        self.last_request: Request | None = None
        self.last_tag = 0
        self._is_separated = is_separated
        self._write_count = 0
        self._packet_count = 0

    def start_all(self) -> None:
        try:
            for id in self.ids:
                self.play(Move(0, MoveKind.START, id))
        finally:
            self.moves.clear()
            self.sign_positions = [0] * len(self.sign_positions)

    def is_leader(self, id: str) -> bool:
        return id in self.nodes and self.nodes[id].role == Role.LEADER

    def is_possible(self, move: Move) -> bool:
        kind = move.kind
        id = move.node
        if id not in self.nodes:
            return kind is MoveKind.START
        if kind is MoveKind.TIMEOUT:
            return id in self.timers
        if kind is MoveKind.HEARTBEAT:
            return self.is_leader(id)
        if kind is MoveKind.RETRY:
            return self.clients.request_count(move.client) >= max(1, move.serial)
        if move.client:
            return not self.clients.is_waiting(move.client)
        if kind is MoveKind.COMPACT:
            return self.history.applied_up_to[id] > snapshot_index(self.nodes[id])
        return kind is not MoveKind.START

    def new_tag(self) -> int:
        self.last_tag += 1
        return self.last_tag

    def try_move(
        self, kind: MoveKind, id: str, packet: Packet | None = None, *, client: str = "", serial: int = 0
    ) -> list[Packet]:
        """Make a new move if it is possible, and return the messages that it has put in flight. Raises Failed."""
        move = Move(self.new_tag(), kind, id, packet, "", client, serial)
        return self.play(move) if self.is_possible(move) else []

    def play(self, move: Move) -> list[Packet]:
        """Make a move that is possible, and return the messages that it has put in flight. Raises Failed."""
        self.moves.append(move)
        id = move.node
        if move.packet:
            if move.kind is MoveKind.DELIVER:
                del self.in_flight[move.packet.number]
            return self._step(move, move.packet.sender, move.packet.message)
        if move.kind is MoveKind.CRASH:
            del self.nodes[id]
            self.timers.discard(id)
            self.history.forget_memory(id, self.disks[id])
            return []
        if move.kind is MoveKind.WRITE:
            self._write_count += 1
            self.last_command = f"x={move.value or self._write_count}"
            return self._step(move, self.last_command)
        if move.kind in REQUEST_KINDS:
            self.last_request = self._request(move)
            return self._step(move, self.last_request)
        if move.kind is MoveKind.TIMEOUT:
            self.timers.remove(id)
        elif move.kind is MoveKind.START:
            raft = self.program.separate_class() if self._is_separated else self.program.raft
            self.nodes[id] = self.program.supervisor.call(id, self._create_node, raft, id)
        return self._step(move)

    def enqueue(self, origin: int, place: int, sender: str, target: str, message: Message) -> Packet:
        self._packet_count += 1
        packet = Packet(self._packet_count, origin, place, sender, target, message)
        self.in_flight[packet.number] = packet
        return packet

    def can_reach(self, sender: str, target: str) -> bool:
        return target in self.nodes

    def _request(self, move: Move) -> Request:
        if move.kind is MoveKind.RETRY:
            return self.clients.earlier_request(move.client, move.serial)
        return self.clients.new_request(move.client, is_read=move.kind is MoveKind.READ)

    def _create_node(self, raft: type[Node], id: str) -> Node:
        node = raft(id, tuple(peer for peer in self.ids if peer != id), self.disks[id])
        if not hasattr(node, "lab_disk"):
            predicate = "lacks the kit's variables. Remove your __init__, and create your own variables in on_start."
            raise Interruption(FailureKind.EXCEPTION, predicate)
        node.lab_applied = AppliedCommands()
        check_state(node)
        return node

    def _step(self, move: Move, *arguments: object) -> list[Packet]:
        """Run the move's handler, check what it did, and put its messages in flight."""
        id = move.node
        node = self.nodes[id]
        led_term = node.current_term if node.role == Role.LEADER else None
        node.lab_timer_was_reset = False
        sent = node.lab_sent = Outbox()
        if isinstance(node, ServiceNode):
            node.lab_answers = Answers()
        has_new_log = self.program.supervisor.call(id, self._run_handler, id, HANDLER_OF_MOVE[move.kind], arguments)
        self.disks[id] = node.lab_disk
        if node.lab_timer_was_reset:
            self.timers.add(id)
        if isinstance(node, SnapshotNode):
            self.history.check_snapshot(id, node)
            has_new_log = self.history.whole_log(node) != self.history.logs[id]
        packets = []
        for place, (target, message) in enumerate(sent):
            self.signs.look_at_message(id, target, message)
            if self.can_reach(id, target):
                packets.append(self.enqueue(move.tag, place, id, target, message))
        self._check(id, led_term, has_new_log)
        if move.kind is MoveKind.COMPACT:
            self.history.check_compacted(id)
        if isinstance(node, ServiceNode):
            for request, text in node.lab_answers:
                self.clients.check_answer(Answer(id, request, text))
        while len(self.sign_positions) < len(self.signs.found):
            self.sign_positions.append(len(self.moves))
        return packets

    def _run_handler(self, id: str, name: str, arguments: tuple[object, ...]) -> bool:
        """Run a handler and check the types of the node's state. Return whether its log has changed."""
        node = self.nodes[id]
        handler: Callable[..., None] = getattr(node, name)
        try:
            handler(*arguments)
        except NotImplementedError:
            if advice := missing_handler_advice(self.program.raft, self.program.module, name):
                raise Interruption(FailureKind.NOT_WRITTEN, f"has no handler {name}. {advice}") from None
            raise
        check_state(node)
        if node.lab_disk is not self.disks[id]:
            check_disk(node)
        if node.log == self.history.logs[id]:
            return False
        check_entries(node.log, "stores")
        return True

    def _check(self, id: str, led_term: int | None, has_new_log: bool) -> None:
        node = self.nodes[id]
        history = self.history
        is_leader = node.role == Role.LEADER
        stays_leader = is_leader and node.current_term == led_term
        self.signs.look_at_vote_of(id)
        if is_leader and not stays_leader:
            self.signs.look_at_new_leader(id)
            history.check_new_leader(id)
        if has_new_log:
            history.check_changed_log(id, stays_leader=stays_leader)
        has_new_commits = node.commit_index >= len(history.committed)
        if has_new_commits:
            history.check_new_commits(id)
        if node.lab_applied:
            for index, command in node.lab_applied:
                if isinstance(command, Snapshot):
                    history.check_restored(id, index)
                else:
                    history.check_applied(id, index, command)
            node.lab_applied.clear()
        if has_new_log or has_new_commits:
            self.signs.look_at_last_committed(id)
        if is_leader:
            self.signs.look_at_match_index(id)
