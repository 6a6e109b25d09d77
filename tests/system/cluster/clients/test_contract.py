"""The promises of locks and watches, on a real cluster, in trio, asyncio and plain code.

`other` is another program's connection. `tests/system/virtual/coordination/` checks the same under random faults.
"""

import asyncio
import functools
import inspect
import itertools
import signal
import sys
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import pytest
import trio

import swarmtui
from swarmtui.client import ClientError, Conflict, LockHeld, LockLost, NoHost, NoQuorum, Refused
from swarmtui.objects.operations import Remove, Transaction
from tests.support.waiting import wait_for
from tests.system.cluster.clients.styles import Asyncio, Plain, Trio
from tests.system.cluster.real_cluster import PATIENCE_S, RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
LONG_S = 3000


@pytest.fixture(scope="module")
def real(tmp_path_factory):
    real = RealCluster(tmp_path_factory.mktemp("contract"))
    real.up(managers=1)
    yield real
    ended(real)


@pytest.fixture
def other(real):
    with swarmtui.connect(real.directory) as cluster:
        cluster.kv.put("key", "first")
        yield cluster
        assert cluster.kv.list("locks/") == []


@pytest.fixture
def rare_renewals(monkeypatch):
    """The holder of a long lease then does not notice its loss, like one that is paused or cut off."""
    monkeypatch.setattr("swarmtui.client.locks.lease.RENEWAL_INTERVAL_MAX_S", LONG_S)


@pytest.fixture
def frequent_renewals(monkeypatch):
    """The holder then notices its loss at once."""
    monkeypatch.setattr("swarmtui.client.locks.lease.RENEWAL_INTERVAL_MAX_S", 0.05)


def in_styles(*styles):
    """Run the test in each style. Its first parameters get the style and the `kv` of a connection in that style."""

    def decorate(test):
        def run(style, real, **parameters):
            async def main():
                async with style.connect(real.directory) as cluster:
                    await test(style, cluster.kv, **parameters)

            style.run(main)

        names = ["style", "real", *inspect.signature(functools.partial(test, None, None)).parameters]
        run.__signature__ = inspect.Signature(
            [inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY) for name in names]
        )
        return pytest.mark.parametrize("style", [pytest.param(style(), id=style.__name__) for style in styles])(run)

    return decorate


in_every_style = in_styles(Trio, Asyncio, Plain)


def end_lease(other, lock="job"):
    other.transact(Transaction((Remove("lease", other.kv.get(f"locks/{lock}").lease),)))


async def wait(style, event):
    assert await style.run_blocking(event.wait, PATIENCE_S)


async def hold_until_lost(kv, body):
    with pytest.raises(LockLost, match="lock job was lost"):
        async with kv.lock("job", ttl_s=LONG_S) as fence:
            await body(fence)


@pytest.mark.any_user
@in_every_style
async def test_an_old_holder_cannot_change_a_key(style, kv, other, rare_renewals):
    async def try_each_write(version):
        for write in (
            lambda: kv.put("key", "old"),
            lambda: kv.cas("key", version, "old"),
            lambda: kv.delete("key"),
            lambda: kv.write({"key": "old", "second": "old"}, expected={"key": version}),
        ):
            with pytest.raises(LockLost):
                await write()

    async def body(fence):
        end_lease(other)
        with other.kv.lock("job"):
            version = other.kv.put("key", "new")
            await try_each_write(version)
            assert fence.left_s() <= 0
        await try_each_write(version)

    await hold_until_lost(kv, body)
    assert other.kv.get("key").value == b"new"


@pytest.mark.any_user
@in_every_style
async def test_a_write_needs_the_outer_lock_too(style, kv, other, rare_renewals):
    async def body(fence):
        async with kv.lock("inner"):
            end_lease(other)
            await kv.put("key", "old")

    await hold_until_lost(kv, body)
    assert other.kv.get("key").value == b"first"


@pytest.mark.any_user
@in_styles(Trio, Asyncio)
async def test_a_task_that_the_holder_starts_is_protected(style, kv, other, rare_renewals):
    async def write():
        with pytest.raises(LockLost):
            await kv.put("key", "old")

    async def body(fence):
        end_lease(other)
        async with style.background() as start:
            start(write)

    await hold_until_lost(kv, body)


