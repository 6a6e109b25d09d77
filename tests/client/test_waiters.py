"""A waiter: whoever waits goes on when it is settled, once; whoever is cancelled has given it up."""

from __future__ import annotations

import trio
import trio.testing

from swarmtui.client.requests.coalescing import Waiter


async def test_many_that_are_settled_in_one_step_all_go_on() -> None:
    waiters = [Waiter() for _ in range(100)]
    gone_on: list[int] = []

    async def wait(number: int) -> None:
        await waiters[number].wait()
        gone_on.append(number)

    async with trio.open_nursery() as nursery:
        for number in range(100):
            nursery.start_soon(wait, number)
        await trio.testing.wait_all_tasks_blocked()
        assert gone_on == []
        for waiter in waiters[:50]:
            waiter.settle()
        await trio.testing.wait_all_tasks_blocked()
        assert sorted(gone_on) == list(range(50))
        for waiter in waiters[50:]:
            waiter.settle()
    assert sorted(gone_on) == list(range(100))
    assert all(waiter.settled and not waiter.abandoned for waiter in waiters)


async def test_one_that_was_given_up_may_be_settled_still() -> None:
    waiter = Waiter()
    with trio.move_on_after(0) as scope:
        await waiter.wait()
    assert scope.cancelled_caught
    assert (waiter.abandoned, waiter.settled) == (True, False)
    waiter.settle()
    assert waiter.settled


async def test_settled_twice_it_wakes_once() -> None:
    waiter, woken = Waiter(), 0

    async def wait() -> None:
        nonlocal woken
        await waiter.wait()
        woken += 1
        await trio.lowlevel.checkpoint()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(wait)
        await trio.testing.wait_all_tasks_blocked()
        waiter.settle()
        waiter.settle()
    assert woken == 1
