"""What the console says about the locks of real clients, in "What happened" and in the log."""

import itertools
import time
from contextlib import asynccontextmanager

import pytest
import trio

from swarmtui.client.cluster import connect_to
from swarmtui.client.locks.claim import LockClaim
from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.drawing.ink import line_width
from swarmtui.console.history.recorder import Recorder, read_observations
from swarmtui.console.model.fold import Model
from swarmtui.console.model.locks import FREE_SHOWN_S, ROWS_MAX, LastHolder, LockRow, LocksSeen, LockTable
from swarmtui.console.panes.happened.lock_rows import lock_rows
from swarmtui.console.panes.happened.what_happened import WhatHappenedPane
from swarmtui.console.view import View
from swarmtui.objects.records import KeyValue, Lease
from swarmtui.wire.node_calls import RecordsChanged
from tests.console.support.story_console import texts
from tests.console.support.virtual_console import watching
from tests.system.virtual.world import simulated


def view_of(model, now):
    return View(model.snapshot(now), model.log, (), model.output, now)


def pane_text(console, rows=2):
    return "\n".join(texts(WhatHappenedPane().draw(view_of(console.model, time.time()), 80, rows + 2)))


async def until_shown(console, *parts):
    await console.world.until(lambda: all(part in pane_text(console) for part in parts), 30, str(parts))


@asynccontextmanager
async def clients(world):
    """Yield a function that asks for the lock `deploy`, and returns the scope whose cancellation gives it up."""

    async def hold(name, scope):
        with scope:
            async with cluster.kv.lock("deploy", holder=name):
                await trio.sleep_forever()

    async def ask(name):
        scope = trio.CancelScope()
        count = world.store.count(Lease)
        nursery.start_soon(hold, name, scope)
        await world.until(lambda: world.store.count(Lease) > count, 5, "the claim")
        return scope

    async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
        yield ask
        nursery.cancel_scope.cancel()


@pytest.mark.slow
@simulated
async def test_the_holder_the_waiters_and_a_release_are_shown_across_a_change_of_leader(world):
    await world.must("up -d --managers 3")
    async with clients(world) as ask:
        ann = await ask("ann")
        bob = await ask("bob")
        async with watching(world) as console:
            eve = await ask("eve")
            await until_shown(console, "lock deploy held by ann; waiting: bob, then eve")
            await world.must("kill --yes leader")
            ann.cancel()
            await until_shown(console, "killed", "lock deploy held by bob; waiting: eve; earlier, ann released it")
            eve.cancel()
            await until_shown(console, "held by bob; earlier, ann released it")
            await trio.sleep(2)
            bob.cancel()
            await until_shown(console, "lock deploy is free; bob released it")
            assert not console.model.locks(time.time() + FREE_SHOWN_S).rows
    log = (await world.run("raft log")).out
    for caption in ("take lock deploy: bob", "await lock deploy: eve", "stop awaiting lock deploy: eve"):
        assert caption in log
    assert "lock deploy: renew lease of bob" in log
    assert "release lock deploy: ann" in log


@pytest.mark.slow
@simulated
async def test_an_expiry_is_never_called_a_release_and_is_recorded(world):
    await world.must("up -d --managers 1")
    async with watching(world) as console, connect_to(world.cluster_directory) as cluster:
        never_renewed = LockClaim("deploy", Lease(id="a", holder="ann", ttl_s=2), b"ann")
        await cluster._state.transact(never_renewed.take_free_lock())
        await until_shown(console, "held by ann")
        await until_shown(console, "is free")
        assert "it expired while ann held it" in pane_text(console)
    assert "lock deploy: expire lease of ann" in (await world.run("raft log")).out

    path = world.cluster_directory / "recording"
    recorder = Recorder(console.model)
    recorder.start(path, time.time())
    recorder.stop()
    replayed = Model(console.model.manifest)
    for moment, observation in read_observations(RecordingReader(path)):
        replayed.apply_observation(observation, moment)
    assert replayed.locks(time.time()) == console.snapshot.locks