@pytest.mark.any_user
@in_every_style
async def test_the_holders_own_mistakes_keep_their_errors(style, kv, other):
    async with kv.lock("job") as fence:
        with pytest.raises(Conflict) as conflict:
            await kv.cas("key", fence.version, "second")
        assert conflict.value.found == other.kv.get("key").version
        with pytest.raises(Refused, match="no such key: never"):
            await kv.delete("never")
        await kv.delete("key")
        assert fence.left_s() > 0
    assert fence.left_s() <= 0


@pytest.mark.any_user
@in_every_style
async def test_unrelated_and_later_writes_succeed_after_a_loss(style, kv, other, rare_renewals):
    lost, written, left = threading.Event(), threading.Event(), threading.Event()

    async def unrelated():
        await wait(style, lost)
        await kv.put("key", "unrelated")
        written.set()

    async def outlives_the_block():
        await wait(style, left)
        await kv.put("key", "later")

    async def body(fence):
        start(outlives_the_block)
        end_lease(other)
        other.kv.put("key", "on another connection")
        lost.set()
        await wait(style, written)
        await kv.put("key", "old")

    async with style.background() as start:
        start(unrelated)
        await hold_until_lost(kv, body)
        assert other.kv.get("key").value == b"unrelated"
        await kv.put("key", "after the block")
        left.set()
    assert other.kv.get("key").value == b"later"


@pytest.mark.any_user
@in_every_style
async def test_clean_up_after_lock_lost_succeeds(style, kv, other, rare_renewals):
    async def body(fence):
        end_lease(other)
        try:
            await kv.put("key", "old")
        finally:
            await kv.delete("key")

    await hold_until_lost(kv, body)
    assert other.kv.get("key") is None


@pytest.mark.any_user
@in_styles(Trio, Asyncio)
async def test_clean_up_after_the_cancellation_succeeds(style, kv, other, frequent_renewals):
    async def clean_up():
        await kv.delete("key")

    async def body(fence):
        end_lease(other)
        try:
            await style.sleep_forever()
        finally:
            assert fence.left_s() <= 0
            await style.shielded(clean_up)

    await hold_until_lost(kv, body)
    assert other.kv.get("key") is None


async def in_task_group(work):
    async with asyncio.TaskGroup() as group:
        group.create_task(work())


RUNNERS = {
    "directly": lambda work: work(),
    "gather": lambda work: asyncio.gather(work()),
    "wait_for": lambda work: asyncio.wait_for(work(), PATIENCE_S),
    "TaskGroup": in_task_group,
}
with_each_runner = pytest.mark.parametrize("run", RUNNERS.values(), ids=RUNNERS)


@pytest.mark.any_user
@with_each_runner
@in_styles(Asyncio)
async def test_the_holders_tasks_can_clean_up_in_further_tasks(style, kv, other, frequent_renewals, run):
    async def clean_up():
        await kv.delete("key")

    async def work():
        end_lease(other)
        try:
            await style.sleep_forever()
        finally:
            await run(clean_up)

    await hold_until_lost(kv, lambda fence: run(work))
    assert other.kv.get("key") is None
    assert asyncio.get_running_loop().get_task_factory() is None


@pytest.mark.any_user
@with_each_runner
@in_styles(Asyncio)
async def test_a_holder_that_absorbs_the_cancellation_gets_lock_lost(style, kv, other, frequent_renewals, run):
    changes = kv.watch("key")
    version = await kv.put("key", "second")

    async def go_on():
        for call in (lambda: kv.get("key"), lambda: kv.put("key", "old"), lambda: anext(changes)):
            with pytest.raises(LockLost):
                await call()

    async def body(fence):
        end_lease(other)
        with suppress(asyncio.CancelledError):
            await style.sleep_forever()
        await run(go_on)
        with suppress(TimeoutError):
            async with asyncio.timeout(0):
                try:
                    await style.sleep_forever()
                finally:
                    await run(go_on)

    await hold_until_lost(kv, body)
    assert other.kv.get("key").version == (await anext(changes)).version == version


