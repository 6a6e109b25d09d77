"""The disk thread runs jobs in order, one at a time, outside the event loop."""

import os
import threading
import time
from functools import partial

import outcome
import pytest
import trio

from swarmtui.storage import worker as worker_module
from swarmtui.storage.worker import DiskOverloaded, Rendezvous, open_disk_worker
from tests.support.waiting import PATIENCE_S


async def test_work_is_done_in_order_on_one_thread() -> None:
    done: list[int] = []
    threads: set[int] = set()
    all_queued = threading.Event()

    def work(number: int) -> int:
        all_queued.wait()
        done.append(number)
        threads.add(threading.get_ident())
        return number * 2

    answers: list[outcome.Outcome[int]] = []
    async with open_disk_worker() as disk:
        for number in range(20):
            disk.begin(answers.append, work, number)
        all_queued.set()
        assert await disk.run(work, 20) == 40
        assert disk.waiting == 0
    assert done == list(range(21))
    assert [answer.unwrap() for answer in answers] == [number * 2 for number in range(20)]
    assert len(threads) == 1
    assert threading.get_ident() not in threads


async def test_a_jobs_exception_is_raised_to_the_caller() -> None:
    def work() -> None:
        raise ValueError("the disk is odd")

    async with open_disk_worker() as disk:
        with pytest.raises(ValueError, match="the disk is odd"):
            await disk.run(work)
        assert await disk.run(lambda: 7) == 7


async def test_the_event_loop_goes_on_while_the_disk_hangs() -> None:
    release = threading.Event()
    async with open_disk_worker() as disk, trio.open_nursery() as nursery:
        nursery.start_soon(disk.run, release.wait)
        for _ in range(5):
            await trio.lowlevel.checkpoint()
        assert disk.waiting == 1
        release.set()
    assert disk.waiting == 0


async def test_a_job_runs_even_if_its_caller_is_cancelled() -> None:
    release = threading.Event()
    done: list[str] = []
    async with open_disk_worker() as disk:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(disk.run, release.wait)
            while disk.waiting < 1:  # tasks that are started together run in any order
                await trio.lowlevel.checkpoint()
            nursery.start_soon(disk.run, done.append, "written")
            while disk.waiting < 2:
                await trio.lowlevel.checkpoint()
            nursery.cancel_scope.cancel()
        assert disk.waiting == 2
        release.set()
        await disk.run(done.append, "next")
    assert done == ["written", "next"]


async def test_too_much_work_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(worker_module, "JOBS_MAX", 2)
    release = threading.Event()
    async with open_disk_worker() as disk, trio.open_nursery() as nursery:
        nursery.start_soon(disk.run, release.wait)
        nursery.start_soon(disk.run, release.wait)
        while disk.waiting < 2:
            await trio.lowlevel.checkpoint()
        with pytest.raises(DiskOverloaded, match="2 jobs are waiting for the disk"):
            await disk.run(release.wait)
        release.set()


async def test_a_worker_leaks_no_descriptor_and_may_outlive_its_event_loop() -> None:
    release, began, ended = threading.Event(), threading.Event(), threading.Event()

    def hang() -> None:
        began.set()
        release.wait()
        ended.set()

    before = set(os.listdir("/dev/fd"))
    told: list[object] = []
    async with open_disk_worker() as disk:
        disk.begin(told.append, hang)
        await trio.to_thread.run_sync(began.wait)
    release.set()
    await trio.to_thread.run_sync(disk._thread.join)
    with trio.fail_after(PATIENCE_S):
        while set(os.listdir("/dev/fd")) - before:
            await trio.lowlevel.checkpoint()
    assert ended.is_set()
    assert told == []


async def test_callbacks_run_in_submission_order() -> None:
    told: list[int] = []
    over = trio.Event()

    def tell(number: int, result: outcome.Outcome[int]) -> None:
        told.append(result.unwrap())
        if number == 99:
            over.set()

    async with open_disk_worker() as disk:
        for number in range(100):
            disk.begin(partial(tell, number), lambda number=number: number)
        with trio.fail_after(PATIENCE_S):
            await over.wait()
    assert told == list(range(100))


