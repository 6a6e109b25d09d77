"""Simulated `kv` clients that send requests to random nodes, time out and record their history.

A node forwards a write at most once, to the leader that it knows. A read is confirmed by ReadIndex on the node that
receives it, or by the client itself (`attested`). Every value is unique, so a read identifies the write that it saw.
Clients with a session resend an unanswered write as the same request. At the end of the run the history is checked for
linearizability, which also exposes a write that was applied twice.
"""

import random
from collections.abc import Callable
from functools import partial

import attrs

from swarmtui.objects.operations import Put, Remove, Transaction, Verdict
from swarmtui.objects.records import KeyValue
from swarmtui.raft.errors import InvariantViolation
from swarmtui.sim.checkers import linearizability
from swarmtui.sim.checkers.explanation import explain
from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind
from swarmtui.sim.clients.attested import AttestedReads
from swarmtui.sim.nodes.node import SimulatedNode
from swarmtui.sim.nodes.testbed import Testbed
from swarmtui.wire.node_calls import Fate, Outcome
from swarmtui.wire.rules import NOT_LEADER

KEY_PREFIX = "key-"
NETWORK_DELAY_S = 0.0005  # mean delay between a client and a node
REFUSAL_BACKOFF_S = 0.05  # extra wait after a refusal
RETRY_S = (0.03, 0.4)  # range of the delay before a client with a session resends a write
LEADER_SHARE = 0.4  # chance that a request goes to the leader rather than to a random node
KINDS = (
    OperationKind.GET,
    OperationKind.GET,
    OperationKind.GET,
    OperationKind.PUT,
    OperationKind.PUT,
    OperationKind.CAS,
    OperationKind.CAS,
    OperationKind.DELETE,
)
ENDINGS = {
    Verdict.DONE: OperationEnding.DONE,
    Verdict.CONFLICT: OperationEnding.CONFLICT,
    Verdict.ABSENT: OperationEnding.ABSENT,
}


class Clients:
    """All clients of one cluster, and their shared history of operations."""

    def __init__(self, cluster: Testbed) -> None:
        self.cluster = cluster
        self.history: list[Operation] = []
        parameters = cluster.parameters
        self.keys = [f"{KEY_PREFIX}{n}" for n in range(1, parameters.keys + 1)]
        self.all = [KvClient(self, f"c{n}") for n in range(1, parameters.clients + 1)]
        self.is_active = True

    def begin(self) -> None:
        for client in self.all:
            client.schedule_next()

    def end(self) -> None:
        """Stop issuing new operations. Those in flight may still finish."""
        self.is_active = False

    def busy_clients(self) -> list[str]:
        return [client.name for client in self.all if client.operation is not None]

    def check(self) -> None:
        """Check the whole history for linearizability. Raises InvariantViolation with an explanation."""
        pair = linearizability.find_misordered_versions(self.history)
        if pair is not None:
            raise InvariantViolation("versions follow real time", first=pair[0], then=pair[1])
        for judgement in linearizability.check_history(self.history):
            if judgement.verdict is linearizability.LinearizabilityVerdict.VIOLATED:
                operations = [operation for operation in self.history if operation.key == judgement.key]
                raise InvariantViolation("histories are linearizable", because=explain(operations))
            self.cluster.counts[f"histories {judgement.verdict}"] += 1


@attrs.define
class KvSession:
    """A client session.

    `number` is its random ID, and `serial` the number of its latest write. `since` is the highest log index that the
    client had seen when it opened the session.
    """

    number: int
    since: int
    serial: int = 0


