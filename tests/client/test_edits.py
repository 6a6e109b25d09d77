"""The search for the newest edit, which tells how long a reloader may still run the old code."""

import os
import time
from pathlib import Path

import pytest

from swarmtui.client.verdict.edits import seconds_since_edit
from tests.support.waiting import PATIENCE_S, wait_for


def changed_at(directory: Path) -> float:
    return time.time() - seconds_since_edit([str(directory)], PATIENCE_S)


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A project, once the file system's clock has moved on."""
    for name in ("shop/src/app.py", "shop/.git/index", "shop/.swarmtui/host.log", "library/code.py", "old.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    os.utime(tmp_path / "old.py", (0, 0))
    (tmp_path / "shop/src/library").symlink_to(tmp_path / "library")
    (tmp_path / "shop/src/circle").symlink_to(tmp_path / "shop")
    (tmp_path / "shop/src/broken").symlink_to(tmp_path / "missing")
    created_at = time.time()
    wait_for(lambda: time.time() > created_at + 0.05, "a later time")
    return tmp_path / "shop"


@pytest.mark.parametrize(
    ("change", "is_edit"),
    [
        pytest.param(lambda shop: (shop / "src/app.py").write_text("new"), True, id="written"),
        pytest.param(lambda shop: (shop / "src/app.py").unlink(), True, id="deleted"),
        pytest.param(lambda shop: (shop / "../old.py").rename(shop / "src/app.py"), True, id="replaced by an old one"),
        pytest.param(lambda shop: (shop / "../library/code.py").write_text("new"), True, id="behind a link"),
        pytest.param(lambda shop: (shop / "src/app.py").read_text(), False, id="read"),
        pytest.param(lambda shop: (shop / ".git/index").write_text("new"), False, id="Git's own"),
        pytest.param(lambda shop: (shop / ".swarmtui/host.log").write_text("new"), False, id="the cluster's own"),
    ],
)
def test_an_edit_is_found(project, change, is_edit):
    before = time.time()
    change(project)
    assert (changed_at(project) > before - 0.03) == is_edit


def test_a_search_that_runs_out_of_time_assumes_an_edit(project):
    assert seconds_since_edit([str(project)], limit_s=0) == 0
