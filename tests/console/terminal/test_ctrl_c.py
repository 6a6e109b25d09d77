"""Ctrl-C in the console that `up` opened, on a real terminal."""

import pytest

from tests.console.support.real_terminal import on_terminal
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


def test_ctrl_c_leaves_the_project_running_or_stops_it(tmp_path):
    cluster = RealCluster(tmp_path)
    (cluster.directory / "Procfile").write_text("idle: sleep 1000\n")
    try:
        with on_terminal(cluster, "up", 120, 35) as terminal:
            terminal.type("", "q quit")
            terminal.type("\x03q", "keeps running")
        cluster.wait_running("idle", 1)
        with on_terminal(cluster, "up", 120, 35) as terminal:
            terminal.type("", "q quit")
            terminal.type("\x03", "Stop it (s)")
            terminal.type("\x03", "is down")
        assert "stopped" in cluster.run("ls").stdout
    finally:
        ended(cluster)
