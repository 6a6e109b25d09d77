"""Clients of a real cluster that record each operation with its times and result.

Every value and every created key is used once, so each read identifies its write. Half of the operations go to a random
manager, and the other half use the client library's routing.
"""

import random
from collections import Counter

import attrs
import trio

import swarmtui
from swarmtui.client.errors import ClientError, Conflict, Refused, Unknown
from swarmtui.objects.operations import Put, Remove, Transaction, Verdict
from swarmtui.objects.records import KeyValue
from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind
from swarmtui.sim.checkers.lock_history import LockHold
from swarmtui.sim.checkers.watch_history import Watched
from swarmtui.wire.node_calls import Fate, GetKey, Outcome, Propose, Proposed, Records
from swarmtui.wire.rpc import FAILED_RULES

TIMEOUT_S = 4.0  # per operation; a write's outcome is unknown after this
THINK_S = 0.03  # the mean pause between a client's operations
REFUSED_S = 0.1  # the pause after a refusal, so as not to flood a cluster without a leader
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
CREATE_SHARE = 0.15  # the share of operations that create a new key, which is never written again
CREATED = "created/"
SHARED = "key-"  # the prefix of the keys that all clients use


@attrs.define
class Record:
    """Everything that the clients observed. `answered_at` are the times at which writes were acknowledged."""

    history: list[Operation] = attrs.field(factory=list)
    counts: Counter[str] = attrs.field(factory=Counter)
    refusals: Counter[str] = attrs.field(factory=Counter)
    answered_at: list[float] = attrs.field(factory=list)
    refused_keys: set[str] = attrs.field(factory=set)  # keys whose creation was refused
    watches: list[Watched] = attrs.field(factory=list)
    holds: list[LockHold] = attrs.field(factory=list)

    def longest_gap_s(self) -> float:
        """Return the longest time without an acknowledged write."""
        return max((b - a for a, b in zip(self.answered_at, self.answered_at[1:], strict=False)), default=0.0)


class Client:
    """Runs random operations one at a time. `seen` holds the versions that its compare-and-swaps expect."""

    def __init__(
        self, cluster: swarmtui.Cluster, record: Record, name: str, rng: random.Random, keys: list[str]
    ) -> None:
        self.cluster = cluster
        self.record = record
        self.name = name
        self.rng = rng
        self.keys = keys
        self.managers = [node.name for node in cluster.manifest.managers]
        self.turn = 0
        self.seen: dict[str, int] = {}

    async def run(self, until: trio.Event) -> None:
        while not until.is_set():
            refused = await self.run_once()
            await trio.sleep(REFUSED_S if refused else self.rng.expovariate(1 / THINK_S))

    async def run_once(self) -> bool:
        """Run and record one operation. Return True if it was refused."""
        request = self._next()
        manager = self.rng.choice(self.managers) if self.rng.random() < 0.5 else ""
        observed: Operation | None = attrs.evolve(request)  # The outcome is unknown until there is a response.
        with trio.move_on_after(TIMEOUT_S + 1.0):
            try:
                observed = await (
                    self._get(request, manager) if request.kind is OperationKind.GET else self._write(request, manager)
                )
            except Conflict as error:
                observed = self._ended(request, OperationEnding.CONFLICT, version=error.found)
            except Unknown:
                pass
            except Refused as error:
                observed = self._refused(request, error.rule)
            except ClientError as error:
                observed = self._refused(request, type(error).__name__)
        if observed is not None:
            self._record_result(observed)
        return observed is None

    def _next(self) -> Operation:
        self.turn += 1
        kind, key = self.rng.choice(KINDS), self.rng.choice(self.keys)
        expected: int | None = None
        if self.rng.random() < CREATE_SHARE:
            kind, key, expected = OperationKind.CAS, f"{CREATED}{self.name}.{self.turn}", 0
        elif kind is OperationKind.CAS or (kind is OperationKind.DELETE and self.rng.random() < 0.5):
            expected = self.seen.get(key, 0)
            if kind is OperationKind.DELETE and not expected:
                expected = None
        value = f"{self.name}.{self.turn}".encode() if kind in (OperationKind.PUT, OperationKind.CAS) else None
        began = trio.current_time()
        return Operation(client=self.name, key=key, kind=kind, began=began, value=value, expected=expected)

    # ---- requests ----

    async def _get(self, request: Operation, manager: str) -> Operation | None:
        if manager and self.turn % 2:
            answer = await self.cluster.ask(manager, GetKey(request.key, timeout_s=TIMEOUT_S), TIMEOUT_S)
            if not isinstance(answer, Records) or answer.refused or answer.stale:
                return self._refused(request, "read")
            found = next(iter(answer.records), None)
        else:
            found = await self.cluster.kv.get(request.key, manager=manager)
        assert found is None or isinstance(found, KeyValue)
        return self._ended(
            request,
            OperationEnding.DONE,
            value=None if found is None else found.value,
            version=0 if found is None else found.version,
        )

    async def _write(self, request: Operation, manager: str) -> Operation | None:
        transaction = transaction_of(request)
        if not manager:
            result = await self.cluster.transact(transaction, timeout_s=TIMEOUT_S)
            return self._ended(request, OperationEnding.DONE, version=result.index)
        answer = await self.cluster.ask(manager, Propose.of(transaction, timeout_s=TIMEOUT_S), TIMEOUT_S)
        assert isinstance(answer, Proposed)
        return self._outcome(request, answer.outcomes[0])

    def _outcome(self, request: Operation, outcome: Outcome) -> Operation | None:
        result = outcome.result
        if outcome.fate is Fate.UNKNOWN:
            return request
        if outcome.fate is Fate.DONE and result is not None:
            return self._ended(request, OperationEnding.DONE, version=result.index)
        if result is not None and result.verdict is Verdict.CONFLICT:
            return self._ended(request, OperationEnding.CONFLICT, version=result.found)
        return self._refused(request, outcome.rule)

    # ---- recording ----

    def _ended(self, request: Operation, ending: OperationEnding, **observed: object) -> Operation:
        return attrs.evolve(request, ended=trio.current_time(), ending=ending, **observed)

    def _refused(self, request: Operation, rule: str) -> Operation | None:
        """Return the operation to record for a refusal, or None if it certainly had no effect."""
        if rule in FAILED_RULES and request.kind is not OperationKind.GET:
            return request
        if rule == Verdict.ABSENT:
            return self._ended(request, OperationEnding.ABSENT)
        self.record.refusals[rule] += 1
        if request.key.startswith(CREATED):
            self.record.refused_keys.add(request.key)
        return None

    def _record_result(self, observed: Operation) -> None:
        record = self.record
        record.counts[f"{observed.kind} {observed.ending}"] += 1
        if observed.kind is OperationKind.GET and observed.has_unknown_outcome:
            return
        record.history.append(observed)
        if observed.kind is not OperationKind.GET and observed.ending is OperationEnding.DONE:
            record.answered_at.append(observed.ended)
        if observed.version is not None:
            self.seen[observed.key] = 0 if observed.kind is OperationKind.DELETE else observed.version


def transaction_of(request: Operation) -> Transaction:
    if request.kind is OperationKind.DELETE:
        return Transaction((Remove(KeyValue.TABLE, request.key, version=request.expected),))
    assert request.value is not None
    return Transaction((Put(request.key, request.value, request.expected),))