@pytest.mark.any_user
@with_each_runner
@in_styles(Asyncio)
async def test_a_task_that_was_not_cancelled_can_read_but_not_write(style, kv, other, frequent_renewals, run):
    stopping = asyncio.Event()
    values = []

    async def read_and_write():
        values.append((await kv.get("key")).value)
        with pytest.raises(LockLost):
            await kv.put("key", "old")

    async def assist():
        await stopping.wait()
        await run(read_and_write)

    async def body(fence):
        assistant = asyncio.create_task(assist())
        end_lease(other)
        try:
            await style.sleep_forever()
        finally:
            stopping.set()
            await assistant

    await hold_until_lost(kv, body)
    assert values == [b"first"]
    assert other.kv.get("key").value == b"first"


@pytest.mark.any_user
@in_styles(Trio)
async def test_handling_a_timeout_is_no_clean_up(style, kv, other, frequent_renewals):
    async def write_after_timeout():
        try:
            with trio.fail_after(0):
                await style.sleep_forever()
        except trio.TooSlowError:
            await kv.put("key", "old")

    async def body(fence):
        end_lease(other)
        with suppress(trio.Cancelled):
            await style.sleep_forever()
        await style.shielded(write_after_timeout)

    await hold_until_lost(kv, body)
    assert other.kv.get("key").value == b"first"


@pytest.mark.any_user
@in_every_style
async def test_handling_an_earlier_loss_is_no_clean_up(style, kv, other, rare_renewals):
    async def body(fence):
        end_lease(other)
        for _ in range(2):
            with pytest.raises(LockLost):
                await kv.put("key", "old")

    try:
        async with kv.lock("job", ttl_s=LONG_S) as fence:
            await body(fence)
    except LockLost:
        await hold_until_lost(kv, body)
    assert other.kv.get("key").value == b"first"


@pytest.mark.any_user
@in_styles(Asyncio)
async def test_a_loss_after_a_failed_task_group_ends_as_lock_lost(style, kv, other, frequent_renewals):
    async def fail():
        raise ValueError

    async def body(fence):
        with pytest.raises(ExceptionGroup):
            await in_task_group(fail)
        end_lease(other)
        await style.sleep_forever()

    await hold_until_lost(kv, body)


@pytest.mark.any_user
@in_styles(Asyncio)
async def test_a_holder_that_was_cancelled_before_its_loss_stays_cancelled(style, kv, other, frequent_renewals):
    async def hold():
        async with kv.lock("job", ttl_s=LONG_S):
            try:
                holder.cancel()
                await style.sleep_forever()
            finally:
                end_lease(other)
                await style.sleep_forever()

    holder = asyncio.create_task(hold())
    await asyncio.wait([holder])
    assert holder.cancelled()


@pytest.mark.any_user
@in_every_style
async def test_a_named_fence_guards_clean_up_and_other_connections(style, kv, other, rare_renewals):
    async def body(fence):
        version = other.kv.put("key", "held", fence=fence)
        with pytest.raises(Conflict):
            await kv.cas("key", fence.version, "wrong", fence=fence)
        end_lease(other)
        with pytest.raises(LockLost):
            other.kv.cas("key", version, "old", fence=fence)
        try:
            await kv.put("key", "old")
        finally:
            await kv.delete("key", fence=fence)

    await hold_until_lost(kv, body)
    assert other.kv.get("key").value == b"held"


@pytest.mark.any_user
@in_every_style
async def test_a_named_fence_guards_another_task_until_its_release(style, kv, other):
    async with kv.lock("job") as fence, style.background() as start:
        start(lambda: kv.put("key", "held", fence=fence))
    async with kv.lock("job"):
        with pytest.raises(LockLost, match="released"):
            await kv.put("key", "old", fence=fence)
        assert (await kv.get("key")).value == b"held"