# ---- blocking attempts ----


async def test_a_quick_attempt_returns_its_result_without_the_callback() -> None:
    told: list[object] = []
    async with open_disk_worker() as disk:
        assert disk.attempt(told.append, 60.0, lambda: 7) == outcome.Value(7)
        failed = disk.attempt(told.append, 60.0, [].pop)
        assert isinstance(failed, outcome.Error)
        assert isinstance(failed.error, IndexError)
        assert disk.waiting == 0
        assert await disk.run(lambda: 8) == 8
    assert told == []


async def test_a_slow_attempt_times_out_and_calls_back_later() -> None:
    release, over = threading.Event(), trio.Event()
    told: list[outcome.Outcome[bool]] = []

    def tell(result: outcome.Outcome[bool]) -> None:
        told.append(result)
        over.set()

    async with open_disk_worker() as disk:
        assert disk.attempt(tell, 0.001, release.wait) is None
        await trio.lowlevel.checkpoint()
        assert (disk.waiting, told) == (1, [])
        release.set()
        with trio.fail_after(PATIENCE_S):
            await over.wait()
        assert (disk.waiting, told) == (0, [outcome.Value(True)])


async def test_an_attempt_does_not_block_behind_other_jobs() -> None:
    release, over = threading.Event(), trio.Event()
    done: list[str] = []
    async with open_disk_worker() as disk:
        disk.begin(lambda result: done.append("first"), release.wait, 20.0)
        assert disk.attempt(lambda result: over.set(), 40.0, done.append, "second") is None
        assert done == []
        release.set()
        with trio.fail_after(PATIENCE_S):
            await over.wait()
    assert sorted(done) == ["first", "second"]


@pytest.mark.slow
async def test_an_attempt_that_races_its_timeout_gets_exactly_one_result() -> None:
    """The timeout is about as long as the work, so either side may win the race."""
    at_once = later = 0

    def tell(number: int, result: outcome.Outcome[int]) -> None:
        nonlocal later
        assert result == outcome.Value(number)
        later += 1

    def work(number: int) -> int:
        end = time.perf_counter() + number % 20 * 10e-6
        while time.perf_counter() < end:
            pass
        return number

    async with open_disk_worker() as disk:
        for number in range(3000):
            result = disk.attempt(partial(tell, number), number % 7 * 20e-6, work, number)
            if result is not None:
                assert result == outcome.Value(number)
                at_once += 1
            with trio.fail_after(PATIENCE_S):
                while disk.waiting:
                    await trio.lowlevel.checkpoint()
        assert at_once + later == 3000
        assert min(at_once, later) > 0


def test_both_sides_of_a_rendezvous_agree_on_whether_it_timed_out() -> None:
    rendezvous = Rendezvous()
    assert rendezvous.wait(0.0) is None
    assert not rendezvous.deliver(outcome.Value(1))
    rendezvous = Rendezvous()
    assert rendezvous.deliver(outcome.Value(1))
    assert rendezvous.wait(0.0) == outcome.Value(1)


def test_a_timeout_during_delivery_still_returns_the_result() -> None:
    """The thread has taken the token, but has not released the lock yet."""
    rendezvous = Rendezvous()
    rendezvous._token.clear()
    rendezvous._result = outcome.Value(1)
    threading.Timer(0.01, rendezvous._delivered.release).start()
    assert rendezvous.wait(0.0) == outcome.Value(1)


async def test_starting_the_thread_is_retried(monkeypatch: pytest.MonkeyPatch) -> None:
    """At `pids.max` or `ulimit -u`, starting a thread fails for a while."""
    start, refusals = threading.Thread.start, [1, 2, 3]

    def refuse(thread: threading.Thread) -> None:
        if thread.name == "disk" and refusals:
            refusals.pop()
            raise RuntimeError("can't start new thread")
        start(thread)

    monkeypatch.setattr(threading.Thread, "start", refuse)
    monkeypatch.setattr("swarmtui.storage.worker.THREAD_RETRY_S", 0.001)
    async with open_disk_worker() as worker:
        assert await worker.run(len, "abc") == 3
    assert not refusals
