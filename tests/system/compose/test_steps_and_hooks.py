"""The images, addresses and output of steps and hooks, compared with Docker Compose wherever it can run the case."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.system.cluster.real_cluster import ended
from tests.system.compose.runner import Project, why_no_compose

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose()),
]

BOX = {
    "image": "box:1",
    "pull_policy": "never",
    "command": "sleep 300",
    "stop_signal": "SIGKILL",
    "volumes": ["./out:/out"],
}


@pytest.fixture
def project(tmp_path: Path, engine: OwnEngine) -> Iterator[Project]:
    (tmp_path / "out").mkdir()
    (tmp_path / "out/log").touch()
    project = Project(tmp_path, engine)
    yield project
    project.run("down", "--volumes", "--timeout", "0", expect=None)
    ended(project)


def write(project: Project, services: dict[str, object], **keys: object) -> None:
    (project.directory / "compose.yaml").write_text(json.dumps({"services": services, **keys}))


def test_config_lists_the_same_images_as_compose(project: Project) -> None:
    write(project, {"web": {**BOX, "pre_start": [{"image": "tool:1"}, {"command": "true"}]}})
    assert project.run("config", "--images").stdout.split() == ["box:1", "tool:1"]
    assert set(project.compose("config", "--images").split()) == {"box:1", "tool:1"}
