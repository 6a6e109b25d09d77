"""A small project for `swarmtui.start`, and the check that it leaves nothing behind."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from urllib.request import urlopen

import psutil
import pytest

from tests.support.waiting import PATIENCE_S
from tests.system.cluster.real_cluster import RealCluster, ended, is_alive

WEB = """
services:
  web:
    command: [sh, -c, 'cp word "$$DATA" && exec python -m tests.support.web_server $$PORT "$$DATA"']
    environment: {DATA: '{{.Volume "data"}}'}
    ports: ["${WEB_PORT:-0}:auto"]
    healthcheck: {http: /word, interval: 100ms, start_period: 30s, start_interval: 100ms}
    restart: always
"""


@pytest.fixture
def project(cluster: RealCluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[RealCluster]:
    """Write a project into the current directory, and afterwards assert that no temporary cluster remains."""
    monkeypatch.setenv("XDG_STATE_HOME", cluster.environment["XDG_STATE_HOME"])
    monkeypatch.chdir(cluster.directory)
    Path("compose.yaml").write_text(WEB)
    Path("word").write_text("hello")
    yield cluster
    left, running = temporary_directories(cluster), temporary_processes(cluster)
    for directory in left:
        ended(RealCluster(directory))
    assert (left, running) == ([], [])


def temporary_directories(project: RealCluster) -> list[Path]:
    return list(project.directory.glob("state/swarmtui/temporary/*/"))


def temporary_processes(project: RealCluster) -> list[psutil.Process]:
    """Return the hosts, nodes and tasks of all temporary clusters."""
    found = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            words = (*process.cmdline(), process.environ().get("SWARMTUI_TASK_DIR", ""))
            if any(f"{project.directory}/state/swarmtui/temporary" in word for word in words):
                found.append(process)
    return list(filter(is_alive, found))


def page(address: str) -> str:
    with urlopen(f"http://{address}/word", timeout=PATIENCE_S) as answer:
        return answer.read().decode().strip()
