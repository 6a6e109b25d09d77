"""Concurrent requests are collected into batches."""

import pytest
import trio
import trio.testing

from swarmtui.client.requests.coalescing import Coalescer

SIZE_MAX = 4


@pytest.fixture
def sent() -> list[list[int]]:
    return []


@pytest.fixture
async def coalescer(nursery, sent) -> Coalescer[int]:
    """No batch ever gets a response."""

    async def send(batch: list[int]) -> None:
        sent.append(sorted(batch))
        await trio.sleep_forever()

    return Coalescer(nursery, send, SIZE_MAX)


async def test_requests_of_tasks_that_are_runnable_together_share_a_batch(coalescer, sent):
    async def request(number: int) -> None:
        coalescer.add(number)

    async with trio.open_nursery() as tasks:
        for number in range(3):
            tasks.start_soon(request, number)
    await trio.testing.wait_all_tasks_blocked()
    assert sent == [[0, 1, 2]]


async def test_a_full_batch_is_followed_by_another(coalescer, sent):
    for number in range(2 * SIZE_MAX + 1):
        coalescer.add(number)
    await trio.testing.wait_all_tasks_blocked()
    assert sorted(sent) == [[0, 1, 2, 3], [4, 5, 6, 7], [8]]


async def test_a_later_request_does_not_wait_for_the_batch_in_flight(coalescer, sent):
    for number in range(2):
        coalescer.add(number)
        await trio.testing.wait_all_tasks_blocked()
    assert sent == [[0], [1]]
