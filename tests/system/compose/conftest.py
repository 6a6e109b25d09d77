from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.system.cluster.real_cluster import ended
from tests.system.compose.runner import Project


@pytest.fixture
def project(tmp_path: Path, engine: OwnEngine) -> Iterator[Project]:
    """A project with an empty `out/log`, which its containers can mount to say what they did."""
    (tmp_path / "out").mkdir()
    (tmp_path / "out/log").touch()
    project = Project(tmp_path, engine)
    yield project
    project.run("down", "--volumes", "--timeout", "0", expect=None)
    ended(project)