@pytest.mark.slow
@pytest.mark.parametrize("name", ["counter", "order.{}"])
@simulated
async def test_a_busy_lock_has_one_row_with_a_count_and_displaces_no_fault(world, name):
    await world.must("up -d --managers 5")
    await world.lead("n1")
    async with watching(world) as console, connect_to(world.cluster_directory) as cluster:
        for fault in ("kill --yes n4", "pause --yes n5"):
            await world.must(fault)
            await trio.sleep(4)
        for number in range(50):
            async with cluster.kv.lock(name.format(number), holder="ann"):
                pass
        await world.until(lambda: "taken 50 times, last by ann" in pane_text(console, 3), 5, "the count")
        for rows in (2, 3, 9):
            text = pane_text(console, rows)
            assert "n4 killed" in text
            assert "n5 paused" in text
            assert text.count(" lock ") == (rows > 2)
        assert sum(isinstance(seen, LocksSeen) for _, seen in console.observed) < 10


def key(id, version, client):
    return KeyValue(f"locks/{id}", version, 100.0, 100.0, client.encode(), f"lease{client}")


def test_after_missed_changes_it_is_not_known_how_a_turn_ended():
    table = LockTable()
    table.apply(RecordsChanged(5, True, (key("a", 5, "ann"),)), 100.0)
    table.apply(RecordsChanged(9, True, (key("a", 7, "bob"), key("a/1", 9, "joe")), more=True), 100.0)
    table.apply(RecordsChanged(9, False, (key("a/2", 8, "eve"),)), 100.0)
    table.apply(RecordsChanged(4, True, ()), 100.0)  # from a manager that is behind
    (row,) = table.summary().rows
    assert (row.holder, row.waiters) == ("bob", ("eve", "joe"))
    assert row.last_holder == LastHolder("ann", "leaseann", is_end_seen=False)


def test_the_locks_without_a_row_are_counted_and_an_awaited_one_comes_first(observed):
    table = LockTable()
    keys = [key(f"member.{number}", number + 1, f"c{number}") for number in range(ROWS_MAX + 10)]
    table.apply(RecordsChanged(99, True, (*keys, key("member.25/1", 99, "eve"))), 100.0)
    first, second = texts(lock_rows(table.summary(), view_of(observed.model, observed.now), 78, 2))
    assert first.endswith("lock member.25 held by c25; waiting: eve")
    assert second.endswith(f"+{ROWS_MAX + 8} locks")


def test_long_names_fit_and_stay_distinct(observed):
    holder, *waiters = (f"a-very-long-name\x1b[2J-of-a-machine.example, pid {pid}" for pid in range(4311, 4315))
    locks = LocksSeen((LockRow("deploy", 1.0, holder, tuple(waiters), 3, LastHolder("ann", "a")),))
    for width, room in itertools.product((10, 40, 78, 200), (1, 2, 4)):
        lines = lock_rows(locks, view_of(observed.model, observed.now), width, room)
        text = "".join(texts(lines))
        assert len(lines) <= room
        assert max(map(line_width, lines)) <= width
        assert text.isprintable()
        assert width < 78 or ("pid 4311" in text and "waiting" in text)


def test_two_rows_name_the_holder_the_waiter_and_the_expired_holder(observed):
    expired = LastHolder("vm, pid 4311", "a", has_expired=True)
    locks = LocksSeen((LockRow("deploy", 1.0, "vm, pid 4312", ("vm, pid 4313",), 1, expired),))
    first, second = texts(lock_rows(locks, view_of(observed.model, observed.now), 78, 2))
    assert first.endswith("lock deploy held by vm, pid 4312; waiting: vm, pid 4313")
    assert second.endswith("╰ earlier, it expired while vm, pid 4311 held it")
