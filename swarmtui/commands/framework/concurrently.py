"""Runs several calls concurrently and collects their results."""

from collections.abc import Awaitable, Callable
from typing import Any

from swarmtui.util.exception_groups import open_unwrapping_nursery


async def gather(*calls: Callable[[], Awaitable[Any]]) -> list[Any]:
    """Run the calls concurrently and return their results in order. The first error cancels the rest and is raised."""
    results: list[Any] = [None] * len(calls)

    async def store_result(position: int, call: Callable[[], Awaitable[Any]]) -> None:
        results[position] = await call()

    async with open_unwrapping_nursery() as nursery:
        for position, call in enumerate(calls):
            nursery.start_soon(store_result, position, call)
    return results
