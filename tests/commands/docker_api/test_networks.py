"""Removing and creating a network while the engine still has its bridge, and a network's JSON."""

from types import SimpleNamespace

import pytest
import trio

from swarmtui.commands.cluster.resources.cluster_networks import Network
from swarmtui.commands.docker_api import bridges
from swarmtui.commands.docker_api.network_json import network_json
from swarmtui.commands.docker_api.networks import find_network
from swarmtui.docker_swarm.api_messages import ApiError
from swarmtui.engine.api import EngineRefused
from swarmtui.engine.labels import CLUSTER, network_labels, network_name
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.networks import NetworkSpec

MANIFEST = Manifest(id="c1", name="dev", profile="fast", created_at=0.0, nodes=(), cluster_file="cluster.toml")
NETWORK = Network("back", NetworkSpec("back", internal=True), is_stored=True)


class FakeEngine:
    """Has the network's bridge, with other settings. `leaves_at` has the time at which each container is removed."""

    def __init__(self) -> None:
        self.labels = network_labels(MANIFEST.id, "")
        self.leaves_at: dict[str, float] = {}
        self.is_removed = False

    def _present(self) -> list[str]:
        return [name for name, time in self.leaves_at.items() if trio.current_time() < time]

    async def network(self, name):
        members = {name: {"Name": name} for name in self._present()}
        await trio.sleep(0.01)
        bridge = {"Id": "id", "Name": network_name(NETWORK.spec, MANIFEST, ""), "Labels": self.labels}
        return None if self.is_removed else bridge | {"Containers": members}

    async def containers(self, labels):
        return [name for name in self._present() if name.startswith("task")]

    async def remove_network(self, id):
        if self._present():
            raise EngineRefused(403, "has active endpoints")
        self.is_removed = True


@pytest.fixture
def fake(monkeypatch) -> FakeEngine:
    engine = FakeEngine()
    monkeypatch.setattr(bridges, "ask_engine", lambda context, question: question(engine))
    return engine


async def remove() -> None:
    await bridges.remove_bridge(SimpleNamespace(place=None, cluster=SimpleNamespace(manifest=MANIFEST)), NETWORK)


@pytest.mark.parametrize("container", ["task", "ep-1"])
@pytest.mark.parametrize("stops_after", [0, 0.005, 10])
async def test_a_bridge_is_removed_once_its_tasks_have_stopped(fake, autojump_clock, container, stops_after):
    fake.leaves_at = {container: trio.current_time() + stops_after}
    await remove()
    assert fake.is_removed


async def test_a_task_that_does_not_stop_in_time_is_named(fake, autojump_clock):
    fake.leaves_at = {"task": float("inf")}
    with pytest.raises(ApiError, match="back is still in use by task; try again"):
        await remove()


@pytest.mark.parametrize("stops_after", [0.005, 10])
async def test_the_error_names_an_outside_container_rather_than_a_stopping_task(fake, autojump_clock, stops_after):
    fake.leaves_at = {"task": trio.current_time() + stops_after, "guest": float("inf")}
    with pytest.raises(ApiError, match="in use by container guest"):
        await remove()


async def test_the_bridge_of_another_cluster_stays(fake, autojump_clock):
    fake.labels = {CLUSTER: "other"}
    await remove()
    assert not fake.is_removed


@pytest.mark.parametrize(
    ("name", "driver", "scope"),
    [("none", "null", "local"), ("host", "host", "local"), ("bridge", "bridge", "local"), ("a", "overlay", "swarm")],
)
def test_a_network_has_dockers_driver_scope_and_fields(name, driver, scope):
    shown = network_json(Network(name))
    assert (shown["Driver"], shown["Scope"], shown["Options"], shown["EnableIPv6"]) == (driver, scope, {}, False)


def test_a_short_id_finds_its_own_network_among_names_that_begin_alike() -> None:
    networks = [Network(name) for name in ("shop_backend", "shop_backend_old", "shop_backend_new")]
    for network in networks:
        id = network_json(network)["Id"]
        assert [find_network(word, networks) for word in (id[:12], id, network.name)] == [network] * 3
