"""Test support for the linearizability checker: operation builders, a history generator and a brute-force oracle."""

import itertools
import math
import random
from collections.abc import Iterator, Sequence

import attrs

from swarmtui.sim.checkers.history import NEVER, Operation, OperationEnding, OperationKind


def get(began: float, ended: float, value: str | None, version: int, client: str = "r") -> Operation:
    read = None if value is None else value.encode()
    return _operation(OperationKind.GET, client, began, ended, OperationEnding.DONE, value=read, version=version)


def put(began: float, ended: float, value: str, version: int | None = None, client: str = "w") -> Operation:
    """Return a put. Its outcome is unknown if `ended` is NEVER."""
    return _operation(
        OperationKind.PUT, client, began, ended, OperationEnding.DONE, value=value.encode(), version=version
    )


def cas(began: float, ended: float, expected: int, value: str, version: int | None = None) -> Operation:
    return _operation(
        OperationKind.CAS,
        "c",
        began,
        ended,
        OperationEnding.DONE,
        value=value.encode(),
        expected=expected,
        version=version,
    )


def conflict(began: float, ended: float, expected: int, found: int) -> Operation:
    return _operation(
        OperationKind.CAS, "c", began, ended, OperationEnding.CONFLICT, value=b"lost", expected=expected, version=found
    )


def delete(began: float, ended: float, version: int | None = None, expected: int | None = None) -> Operation:
    return _operation(OperationKind.DELETE, "d", began, ended, OperationEnding.DONE, expected=expected, version=version)


def nothing_to_delete(began: float, ended: float) -> Operation:
    return _operation(OperationKind.DELETE, "d", began, ended, OperationEnding.ABSENT)


def _operation(
    kind: OperationKind, client: str, began: float, ended: float, ending: OperationEnding, **rest
) -> Operation:
    if ended == NEVER:
        ending = OperationEnding.UNKNOWN
    return Operation(client=client, key="k", kind=kind, began=began, ended=ended, ending=ending, **rest)


# ------------------------------------------------------------------------------------------------ sequential runs


def overlapping_run(rng: random.Random, count: int, unknown: float, repeated: float = 0.3) -> list[Operation]:
    """Generate a linearizable history in which operation n takes effect at time n, between its start and end.

    A share of the values are `repeated`. A share of the writes have an `unknown` outcome, and some of those never
    happen.
    """
    version, value, log = 0, None, 0
    found: list[Operation] = []
    for at in range(count):
        kind = rng.choice(
            [OperationKind.GET, OperationKind.GET, OperationKind.PUT, OperationKind.CAS, OperationKind.DELETE]
        )
        written = f"v{rng.randint(0, 3) if rng.random() < repeated else at + 10}".encode()
        expected = rng.choice([version, version, 0, log, max(0, log - 1)])
        if kind in (OperationKind.GET, OperationKind.PUT) or (kind is OperationKind.DELETE and rng.random() < 0.6):
            expected = None
        happens = True
        ending, reported = OperationEnding.DONE, version
        hidden = kind is not OperationKind.GET and rng.random() < unknown
        if hidden:
            happens = rng.random() < 0.6
        if kind is not OperationKind.GET:
            if kind is OperationKind.DELETE and version == 0:
                ending = OperationEnding.ABSENT
            elif expected is not None and expected != version:
                ending = OperationEnding.CONFLICT
            elif happens:
                log += rng.randint(1, 3)
                reported = log
                version, value = (0, None) if kind is OperationKind.DELETE else (log, written)
        shown = value if kind is OperationKind.GET else written if kind is not OperationKind.DELETE else None
        began, ended = at - rng.uniform(0, 4), at + rng.uniform(0, 4)
        if hidden:
            ending, ended, reported = OperationEnding.UNKNOWN, NEVER, None
        found.append(
            Operation(
                client=f"c{at}",
                key="k",
                kind=kind,
                began=began,
                ended=ended,
                ending=ending,
                value=shown,
                expected=expected,
                version=None if ending is OperationEnding.ABSENT else reported,
            )
        )
    return found


def mutated(rng: random.Random, history: Sequence[Operation]) -> list[Operation]:
    """Return the history with one response or one time changed at random."""
    changed = list(history)
    at = rng.randrange(len(changed))
    one, other = changed[at], rng.choice(changed)
    if rng.random() < 0.3 and one.ended != NEVER:
        later = one.ended + rng.uniform(0, 6)
        changed[at] = attrs.evolve(one, began=later, ended=later + rng.uniform(0, 2))
    elif one.kind is OperationKind.GET:
        version = 0 if other.value is None else other.version or rng.randint(1, 9)
        changed[at] = attrs.evolve(one, value=other.value, version=version)
    elif one.version is not None:
        changed[at] = attrs.evolve(one, version=max(1, one.version + rng.choice([-2, -1, 1, 2])))
    return changed


# ---------------------------------------------------------------------------------------------------- the oracle


def can_be_ordered(history: Sequence[Operation]) -> bool:
    """Decide linearizability by trying every subset of unknown writes, every legal order and every reported version."""
    known = [one for one in history if one.ending is not OperationEnding.UNKNOWN]
    open_writes = [
        one for one in history if one.ending is OperationEnding.UNKNOWN and one.kind is not OperationKind.GET
    ]
    for count in range(len(open_writes) + 1):
        for chosen in itertools.combinations(open_writes, count):
            if any(_is_valid_order(order) for order in _orders([*known, *chosen])):
                return True
    return False


def _orders(operations: list[Operation]) -> Iterator[list[Operation]]:
    if not operations:
        yield []
    limit = min((one.ended for one in operations), default=math.inf)
    for at, one in enumerate(operations):
        if one.began <= limit:
            for rest in _orders(operations[:at] + operations[at + 1 :]):
                yield [one, *rest]


def _is_valid_order(order: list[Operation]) -> bool:
    reported = sorted({version for one in order for version in (one.version, one.expected) if version})
    return _walk(order, 0, None, 0, reported)


def _walk(order: list[Operation], version: float, value: bytes | None, last: float, reported: list[int]) -> bool:
    """Whether the order is valid from this state. `last` is the latest change's version; `version` 0 means no key."""
    if not order:
        return True
    one, rest = order[0], order[1:]
    if one.kind is OperationKind.GET:
        return value == one.value and version == one.version and _walk(rest, version, value, last, reported)
    if one.ending is OperationEnding.ABSENT:
        return version == 0 and _walk(rest, version, value, last, reported)
    if one.ending is OperationEnding.CONFLICT:
        return version == one.version != one.expected and _walk(rest, version, value, last, reported)
    if one.expected is not None and one.expected != version:
        return False
    if one.kind is OperationKind.DELETE and version == 0:
        return False
    wanted: list[float] = [one.version] if one.version is not None else [*reported, math.floor(last) + 1]
    return any(
        _walk(
            rest,
            0 if one.kind is OperationKind.DELETE else new,
            None if one.kind is OperationKind.DELETE else one.value,
            new,
            reported,
        )
        for new in wanted
        if new > last
    )
