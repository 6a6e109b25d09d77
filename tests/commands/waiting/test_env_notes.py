"""The warning about services that run with outdated `.env` values, checked against real processes."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmtui.commands.waiting.env_notes import outdated_env_notes
from swarmtui.objects.moved_ports.table import MovedPort, PortTable
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, ServiceSpec, TaskSpec
from swarmtui.objects.states import TaskState


@pytest.fixture
def pid() -> Iterator[int]:
    """A process that runs with DATABASE=old, HOST=here and DB_PORT=100."""
    env = {**os.environ, "DATABASE": "old", "HOST": "here", "DB_PORT": "100", "SWARMTUI_SERVICE": "web"}
    process = subprocess.Popen([sys.executable, "-c", "print(flush=True); input()"], env=env, stdin=-1, stdout=-1)
    assert process.stdout is not None
    process.stdout.readline()
    yield process.pid
    process.communicate(b"\n")


def notes(env_file: Path, pid: int, *, started_at: float = 0.0, env: tuple[str, ...] = ()) -> list[str]:
    spec = ServiceSpec("web", task_template=TaskSpec(ContainerSpec(args=("x",), env=env)))
    status = TaskStatus(TaskState.RUNNING, timestamp=started_at, pid=pid)
    task = Task(id="t", service_id="w", service_name="web", status=status)
    return outdated_env_notes(env_file, [Service(id="w", spec=spec)], {"w": [task]})


def test_a_changed_value_is_named_with_the_command_that_applies_it(tmp_path, pid):
    env_file = tmp_path / ".env"
    assert notes(env_file, pid) == []
    env_file.write_text("DATABASE=old\nURL=http://${HOST}\n")
    assert notes(env_file, pid) == [
        "web is running with outdated values from .env (URL); apply the new ones with: swarmtui restart web"
    ]
    env_file.write_text("DATABASE=new\nHOST=here\n")
    assert "(DATABASE)" in notes(env_file, pid)[0]
    assert notes(env_file, pid, started_at=time.time() + 60) == []  # started after the file changed
    assert notes(env_file, pid, env=("DATABASE=mine",)) == []  # the service's own value wins


def test_one_command_applies_the_change_to_all_services(tmp_path, pid):
    (tmp_path / ".env").write_text("DATABASE=new\n")
    services = [Service(id=name, spec=ServiceSpec(name)) for name in ("worker", "stopped", "web")]
    task = Task(id="t", service_id="web", service_name="web", status=TaskStatus(TaskState.RUNNING, pid=pid))
    (note,) = outdated_env_notes(tmp_path / ".env", services, {"web": [task], "worker": [task], "stopped": []})
    assert note.startswith("web, worker are running with outdated values from .env (DATABASE);")
    assert note.endswith("swarmtui restart web worker")


@pytest.mark.parametrize(("new_port", "note_count"), [(100, 0), (200, 1)])
def test_a_value_is_compared_with_its_moved_port(tmp_path, pid, new_port, note_count):
    (tmp_path / ".env").write_text("DB_PORT=5432\n")
    status = TaskStatus(TaskState.RUNNING, timestamp=time.time() + 60, pid=pid)
    tasks = {"web": [Task(id="t", service_id="web", service_name="web", status=status)]}
    table = PortTable(changes=(MovedPort("db", 5432, new_port),))
    services = [Service(id="web", spec=ServiceSpec("web"))]
    assert len(outdated_env_notes(tmp_path / ".env", services, tasks, moved_ports=table)) == note_count


def test_rewriting_the_same_values_causes_no_warning(tmp_path, pid):
    (tmp_path / ".env").write_text("DATABASE=old\n# a comment\n")
    assert notes(tmp_path / ".env", pid) == []


@pytest.mark.parametrize("last_line", ["q7LxHunter==", "q7LxHunter2="])
def test_the_last_line_of_a_wrapped_secret_is_not_shown_as_a_name(tmp_path, pid, last_line):
    (tmp_path / ".env").write_text(f"KEY=Zm9vYmFy\n{last_line}\n")
    assert "(KEY)" in notes(tmp_path / ".env", pid)[0]