@pytest.mark.any_user
@in_styles(Plain)
async def test_a_holder_that_waits_in_a_watch_gets_lock_lost(style, kv, other, frequent_renewals):
    changes = kv.watch("key")

    async def body(fence):
        end_lease(other)
        await anext(changes)

    await hold_until_lost(kv, body)
    version = other.kv.put("key", "second")
    assert (await anext(changes)).version == version


@pytest.mark.any_user
@in_styles(Trio)
async def test_each_read_of_a_backlog_is_a_checkpoint(style, kv, other):
    versions = [await kv.put("key", "next") for _ in range(4)]
    changes = kv.watch("key", after=versions[0])
    for version in versions[1:]:
        with trio.move_on_after(0):
            await anext(changes)
        assert (await anext(changes)).version == version


@pytest.mark.any_user
def test_following_events_start_at_the_call(other):
    events = other.events(until=time.time() + PATIENCE_S)
    other.host.power("n1", "pause")
    other.host.heal()
    assert any(event.text.startswith("pause n1") for event in events)


@pytest.mark.any_user
def test_ctrl_c_in_a_task_of_the_connection_releases_its_locks(other):
    async def interrupted():
        raise KeyboardInterrupt

    async def hold():
        async with swarmtui.connect(other.directory) as cluster, cluster.kv.lock("job", ttl_s=LONG_S):
            cluster.nursery.start_soon(interrupted)
            await trio.sleep_forever()

    with pytest.raises(KeyboardInterrupt):
        trio.run(hold)
    assert other.kv.get("locks/job") is None


@pytest.mark.any_user
@pytest.mark.parametrize("call", [lambda kv: kv.put("key", "new"), lambda kv: kv.get("key")], ids=["put", "get"])
def test_ctrl_c_at_any_step_of_a_concurrent_call_releases_the_lock(other, call):
    async def interrupt_call(kv, steps):
        """Press Ctrl-C after that many of this task's calls of built-in functions."""
        task = trio.lowlevel.current_task()

        def count(frame, event, _):
            is_in_task = trio.lowlevel.in_trio_task() and trio.lowlevel.current_task() is task
            if event == "c_return" and is_in_task and next(steps, None) is None:
                sys.setprofile(None)
                signal.raise_signal(signal.SIGINT)

        sys.setprofile(count)
        await call(kv)
        sys.setprofile(None)

    async def hold(step_count):
        connection = swarmtui.connect(other.directory)
        async with connection as cluster, cluster.kv.lock("job", ttl_s=LONG_S), trio.open_nursery() as nursery:
            nursery.start_soon(call, cluster.kv)
            await trio.lowlevel.checkpoint()
            await trio.lowlevel.checkpoint()  # the first call is under way, so the next is batched
            nursery.start_soon(interrupt_call, cluster.kv, iter(range(step_count)))

    earlier_handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        for step_count in itertools.count():
            try:
                trio.run(hold, step_count)
            except* KeyboardInterrupt:
                assert other.kv.get("locks/job") is None
            else:
                break
    finally:
        signal.signal(signal.SIGINT, earlier_handler)
    assert step_count > 3


