"""Watching every record change in order, including resuming after an index."""

import random
from collections.abc import AsyncIterator

import pytest
import trio
import trio.testing

from swarmtui.node.reporting import record_steps
from swarmtui.node.reporting.events import Events
from swarmtui.node.reporting.observers import Observers
from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Put, Remove, Transaction, Verdict
from swarmtui.store import Store
from swarmtui.wire.node_calls import RecordsChanged, WatchRecords
from tests.support.waiting import PATIENCE_S

TABLE = "kv"
ChangeRow = tuple[str, bytes | None, int]


def write(store: Store, *operations: Put | Remove) -> list[ChangeRow]:
    """Apply one entry with a transaction per operation, and return the changes that succeeded."""
    data = encode_transactions([encode(Transaction((operation,))) for operation in operations], 1.0)
    results = store.apply(store.index + 1, 1, data)
    return [
        (operation.key, operation.value, store.index)
        if isinstance(operation, Put)
        else (operation.id, None, store.index)
        for operation, result in zip(operations, results, strict=True)
        if result.verdict is Verdict.DONE
    ]


def changes_in(step: RecordsChanged) -> list[ChangeRow]:
    removed = zip(step.removed, step.removed_at, strict=True)
    return [(key.id, key.value, key.version) for key in step.records] + [(id, None, at) for (_, id), at in removed]


async def until_index(steps: AsyncIterator[RecordsChanged], index: int) -> list[RecordsChanged]:
    found = []
    with trio.fail_after(PATIENCE_S):
        async for step in steps:
            found.append(step)
            if step.index >= index and not step.more:
                return found
    raise AssertionError


@pytest.mark.parametrize("seed", range(20))
async def test_each_change_arrives_once_in_order_wherever_the_watch_resumes(seed, monkeypatch):
    chance = random.Random(seed)
    monkeypatch.setattr(record_steps, "RECORDS_PER_ANSWER_MAX", chance.choice((1, 3, 1000)))
    store, expected = Store(), []
    write(store, Put("x", b"begin"))
    for _ in range(40):
        keys = [chance.choice("abc") for _ in range(chance.randint(1, 4))]
        operations = [Put(key, chance.randbytes(2)) if chance.random() < 0.6 else Remove(TABLE, key) for key in keys]
        expected += write(store, *operations)
    observers = Observers("n1", Events("n1"), store=store)
    after, received = 1, []
    while after < store.index:  # resume with a new stream at random points
        steps = await until_index(
            observers.watch_records(WatchRecords((TABLE,), after=after, each=True)),
            chance.randint(after + 1, store.index),
        )
        received += [change for step in steps for change in changes_in(step)]
        after = steps[-1].index
    assert received == expected


async def test_resuming_before_the_start_of_the_history_yields_a_reset():
    store = Store()
    for number in range(3):
        write(store, Put("a", bytes([number])))
    store._key_history.restart(2)
    steps = Observers("n1", Events("n1"), store=store).watch_records(WatchRecords((TABLE,), after=1, each=True))
    with trio.fail_after(PATIENCE_S):
        step = await anext(steps)
    assert (step.reset, step.index, [key.value for key in step.records]) == (True, 3, [b"\2"])


async def test_a_watcher_gets_index_updates_while_only_other_records_change(monkeypatch):
    monkeypatch.setattr("swarmtui.node.reporting.observers.PROGRESS_S", 0.0)
    store = Store()
    write(store, Put("a", b""))
    steps = Observers("n1", Events("n1"), store=store).watch_records(WatchRecords((TABLE,), "a", after=1, each=True))
    write(store, Put("b", b""))
    with trio.fail_after(PATIENCE_S):
        async with trio.open_nursery() as nursery:
            found = []

            async def hear() -> None:
                found.append(await anext(steps))

            nursery.start_soon(hear)
            await trio.testing.wait_all_tasks_blocked()
            write(store, Put("b", b""))
    assert (found[0].index, found[0].records) in ((2, ()), (3, ()))
