"""Which mounts get a tmpfs over `.swarmtui/`, and where."""

import os
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from swarmtui.agent.containers.hidden_state import hidden_directories_exist, with_state_hidden
from swarmtui.engine.api import Engine
from swarmtui.engine.responses import Json

KERNEL = os.uname().release


@pytest.fixture
def shop(tmp_path: Path) -> Path:
    for project in ("shop", "shop/tests/e2e", "blog"):
        (tmp_path / project / ".swarmtui").mkdir(parents=True)
    (tmp_path / "shop/src").mkdir()
    (tmp_path / "link").symlink_to("shop")
    return tmp_path / "shop"


def bind(source: Path, target: str, **options: str) -> Json:
    return {"Type": "bind", "Source": str(source), "Target": target, "BindOptions": options}


async def hidden(
    shop: Path, *mounts: Json, volume: Json | None = None, is_podman: bool = False, kernel: str = KERNEL
) -> Json:
    engine = AsyncMock(Engine, **{"volume.return_value": volume, "is_podman.return_value": is_podman})
    engine.version.return_value = {"KernelVersion": kernel}
    return await with_state_hidden(engine, {"Labels": {}, "HostConfig": {"Tmpfs": {}}}, mounts, shop / ".swarmtui")


@pytest.mark.parametrize(
    ("source", "projects"),
    [
        (".", {"", "/tests/e2e"}),
        ("../link", {"", "/tests/e2e"}),
        ("..", {"/shop", "/shop/tests/e2e", "/blog"}),
        ("src", set()),
        (".swarmtui", set()),
    ],
)
async def test_each_cluster_directory_below_the_source_is_covered(shop: Path, source: str, projects: set[str]) -> None:
    body = await hidden(shop, bind(shop / source, "/app/"))
    assert body["HostConfig"]["Tmpfs"].keys() == {f"/app{project}/.swarmtui" for project in projects}


async def test_the_clusters_own_directory_is_covered_however_deep_it_is(shop: Path) -> None:
    assert f"/host{shop}/.swarmtui" in (await hidden(shop, bind(Path("/"), "/host")))["HostConfig"]["Tmpfs"]


async def test_nothing_is_covered_in_the_root_of_a_vm(shop: Path) -> None:
    assert not (await hidden(shop, bind(Path("/"), "/host"), kernel="6.1.0-of-a-vm"))["HostConfig"]["Tmpfs"]


async def test_no_tmpfs_is_added_inside_another_mount_or_a_shared_one(shop: Path) -> None:
    anonymous = {"Type": "volume", "Source": "", "Target": "/app/tests"}
    mounts = (bind(shop, "/app"), bind(shop / ".swarmtui", "/app/.swarmtui"), anonymous)
    assert not (await hidden(shop, *mounts, bind(shop, "/shared", Propagation="rshared")))["HostConfig"]["Tmpfs"]


async def test_a_volume_that_is_bound_to_the_project_is_covered(shop: Path) -> None:
    volume = {"Driver": "local", "Options": {"o": "bind", "device": str(shop.parent)}}
    mount = {"Type": "volume", "Source": "code", "Target": "/v", "VolumeOptions": {"Subpath": "blog"}}
    assert (await hidden(shop, mount, volume=volume))["HostConfig"]["Tmpfs"].keys() == {"/v/.swarmtui"}


async def test_podman_does_not_copy_the_keys_into_the_tmpfs(shop: Path) -> None:
    body = await hidden(shop, bind(shop, "/app"), is_podman=True)
    assert "notmpcopyup" in body["HostConfig"]["Tmpfs"]["/app/.swarmtui"]


async def test_a_container_notices_that_a_covered_directory_is_gone(shop: Path) -> None:
    container = {"Config": await hidden(shop, bind(shop, "/app"))}
    assert hidden_directories_exist(container)
    (shop / "tests/e2e/.swarmtui").rmdir()
    assert not hidden_directories_exist(container)
