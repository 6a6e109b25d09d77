"""Fixtures that run the real CLI on cluster directories, up to the point where it would use a cluster."""

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.commands.workspace.selection.idle_shell import Outcome, make_cluster, project
from tests.commands.workspace.selection.idle_shell import shell as shell


@pytest.fixture
def shop(tmp_path: Path, shell: Callable[..., Outcome]) -> Path:
    """A Compose project with a cluster and the service `db`."""
    base = project(tmp_path / "shop", "db")
    make_cluster(base, "compose.yaml")
    return base
