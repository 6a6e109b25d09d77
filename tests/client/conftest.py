"""Fixtures for a fake cluster, and a client that is connected to it."""

from pathlib import Path

import pytest
import trio

from swarmtui.client.requests import quorum_reads
from swarmtui.wire.authority import Authority, create_authority
from swarmtui.wire.dial import DIALLER
from swarmtui.wire.listener import BIND
from tests.client.fake_swarm import FakeSwarm, connected
from tests.system.virtual.network import Network
from tests.system.virtual.processes import CURRENT, FIRST_PID, Process


@pytest.fixture(scope="session")
def authority() -> Authority:
    return create_authority("c" * 25)


@pytest.fixture(autouse=True)
def long_attestation_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Wait longer for attestations, since they come from this same, possibly busy, process."""
    monkeypatch.setattr(quorum_reads, "ATTESTATION_TIMEOUT_S", 5.0)


@pytest.fixture
def virtual_network(virtual_time):
    """Run `world` and its clients in virtual time. Their connections are then in memory, and have no TLS."""
    network = Network()
    tokens = [DIALLER.set(network), BIND.set(network.bind), CURRENT.set(Process("test", FIRST_PID))]
    yield virtual_time
    for token in tokens:
        token.var.reset(token)


@pytest.fixture
def world(tmp_path: Path, authority: Authority, nursery: trio.Nursery) -> FakeSwarm:
    """A fake cluster that is not started yet."""
    return FakeSwarm(tmp_path, authority, nursery)


@pytest.fixture
async def cluster(world: FakeSwarm):
    """A client of a fake cluster whose leader is n1."""
    await world.start()
    async with connected(world) as cluster:
        yield cluster
