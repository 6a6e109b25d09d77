"""Fixtures of the agent's tests."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterator

import pytest

from swarmtui.agent.launcher.client import LauncherLink
from tests.agent.helpers import NodeProcess, Sleepers, running_launcher


@pytest.fixture
def sleepers() -> Iterator[Sleepers]:
    sleepers = Sleepers()
    yield sleepers
    sleepers.kill()


@pytest.fixture
def start_node() -> Iterator[Callable[..., NodeProcess]]:
    nodes: list[NodeProcess] = []

    def start(cluster_id: str, *programs: str) -> NodeProcess:
        nodes.append(NodeProcess(cluster_id, programs))
        return nodes[-1]

    yield start
    for node in nodes:
        node.end()


@pytest.fixture
async def link() -> AsyncIterator[LauncherLink]:
    async with running_launcher() as link:
        yield link
