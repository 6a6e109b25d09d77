"""`up --foreground` ends with its cluster, and then starts and stops nothing."""

import os
import signal
import subprocess
from contextlib import contextmanager

import pytest

from swarmtui.datadir.host_info import running_host
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

FILE = "services: {web: {command: sh web.sh, stop_grace_period: 60s, develop: {watch: [web.sh]}}}"
PROGRAM = """
trap 'echo saving; while test -e busy; do sleep 0.1; done; exit 0' TERM
echo serving
sleep 300 &
wait
"""
EXIT_LIMIT_S = 60


def output(cluster):
    return (cluster.directory / "output").read_text()


@contextmanager
def running(cluster, *arguments, **streams):
    command = [*cluster.command, *arguments]
    with subprocess.Popen(command, cwd=cluster.directory, env=cluster.environment, **streams) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def foreground(cluster, *options):
    (cluster.directory / "compose.yaml").write_text(FILE)
    (cluster.directory / "web.sh").write_text(PROGRAM)
    with (
        (cluster.directory / "output").open("w") as file,
        running(cluster, "up", "--foreground", *options, stdout=file, stderr=file) as up,
    ):
        wait_for(lambda: "serving" in output(cluster) and " is up" in output(cluster), "the start")
        yield up


@pytest.mark.parametrize(
    ("options", "down_options", "code"),
    [
        ("", "", 0),
        ("--watch", "--volumes --yes", 0),
        ("--exit-code-from web", "", 1),
        ("--exit-code-from web", "--timeout 30", 1),
    ],
)
def test_down_ends_it(cluster, options, down_options, code):
    with foreground(cluster, *options.split()) as up:
        cluster.run("down", *down_options.split())
        assert up.wait(EXIT_LIMIT_S) == code
    assert output(cluster).endswith(" is down\n")
    assert running_host(cluster.data) is None
    assert not (cluster.data / "exited").exists()
    assert cluster.data.exists() == ("--volumes" not in down_options)


def test_the_output_is_shown_until_the_tasks_have_stopped(cluster):
    busy = cluster.directory / "busy"
    busy.touch()
    with foreground(cluster) as up, running(cluster, "down") as down:
        wait_for(lambda: "saving" in output(cluster), "the task's last line")
        assert up.poll() is None
        busy.unlink()
        assert down.wait(EXIT_LIMIT_S) == 0
        assert up.wait(EXIT_LIMIT_S) == 0


def test_it_does_not_stop_the_cluster_of_a_later_up(cluster):
    with foreground(cluster) as up:
        up.send_signal(signal.SIGSTOP)
        cluster.run("down")
        cluster.run("up", "-d")
        up.send_signal(signal.SIGTERM)
        up.send_signal(signal.SIGCONT)
        up.wait(EXIT_LIMIT_S)
    cluster.wait_running("web", 1)


def test_it_fails_if_the_host_is_killed(cluster):
    with foreground(cluster) as up:
        os.kill(running_host(cluster.data).pid, signal.SIGKILL)
        assert up.wait(EXIT_LIMIT_S) == 1
    assert "stopped unexpectedly" in output(cluster)
    assert running_host(cluster.data) is None


def test_neither_a_lost_quorum_nor_a_deleted_address_file_ends_it(cluster):
    with foreground(cluster) as up:
        (cluster.data / "host.json").unlink()
        wait_for((cluster.data / "host.json").exists, "the restored file")
        cluster.run("kill", "--yes", "n1")
        cluster.run("start", "n1")
        cluster.run("up", "-d")
        wait_for(lambda: output(cluster).count("serving") > 1, "the output of the next task")
        assert up.poll() is None
