"""Stored paths follow a moved project, and `down --volumes` asks before deleting data that no file can recreate."""

import os
import pty
import subprocess
import sys

import pytest

from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

IN_FOREGROUND = "import os, sys; os.login_tty(0); os.execv(sys.argv[1], sys.argv[1:])"


def test_tasks_of_a_moved_or_copied_project_use_its_new_directory(cluster: RealCluster) -> None:
    first, moved, copy = (cluster.directory / name for name in ("first", "moved", "copy"))
    script = "touch {{.Service.Name}}.ran; exec sleep 300"

    def run_both() -> None:
        files = [cluster.directory / "app" / name for name in ("shop_w.ran", "absolute.ran")]
        wait_for(lambda: all(file.exists() for file in files), "both tasks to write here")
        cluster.run("down")
        for file in files:
            file.unlink()
        assert not list(first.parent.glob("*/app/*.ran"))

    (first / "app").mkdir(parents=True)
    (first / "app" / "compose.yaml").write_text(f"services: {{w: {{command: [sh, -c, '{script}']}}}}")
    cluster.directory = first
    cluster.up(managers=1)
    cluster.run("stack", "deploy", "-d", "-c", "app/compose.yaml", "shop")
    # 0.5.0 stored a stack's directory like this.
    cluster.run("service", "create", "-d", "--name=absolute", f"--workdir={first / 'app'}", "--", "sh", "-c", script)
    run_both()
    cluster.directory = first.rename(moved)
    (first / "app").mkdir(parents=True)  # as a new checkout in the old place
    cluster.run("up", "-d")
    run_both()
    subprocess.run(["cp", "-a", moved, copy], check=True)
    cluster.directory = copy
    cluster.run("up", "-d")
    run_both()


def decline_down(cluster: RealCluster) -> str:
    """Run `down --volumes` on a terminal, answer "n", and return the screen's text."""
    ours, theirs = pty.openpty()
    try:
        os.write(ours, b"n\n")
        command = [sys.executable, "-c", IN_FOREGROUND, *cluster.command, "down", "--volumes"]
        subprocess.run(command, stdin=theirs, cwd=cluster.directory, env=cluster.environment, timeout=60, check=False)
        return " ".join(os.read(ours, 65536).decode().split())
    finally:
        os.close(ours)
        os.close(theirs)


def test_down_volumes_asks_only_about_data_that_no_file_recreates(cluster: RealCluster) -> None:
    first = cluster.directory = cluster.directory / "first"
    first.mkdir()
    (first / "token").write_text("t")
    (first / "compose.yaml").write_text(
        "services: {web: {command: sleep 300, secrets: [token]}}\nsecrets: {token: {file: token}}"
    )
    cluster.run("up", "-d")
    assert "Delete them?" not in decline_down(cluster)
    assert not cluster.data.exists()

    cluster.run("up", "-d")
    cluster.run("kv", "put", "orders", "1")
    cluster.run("secret", "create", "password", "token")
    cluster.run("service", "create", "-d", "--name", "mine", "--", "sleep", "300")
    question = "1 key (orders); 1 secret (password); 1 service (mine) Delete them?"
    assert question in decline_down(cluster)
    cluster.run("down")
    assert question in decline_down(cluster)
    cluster.directory = first.with_name("copy")
    subprocess.run(["cp", "-a", first, cluster.directory], check=True)
    assert question in decline_down(cluster)
    assert cluster.data.exists()
    cluster.run("down", "--volumes")  # without a terminal there is no prompt
    assert not cluster.data.exists()
