"""Create requests for engines that the tests do not run: recent ones, Docker Desktop, and those with SELinux."""

import errno
import os
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from swarmtui.agent.containers.options import create_container
from swarmtui.agent.containers.volumes import engine_mount
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER
from swarmtui.engine.networks import ensure_network
from swarmtui.engine.responses import Json
from swarmtui.objects.networks import NetworkSpec
from tests.objects.project_files import project

MANIFEST = Mock(id="c1", base_directory="..", project_directories={}, compose_project="", uses_compose_names=False)
MANIFEST.name = "shop"


@pytest.fixture
def engine() -> AsyncMock:
    return AsyncMock(Engine, address="unix:///engine.sock", **{"volume.return_value": None})


async def create(engine: AsyncMock, directory: Path, keys: str) -> Json:
    """Return the HostConfig that is sent for a service with these keys."""
    task = project(f"services: {{web: {{image: web, {keys}}}}}").services["web"].task_template
    task_env = Mock(
        manifest=MANIFEST, state_directory=directory / ".swarmtui", shell_variables={"DOCKER_CONFIG": str(directory)}
    )
    mounts = [engine_mount(mount, task_env) for mount in task.container_spec.mounts]
    config = {"Env": [], "HostConfig": {"Mounts": mounts, "Tmpfs": {}}}
    await create_container(engine, "web", config, task, task_env)
    return engine.create.call_args.args[1]["HostConfig"]


@pytest.mark.parametrize("code", [errno.EACCES, errno.EROFS])
async def test_a_source_that_the_user_cannot_create_is_left_to_the_engine(
    engine: AsyncMock, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    monkeypatch.setattr(os, "makedirs", Mock(side_effect=OSError(code, os.strerror(code))))
    host = await create(engine, tmp_path, "volumes: ['./data:/data:ro,rslave', '.:/project']")
    assert host["Binds"] == [f"{tmp_path}/data:/data:ro,rslave"]
    assert [mount["Target"] for mount in host["Mounts"]] == ["/project"]


async def test_a_volume_with_a_private_selinux_label_still_belongs_to_the_cluster(
    engine: AsyncMock, tmp_path: Path
) -> None:
    host = await create(engine, tmp_path, "volumes: ['data:/data:Z', 'other:/other:z']")
    assert [mount["Target"] for mount in host["Mounts"]] == ["/other"]
    name, options = engine.create_volume.call_args.args
    assert (host["Binds"], options) == ([f"{name}:/data:rw,Z"], {"Labels": {CLUSTER: "c1"}})


async def test_gw_priority_selects_the_api_version_that_has_it(engine: AsyncMock, tmp_path: Path) -> None:
    await create(engine, tmp_path, "networks: {default: {gw_priority: 1}}")
    engine.use_version.assert_awaited_once_with(48)


@pytest.mark.parametrize(
    "keys", ["volumes: ['./a:/a:ro']", "volumes: ['./a:/a:ro,z']", "mac_address: 02:42:ac:11:00:09"]
)
async def test_current_defaults_are_asked_for_but_not_required(engine: AsyncMock, tmp_path: Path, keys: str) -> None:
    engine.use_version.return_value = False
    await create(engine, tmp_path, keys)
    engine.use_version.assert_awaited_once_with(44)


async def test_a_network_without_ipv4_selects_the_api_version_that_has_it(engine: AsyncMock) -> None:
    engine.network.return_value, engine.use_version.return_value = None, False
    spec = NetworkSpec("six", enable_ipv4=False, enable_ipv6=True)
    await ensure_network(engine, spec, MANIFEST, "")
    assert [call[0] for call in engine.method_calls] == ["network", "use_version", "create_network"]
    engine.use_version.assert_awaited_once_with(48)
