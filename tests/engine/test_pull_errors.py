"""A failed pull or an unusable engine address is reported with its cause."""

from pathlib import Path

import pytest

from swarmtui.agent.containers.images import ensure_images
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.api import Engine
from swarmtui.objects.specs import ContainerSpec
from tests.agent.canned_engine import canned_engine, json_response


@pytest.mark.parametrize(
    ("script", "cause"),
    [
        ("echo the keychain is locked; exit 1", "docker-credential-test failed: the keychain is locked; denied"),
        ("echo a password", "docker-credential-test failed: invalid response; denied"),
        ("echo credentials not found in native keychain; exit 1", "denied"),
    ],
)
async def test_a_failed_pull_names_a_failed_credential_helper(tmp_path: Path, script: str, cause: str) -> None:
    (tmp_path / "config.json").write_text('{"credsStore": "test"}')
    helper = tmp_path / "docker-credential-test"
    helper.write_text(f"#!/bin/sh\n{script}\n")
    helper.chmod(0o755)
    environment = {"DOCKER_CONFIG": str(tmp_path), "PATH": str(tmp_path)}
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses["POST /images/create"] = json_response({"errorDetail": {"message": "denied"}})
        with pytest.raises(TaskRejected) as rejected:
            await ensure_images(Engine(address), ContainerSpec("private"), environment, lambda *_, **__: None)
    assert str(rejected.value) == f"cannot pull image private: {cause}"


def test_a_request_for_tls_is_refused() -> None:
    with pytest.raises(NoEngine, match="DOCKER_TLS_VERIFY is set, but TLS is not supported"):
        find_engine({"DOCKER_HOST": "tcp://127.0.0.1:2376", "DOCKER_TLS_VERIFY": "1"})
    assert find_engine({"DOCKER_HOST": "unix:///d.sock", "DOCKER_TLS_VERIFY": "1"}) == "unix:///d.sock"
