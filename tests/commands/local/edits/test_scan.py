"""Which files count as an edit for a service."""

import shutil
from pathlib import Path

import pytest

from swarmtui.commands.local.edits.scan import find_newest_edits
from swarmtui.objects.manifest import Manifest
from swarmtui.project.cluster_file import parse_project
from swarmtui.project.file_text import FileText
from tests.support.waiting import wait_for

MANIFEST = Manifest(id="c1", name="shop", profile="fast", created_at=0, nodes=())
PROCESS = "command: ./serve"
WATCHING = "command: ./serve, develop: {watch: [{path: src, action: restart, ignore: ['*.md']}, setup.cfg]}"
FILES = ("app.py", "src/lib.py", "setup.cfg", "data/PG_VERSION", "uploads/a.png", "init/a.sql", "../shared/lib.py")


class Project:
    def __init__(self, directory: Path, keys: str) -> None:
        self.directory = directory
        (directory / ".swarmtui").mkdir(parents=True)
        for name in FILES:
            self.write(name)
        (directory / ".gitignore").write_text("*.log\nuploads/\n")
        text = f"services: {{web: {{{keys}}}}}".replace("OUTSIDE", str(directory.parent / "shared"))
        self._file = parse_project([FileText("compose.yaml", text)], environment={}, name="shop")
        self._newest_edit()
        self._started_at = self._next_tick()

    def write(self, name: str) -> None:
        (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / name).write_text("text")

    def edited_name(self) -> str:
        edit = self._newest_edit()
        return Path(edit.path).name if edit is not None and edit.time >= self._started_at else ""

    def _newest_edit(self):
        files = [self.directory / "compose.yaml"]
        return find_newest_edits(self._file, files, self.directory / ".swarmtui", MANIFEST).get("web")

    def _next_tick(self) -> float:
        """Return a time of the file system that is later than all writes so far."""
        clock = self.directory / ".swarmtui/clock"

        def read() -> float:
            clock.touch()
            return clock.stat().st_ctime

        earlier = read()
        wait_for(lambda: read() > earlier, "the next tick")
        return read()


def mounting(source: str, target: str = "/app") -> str:
    return f"build: ., volumes: ['{source}:{target}']"


@pytest.mark.parametrize(
    ("keys", "written", "counts"),
    [
        (PROCESS, "app.py", True),
        (PROCESS, "new/module.py", True),
        (PROCESS, "compose.yaml", False),
        (PROCESS, "server.log", False),
        (PROCESS, "uploads/b.png", False),
        (PROCESS, ".app.py.swp", False),
        (PROCESS, "__pycache__/app.pyc", False),
        (PROCESS, "node_modules/a/index.js", False),
        (PROCESS, "data/base/1", False),
        (PROCESS, "dump.rdb", False),
        (PROCESS, "app.sqlite3-journal", False),
        (PROCESS, "../shared/lib.py", False),
        (f"{PROCESS}, working_dir: ../shared", "../shared/lib.py", True),
        (WATCHING, "src/lib.py", True),
        (WATCHING, "setup.cfg", True),
        (WATCHING, "src/notes.md", False),
        (WATCHING, "app.py", False),
        ("build: .", "app.py", False),
        (mounting("."), "app.py", True),
        (mounting("./src"), "src/lib.py", True),
        (mounting("./src"), "app.py", False),
        (mounting("../shared"), "../shared/lib.py", True),
        (mounting("OUTSIDE"), "../shared/lib.py", False),
        (mounting("./uploads"), "uploads/b.png", False),
        (mounting("./data"), "data/journal", False),
        (mounting("./init", "/docker-entrypoint-initdb.d"), "init/a.sql", False),
    ],
)
def test_a_written_file_counts_if_the_service_can_read_it_as_code(tmp_path, keys, written, counts):
    project = Project(tmp_path / "shop", keys)
    assert project.edited_name() == ""
    project.write(written)
    assert project.edited_name() == (Path(written).name if counts else "")


def test_our_own_state_is_no_edit_even_if_it_lies_in_the_project(tmp_path, monkeypatch):
    project = Project(tmp_path / "shop", PROCESS)
    monkeypatch.setenv("XDG_STATE_HOME", str(project.directory / "state"))
    project.write("state/swarmtui/clusters/shop.json")
    assert project.edited_name() == ""
    project.write("state/machine.py")
    assert project.edited_name() == "machine.py"


def test_a_deletion_counts_at_every_later_scan(tmp_path):
    project = Project(tmp_path / "shop", PROCESS)
    shutil.rmtree(project.directory / "src")
    assert [project.edited_name(), project.edited_name()] == ["lib.py", "lib.py"]


def test_the_deletion_of_an_ignored_file_or_of_a_database_is_no_edit(tmp_path):
    project = Project(tmp_path / "shop", PROCESS)
    project.write("server.log")
    assert project.edited_name() == ""
    (project.directory / "server.log").unlink()
    shutil.rmtree(project.directory / "data")
    assert project.edited_name() == ""


def test_a_file_that_is_moved_here_with_an_old_date_counts(tmp_path):
    project = Project(tmp_path / "shop", PROCESS)
    (tmp_path / "shared/lib.py").replace(project.directory / "app.py")
    assert project.edited_name() == "app.py"