@contextmanager
def ctrl_c_at_handover(meanwhile):
    """Interrupt plain code as it wakes the client's thread. That thread runs until `meanwhile` returns."""

    def interrupt(frame, event, function):
        if event == "c_return" and function.__name__ == "send":
            sys.setprofile(None)
            meanwhile()
            raise KeyboardInterrupt

    sys.setprofile(interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            yield
    finally:
        sys.setprofile(None)


@pytest.mark.any_user
def test_ctrl_c_as_plain_code_asks_for_a_lock_releases_it(other):
    lock = other.kv.lock("job", timeout_s=0)
    changes = other.kv.watch("locks/job")
    with ctrl_c_at_handover(lambda: next(changes)), lock:
        pytest.fail("entered")
    assert other.kv.get("locks/job") is None
    with lock as fence:
        assert fence.left_s() > 0


@pytest.mark.any_user
def test_ctrl_c_as_plain_code_asks_for_a_change_does_not_lose_it(other):
    changes = other.kv.watch("key")
    with ctrl_c_at_handover(lambda: other.kv.put("key", "second")):
        next(changes)
    other.kv.put("key", "third")
    assert next(changes).record.value == b"second"
    assert next(changes).record.value == b"third"


@pytest.mark.any_user
def test_a_lock_decorates_a_function_for_every_call(other):
    @other.kv.lock("job")
    def token():
        return other.kv.get("locks/job").version

    assert token() < token()
    with ThreadPoolExecutor(3) as pool:
        assert len(set(pool.map(lambda _: token(), range(3)))) == 3


@pytest.mark.any_user
@in_styles(Trio, Asyncio)
async def test_a_decorated_function_is_called_from_several_tasks(style, kv, other):
    versions = []

    @kv.lock("job")
    async def note_version():
        versions.append((await kv.get("locks/job")).version)

    async with style.background() as start:
        start(note_version)
        start(note_version)
    assert versions[0] < versions[1]


@pytest.mark.any_user
@in_every_style
async def test_a_lock_is_entered_again_after_its_block_but_not_during_it(style, kv, other):
    lock = kv.lock("job", timeout_s=0)
    async with lock as first:
        with pytest.raises(RuntimeError, match="this lock object is already in use"):
            async with lock:
                pass
        await kv.put("key", "still held", fence=first)
    with other.kv.lock("job"), pytest.raises(LockHeld):
        async with lock:
            pass
    async with lock as second:
        assert second.version > first.version
        assert first.left_s() <= 0 < second.left_s()


@pytest.mark.any_user
@in_every_style
async def test_leaving_a_lock_that_is_not_held_does_nothing(style, kv, other):
    lock = kv.lock("job", timeout_s=0)
    assert not await lock.__aexit__(None, None, None)
    with other.kv.lock("job") as fence:
        with pytest.raises(LockHeld) as held:
            await lock.__aenter__()
        assert not await lock.__aexit__(LockHeld, held.value, None)
        assert other.kv.get("locks/job").version == fence.version
    async with lock:
        await lock.__aexit__(None, None, None)
        assert other.kv.get("locks/job") is None


@pytest.mark.any_user
@in_every_style
async def test_leaving_a_lock_does_not_disturb_the_wait_for_it(style, kv, other):
    lock = kv.lock("job")
    fences = []

    async def hold():
        async with lock as fence:
            fences.append(fence)

    async with style.background() as start:
        with other.kv.lock("job"):
            start(hold)
            await style.run_blocking(wait_for, lambda: other.kv.list("locks/job/"), "the waiter")
            await lock.__aexit__(None, None, None)
    assert len(fences) == 1
    assert other.kv.get("locks/job") is None


@pytest.mark.any_user
def test_a_plain_lock_refuses_to_decorate_a_function_whose_body_runs_later(other):
    async def route():
        pass

    def rows():
        yield

    async def later_rows():
        yield

    for function in (route, rows, later_rows):
        with pytest.raises(TypeError, match="take the lock in the body"):
            other.kv.lock("job")(function)

    @functools.wraps(route)
    def run_to_its_end():
        asyncio.run(route())

    with warnings.catch_warnings(action="error"):
        other.kv.lock("job")(run_to_its_end)


@pytest.mark.any_user
@in_every_style
async def test_a_write_changes_several_keys_or_none(style, kv, other):
    async with kv.lock("job") as fence:
        version = await kv.write({"pair/a": "1", "pair/b": "1", "key": None}, fence=fence)
        with pytest.raises(Conflict) as conflict:
            await kv.write({"pair/a": "2"}, expected={"pair/b": version, "key": version})
        assert conflict.value.key == "key"
    with pytest.raises(LockLost):
        await kv.write({"pair/a": "3", "pair/b": "3"}, fence=fence)
    assert [(found.value, found.version) for found in other.kv.list("pair/")] == [(b"1", version)] * 2


@pytest.mark.any_user
@in_every_style
async def test_cas_always_compares(style, kv, other):
    with pytest.raises(Conflict):
        await kv.cas("key", None, "second")
    for version in ("7", 7.0, True, other.kv.get("key")):
        with pytest.raises(TypeError, match="expected must be an integer version, not "):
            await kv.cas("key", version, "second")
        with pytest.raises(TypeError, match="expected must be an integer version, not "):
            await kv.delete("key", expected=version)
    with pytest.raises(TypeError, match="value must be bytes or str, not NoneType"):
        await kv.cas("key", 0, None)
    with pytest.raises(TypeError, match="fence must be a Fence, not int"):
        await kv.put("key", "second", fence=7)
    await kv.delete("key")
    with pytest.raises(Refused, match="no such key"):
        await kv.delete("key", expected=1)
    await kv.cas("key", None, "second")


@pytest.mark.any_user
@in_every_style
async def test_concurrent_increments_are_each_applied_once(style, kv, other):
    async def increment():
        for _ in range(3):
            async with kv.lock("job"):
                await kv.put("key", (await kv.get("key")).value + b"+")

    async with style.background() as start:
        for _ in range(3):
            start(increment)
    assert other.kv.get("key").value == b"first" + 9 * b"+"


@pytest.mark.any_user
@in_every_style
async def test_closing_the_connection_ends_its_locks_and_watches(style, kv, other):
    fences = []
    held, closed = threading.Event(), threading.Event()

    async def hold():
        with suppress(ClientError):
            async with cluster.kv.lock("job", ttl_s=LONG_S) as fence:
                fences.append(fence)
                held.set()
                await wait(style, closed)

    async with style.background() as start:
        async with style.connect(other.directory) as cluster:
            changes = cluster.kv.watch("key")
            start(hold)
            await wait(style, held)
        assert fences[0].left_s() <= 0
        async with kv.lock("job", timeout_s=0):
            closed.set()
    with pytest.raises(ClientError, match="the connection is closed"):
        await anext(changes)


@pytest.mark.any_user
@in_every_style
async def test_a_watch_has_the_writes_after_its_call_and_outlasts_an_interrupted_read(style, kv, other):
    changes = kv.watch("key")
    version = await kv.put("key", "second")
    assert (await anext(changes)).version == version
    for _ in range(2):
        await style.interrupt(anext(changes))
    version = other.kv.put("key", "third")
    assert (await anext(changes)).version == version
    with pytest.raises(KeyError):
        await changes.athrow(KeyError())
    with pytest.raises(StopAsyncIteration):
        await anext(changes)


@pytest.mark.any_user
@in_styles(Trio, Asyncio)
async def test_a_worker_thread_can_create_a_watch(style, kv, other):
    changes = await style.run_blocking(kv.watch, "key")
    version = await kv.put("key", "second")
    assert (await anext(changes)).version == version


@pytest.mark.any_user
@in_every_style
async def test_closing_a_watch_ends_a_read_elsewhere(style, kv, other):
    changes = kv.watch("key")
    has_read = threading.Event()

    async def read():
        await anext(changes)
        has_read.set()
        with pytest.raises(StopAsyncIteration):
            await anext(changes)

    async with style.background() as start:
        start(read)
        await kv.put("key", "second")
        await wait(style, has_read)
        await kv.get("key")
        await changes.aclose()


@in_every_style
async def test_a_timeout_ends_the_wait_for_a_holder_and_for_a_paused_cluster(style, kv, other):
    async def try_lock():
        async with kv.lock("job", timeout_s=0.05):
            pytest.fail("acquired")

    with other.kv.lock("job"), pytest.raises(LockHeld):
        await try_lock()
    other.host.power("n1", "pause")
    try:
        with pytest.raises(NoQuorum):
            await try_lock()
    finally:
        other.host.heal()


@in_every_style
async def test_a_watch_ends_with_its_cluster_and_a_release_outlasts_it(style, kv, other, request):
    real = request.getfixturevalue("real")
    changes = kv.watch("never")
    async with kv.lock("job", ttl_s=LONG_S):
        await style.run_blocking(real.run, "down")
    try:
        with pytest.raises(NoHost):
            await anext(changes)
    finally:
        await style.run_blocking(real.run, "up", "-d")
    async with kv.lock("job", timeout_s=PATIENCE_S) as fence:
        assert fence.left_s() > 0