class KvClient:
    """A client with at most one operation in flight.

    `operation_number` identifies the current `operation`, so that late responses are ignored. `send_count` is how often
    that operation was sent. `known_versions` has each key's last known version, for compare-and-swap. `seen_index` is
    the highest log index that any response has shown.
    """

    def __init__(self, clients: Clients, name: str) -> None:
        self.clients = clients
        self.cluster = clients.cluster
        self.name = name
        self.rng = random.Random(f"client {self.cluster.seed} {name}")
        self.operation: Operation | None = None
        self.operation_number = 0
        self.node: SimulatedNode | None = None  # the first recipient of the current operation
        self.send_count = 0
        self.known_versions: dict[str, int] = {}
        self.seen_index = 1
        self.attested = AttestedReads(self.cluster, name)
        self.session = self._new_session() if self.rng.random() < self.cluster.parameters.sessions else None

    def _new_session(self) -> KvSession:
        return KvSession(self.rng.randrange(1, 1 << 62), self.seen_index)

    def schedule_next(self) -> None:
        parameters = self.cluster.parameters
        self.cluster.after(self.rng.expovariate(parameters.client_rate), self.start_random_operation)

    def start_random_operation(self) -> None:
        if self.clients.is_active:
            self.start_operation(self.rng.choice(KINDS), self.rng.choice(self.clients.keys), self._choose_node())

    def start_operation(self, kind: OperationKind, key: str, node: SimulatedNode) -> None:
        self.operation_number = self.operation_number + 1
        self.node = node
        expected: int | None = None
        if kind is OperationKind.CAS or (kind is OperationKind.DELETE and self.rng.random() < 0.5):
            expected = self.known_versions.get(key, 0)
            if kind is OperationKind.DELETE and not expected:  # no version is known, so delete unconditionally
                expected = None
        has_value = kind in (OperationKind.PUT, OperationKind.CAS)
        self.operation = Operation(
            client=self.name,
            key=key,
            kind=kind,
            began=self.cluster.now,
            value=f"{self.name}.{self.operation_number}".encode() if has_value else None,
            expected=expected,
        )
        self.cluster.note("", f"{self.name} asks {node.id}: {self.operation}", None)
        self.send_count = 0
        if kind is OperationKind.GET and self.attested.should_use_quorum_read():
            self._start_quorum_read(node, self.operation_number, self.operation)
        else:
            transaction = None if kind is OperationKind.GET else self._new_transaction(self.operation)
            self._send(node, self.operation_number, self.operation, transaction)
        patience_s = self.cluster.parameters.client_patience_s
        self.cluster.after(patience_s * self.rng.uniform(0.5, 1.5), self._on_timeout, self.operation_number)

    def _start_quorum_read(self, node: SimulatedNode, number: int, operation: Operation) -> None:
        self.attested.start_read(
            node, operation.key, partial(self._on_value, number), partial(self._send, node, number, operation, None)
        )

    def _new_transaction(self, operation: Operation) -> Transaction:
        transaction = build_transaction(operation)
        session = self.session
        if session is None:
            return transaction
        session.serial += 1
        return attrs.evolve(
            transaction, session=session.number, serial=session.serial, lowest=session.serial, since=session.since
        )

    def _send(self, node: SimulatedNode, number: int, operation: Operation, transaction: Transaction | None) -> None:
        """Send the request. A client with a session resends a write to random nodes until it gets a response."""
        if number != self.operation_number or self.operation is None:
            return
        self.send_count += 1
        self._after_network_delay(self._on_request_received, node, number, operation, transaction)
        if self.session is not None and transaction is not None:
            self.cluster.after(self.rng.uniform(*RETRY_S), self._send_again, number, operation, transaction)

    def _send_again(self, number: int, operation: Operation, transaction: Transaction) -> None:
        self._send(self._choose_node(), number, operation, transaction)

    def _choose_node(self) -> SimulatedNode:
        leader = self.cluster.leader
        if leader is not None and self.rng.random() < LEADER_SHARE:
            return leader
        return self.rng.choice(list(self.cluster.nodes.values()))

    def _after_network_delay(self, callback: Callable[..., None], *arguments: object) -> None:
        self.cluster.after(self.rng.expovariate(1.0) * NETWORK_DELAY_S, callback, *arguments)

    # ---- at the node ----

    def _on_request_received(
        self, node: SimulatedNode, number: int, operation: Operation, transaction: Transaction | None
    ) -> None:
        if node.core is None:
            self._after_network_delay(self._on_refused, number, "nobody listens there")
        elif transaction is None:
            node.requests.read(lambda refusal: self._serve_read(node, number, operation, refusal))
        else:
            node.run_when_unpaused(lambda: self._write(node, number, transaction, None))

    def _write(self, node: SimulatedNode, number: int, transaction: Transaction, via: SimulatedNode | None) -> None:
        """Propose the write if `node` is the leader. Otherwise forward it, at most once, to the known leader.

        `via` is the node that has forwarded the write to `node`, or None if it came from the client.
        """
        core = node.core
        if core is None:
            return
        leader = core.role.leader
        if leader == node.id:
            timeout_s = self.cluster.parameters.client_patience_s / 2  # expires before most clients give up
            node.requests.write(
                transaction, lambda outcome: self._send_outcome(node, number, outcome, via), timeout_s=timeout_s
            )
        elif via is not None or leader not in self.cluster.nodes:
            self._send_outcome(node, number, Outcome(Fate.REFUSED, rule=NOT_LEADER), via)
        else:
            target = self.cluster.nodes[leader]
            self.cluster.send_request(node, target, lambda: self._write(target, number, transaction, node))

    def _send_outcome(self, node: SimulatedNode, number: int, outcome: Outcome, via: SimulatedNode | None) -> None:
        """Send the outcome to the client, through the forwarding node `via` if there is one."""
        if via is None:
            self._after_network_delay(self._on_outcome, number, outcome)
        else:
            self.cluster.send_request(node, via, lambda: self._after_network_delay(self._on_outcome, number, outcome))

    def _serve_read(self, node: SimulatedNode, number: int, operation: Operation, refusal: str) -> None:
        if refusal:
            self._after_network_delay(self._on_refused, number, refusal)
        else:
            self._after_network_delay(self._on_value, number, node.machine.read(operation.key))

    # ---- at the client ----

    def _on_outcome(self, number: int, outcome: Outcome) -> None:
        result = outcome.result
        if outcome.fate is Fate.REFUSED and result is None:
            self._on_refused(number, outcome.rule)
        if result is None or number != self.operation_number or self.operation is None:
            return  # an unknown outcome is treated like a missing response
        self.seen_index = max(self.seen_index, result.index)
        if result.verdict is Verdict.EXPIRED and self.session is not None:
            self._on_session_expired(number)
            return
        ending = ENDINGS.get(result.verdict)
        if ending is None:
            raise InvariantViolation(
                "a client's write is done, in conflict or absent", told=result, operation=self.operation
            )
        version = None
        if ending is OperationEnding.DONE:
            version = result.index
        elif ending is OperationEnding.CONFLICT:
            version = result.found
        self._finish_operation(attrs.evolve(self.operation, ended=self.cluster.now, ending=ending, version=version))

    def _on_value(self, number: int, record: KeyValue | None) -> None:
        if number == self.operation_number and self.operation is not None:
            value = None if record is None else record.value
            version = 0 if record is None else record.version
            self._finish_operation(
                attrs.evolve(
                    self.operation, ended=self.cluster.now, ending=OperationEnding.DONE, value=value, version=version
                )
            )

    def _on_session_expired(self, number: int) -> None:
        """Replace an expired session, and retry the write if it was sent only once.

        If it was sent more often, another copy may have been applied, so its outcome is unknown.
        """
        assert self.operation is not None
        self.cluster.counts["sessions expired"] += 1
        self.session = self._new_session()
        if self.send_count == 1:
            self.send_count = 0
            assert self.node is not None
            self._send(self.node, number, self.operation, self._new_transaction(self.operation))
        else:
            self._finish_operation(self.operation)

    def _on_refused(self, number: int, refusal: str) -> None:
        """Drop a refused operation without recording it, unless another copy of the write may still be applied."""
        if number != self.operation_number or self.operation is None:
            return
        if self.send_count == 1 or self.operation.kind is OperationKind.GET:
            self.cluster.note("", f"{self.name} is refused: {refusal}", None)
            self.cluster.counts["client refusals"] += 1
            self.operation = None
            self.cluster.after(REFUSAL_BACKOFF_S, self.schedule_next)

    def _on_timeout(self, number: int) -> None:
        if number == self.operation_number and self.operation is not None:
            self._finish_operation(self.operation)

    def _finish_operation(self, finished: Operation) -> None:
        """Record the operation and schedule the next. A read without a response shows nothing, so it is omitted."""
        self.operation = None
        self.cluster.note("", f"{self.name} was told: {finished}", None)
        self.cluster.counts[f"{finished.kind} {finished.ending}"] += 1
        if finished.kind is not OperationKind.GET or finished.ending is OperationEnding.DONE:
            self.clients.history.append(finished)
        if finished.version is not None:
            self.seen_index = max(self.seen_index, finished.version)
            self.known_versions[finished.key] = 0 if finished.kind is OperationKind.DELETE else finished.version
        self.schedule_next()


def build_transaction(operation: Operation) -> Transaction:
    if operation.kind is OperationKind.DELETE:
        return Transaction((Remove(KeyValue.TABLE, operation.key, version=operation.expected),))
    assert operation.value is not None
    return Transaction((Put(operation.key, operation.value, operation.expected),))
