"""Fixtures of the agent's tests."""

from collections.abc import AsyncIterator, Callable, Iterator

import pytest

from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.platforms import parenthood
from tests.agent.helpers import NodeProcess, Sleepers, running_launcher


@pytest.fixture(autouse=True)
def _no_subreaper_afterwards() -> Iterator[None]:
    """Undo `start_launcher`. The orphans of later tests would stay zombies, which slow every scan of the processes."""
    yield
    parenthood._set_process_option(parenthood.PR_SET_CHILD_SUBREAPER, 0)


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
