"""`watch --no-up` on a real cluster that another command starts."""

import subprocess

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended


@pytest.mark.slow
@pytest.mark.cluster
def test_watch_waits_for_up_and_then_restarts_the_service(tmp_path):
    real = RealCluster(tmp_path)
    source, log = tmp_path / "app.txt", tmp_path / "watch.log"
    source.write_text("first")
    (tmp_path / "compose.yaml").write_text("services: {web: {command: sleep 300, develop: {watch: [app.txt]}}}")
    with log.open("w") as output:
        words = [*real.command, "-f", "compose.yaml", "--project-directory", ".", "watch", "--no-up"]
        watch = subprocess.Popen(words, cwd=tmp_path, env=real.environment, stdout=output, stderr=output)
    try:
        wait_for(lambda: "waiting for the project" in log.read_text(), "the note")
        assert not real.data.exists()
        real.run("up", "-d")
        wait_for(lambda: "watching web" in log.read_text(), "the start of the watch")
        source.write_text("second")
        wait_for(lambda: "restarted web" in log.read_text(), "the restart")
    finally:
        watch.terminate()
        watch.wait()
        ended(real)
