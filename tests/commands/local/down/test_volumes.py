"""`down --volumes` spares the volumes of other engines, and anonymous ones that the command's files do not mount."""

import contextlib
from types import SimpleNamespace

import pytest

from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.datadir.cluster_records import read_remainder
from swarmtui.datadir.markers.volume_engines import record_volume_engine
from swarmtui.engine.labels import CLUSTER, COMPOSE_VOLUME, slot_volume_key
from tests.commands.workspace.selection.idle_shell import IdleMachine, make_cluster, shell, write  # noqa: F401

OLD, NEW = "unix:///nowhere/old.sock", "unix:///nowhere/new.sock"
ANONYMOUS = f"shop-id-shop_{slot_volume_key('db.1', '/data')}.k3v9x2ab"


class FakeEngine(SimpleNamespace):
    async def list_containers(self, labels):
        return []

    async def list_volumes(self, labels):
        return [{"Name": name, "Labels": {CLUSTER: "id-shop", COMPOSE_VOLUME: "data"}} for name in self.volumes]

    async def volume_sizes(self):
        return {}

    async def remove_volume(self, name):
        self.volumes.remove(name)

    async def image(self, name):
        return {"plain": {}, "database": {"Config": {"Volumes": {"/data/": {}}}}}.get(name)


@pytest.fixture
def down(shell, tmp_path, monkeypatch):  # noqa: F811
    """Run `down -v` with the engine NEW. `volumes` has each engine's volumes, or None if it is unreachable."""

    def run(service: str, volumes: dict[str, list[str] | None]):
        @contextlib.asynccontextmanager
        async def connect(address):
            if volumes[address] is None:
                raise TaskUnreachable("the container engine is unreachable")
            yield FakeEngine(address=address, volumes=volumes[address])

        async def is_not_running(self, directory):
            return False

        monkeypatch.setattr("swarmtui.commands.local.down.volumes.connect_to_engine", connect)
        monkeypatch.setattr(IdleMachine, "wake_host", is_not_running)
        monkeypatch.delattr(IdleMachine, "remove")
        write(tmp_path / "shop/compose.yaml", f"services: {{db: {{{service}}}}}\nvolumes: {{data: }}")
        directory = make_cluster(tmp_path / "shop", "compose.yaml")
        for address in volumes:
            record_volume_engine(directory, address)
        outcome = shell(tmp_path / "shop", "down -v", DOCKER_HOST=NEW)
        assert outcome.code == 0, outcome.error
        return outcome.error, read_remainder(directory)

    return run


def test_the_volumes_in_another_engine_are_kept_and_the_advice_names_that_engine(down):
    volumes = {OLD: ["shop_data"], NEW: ["shop_data"]}
    said, remainder = down("image: plain, volumes: ['data:/data']", volumes)
    assert volumes == {OLD: ["shop_data"], NEW: []}
    assert f"docker --host {OLD} volume rm shop_data" in said
    assert remainder.engines == (OLD,)


def test_another_engine_that_is_unreachable_is_remembered_and_prevents_nothing(down):
    volumes = {OLD: None, NEW: ["shop_data"]}
    said, remainder = down("image: plain, volumes: ['data:/data']", volumes)
    assert volumes[NEW] == []
    assert f"kept any volumes in the engine at {OLD}" in said
    assert remainder.engines == (OLD,)


@pytest.mark.parametrize(
    ("service", "is_kept"),
    [
        ("image: database", False),
        ("image: not-pulled", False),
        ("image: plain, volumes: [/data/]", False),
        ("image: plain", True),
        ("image: database, tmpfs: [/data]", True),
        ("image: database, volumes: ['./data:/data']", True),
        ("image: not-pulled, volumes: ['data:/data']", True),
    ],
)
def test_an_anonymous_volume_is_deleted_only_if_the_files_mount_it(down, service, is_kept):
    volumes = {NEW: [ANONYMOUS]}
    down(service, volumes)
    assert bool(volumes[NEW]) == is_kept
