"""An image is looked up for the service's `platform`, so that a variant that is present is not pulled again."""

import json
from contextlib import aclosing
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest

from swarmtui.agent.containers.images import ensure_images
from swarmtui.agent.task.executor import TaskRejected, ignore_progress
from swarmtui.engine.api import Engine
from swarmtui.engine.image_platform import parse_platform
from swarmtui.objects.specs import ContainerSpec
from tests.agent.canned_engine import canned_engine, json_response


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("linux/arm/v7", {"os": "linux", "architecture": "arm", "variant": "v7"}),
        ("x86_64", {"os": "linux", "architecture": "amd64"}),
        ("linux", {}),
        ("", {}),
    ],
)
def test_a_platform_is_read_as_docker_reads_it(text: str, expected: dict[str, str]) -> None:
    assert parse_platform(text) == expected


@pytest.mark.parametrize(("version", "prefix"), [("1.51", "/v1.49"), ("1.48", "")])
async def test_the_platform_is_sent_to_an_engine_that_knows_it(tmp_path: Path, version: str, prefix: str) -> None:
    async with canned_engine(tmp_path) as (fake, address), aclosing(Engine(address)) as engine:
        fake.responses["GET /version"] = json_response({"ApiVersion": version})
        fake.responses[f"GET {prefix}/images/db:1/json"] = json_response({"Id": "variant", "Architecture": "amd64"})
        image = await ensure_images(engine, ContainerSpec("db:1", platform="linux/amd64"), {}, ignore_progress)
    assert image["Id"] == "variant"
    sent = parse_qs(urlsplit(fake.requests[-1].split()[1]).query).get("platform", [])
    assert list(map(json.loads, sent)) == ([{"os": "linux", "architecture": "amd64"}] if prefix else [])


async def test_asking_for_a_platform_leaves_the_version_of_later_requests(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address), aclosing(Engine(address)) as engine:
        fake.responses["GET /version"] = json_response({"ApiVersion": "1.51"})
        await engine.image("db:1", "linux/amd64")
        await engine.image("db:1")
    assert fake.targets[-1] == "/v1.41/images/db:1/json"


async def test_a_failed_pull_names_the_platform(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address), aclosing(Engine(address)) as engine:
        fake.responses["GET /version"] = json_response({"ApiVersion": "1.41"})
        fake.responses["GET /images/db:1/json"] = json_response({"Architecture": "amd64"})
        with pytest.raises(TaskRejected, match="cannot pull image db:1 for linux/arm64: "):
            await ensure_images(engine, ContainerSpec("db:1", platform="linux/arm64"), {}, ignore_progress)
