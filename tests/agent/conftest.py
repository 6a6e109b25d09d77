"""Fixtures of the agent's tests."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterator

import pytest
import trio

from swarmtui.agent.launcher.client import LauncherLink, start_launcher
from tests.agent.helpers import Herd, VictimNode


@pytest.fixture
def herd() -> Iterator[Herd]:
    herd = Herd()
    yield herd
    herd.kill()


@pytest.fixture
def victim() -> Iterator[Callable[..., VictimNode]]:
    nodes: list[VictimNode] = []

    def start(cluster_id: str, *programs: str) -> VictimNode:
        nodes.append(VictimNode(cluster_id, programs))
        return nodes[-1]

    yield start
    for node in nodes:
        node.end()


@pytest.fixture
async def link() -> AsyncIterator[LauncherLink]:
    async def nothing() -> None:
        return

    link = start_launcher("test")
    async with trio.open_nursery() as nursery:
        await nursery.start(link.run, nothing)
        yield link
        nursery.cancel_scope.cancel()
