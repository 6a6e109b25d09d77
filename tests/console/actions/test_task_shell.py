"""Tests lending the terminal to a shell in a task's environment or container."""

import pytest

from tests.console.support.real_terminal import on_terminal
from tests.support.real_engine.container_engine import IMAGE, own_engine, why_unavailable
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.release]


def test_a_shell_ends_with_its_task(tmp_path):
    cluster = RealCluster(tmp_path)
    (cluster.directory / "Procfile").write_text("idle: sleep 1000\n")
    try:
        with on_terminal(cluster, "up", 120, 35, SHELL="/bin/sh") as terminal:
            terminal.type("", "1 running")
            terminal.type("E", "exit returns to the console")
            terminal.type("trap '' TERM; stty raw; echo in=$SWARMTUI_SERVICE\r", "in=idle")
            cluster.run("kill", "idle.1")
            terminal.type("", "idle.1 exited", "\nenter returns")
            terminal.type("\r", "Output: idle")
    finally:
        ended(cluster)


@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_a_container_has_its_usage_and_a_shell_with_a_terminal(tmp_path):
    cluster = RealCluster(tmp_path)
    (cluster.directory / "compose.yaml").write_text(
        f"services: {{db: {{image: {IMAGE}, command: sleep 1000, stop_signal: SIGKILL}}}}"
    )
    with own_engine() as engine:
        cluster.environment["DOCKER_HOST"] = engine.address
        try:
            with on_terminal(cluster, "up", 120, 35) as terminal:
                terminal.type("", "1 running")
                terminal.type("E", "/ # ")
                terminal.type("test -t 0 && echo is=$((6 * 7))\r", "=42")
                cluster.run("kill", "db.1")
                terminal.type("", "enter returns")
                terminal.type("\r", "━ Services")
        finally:
            ended(cluster)
