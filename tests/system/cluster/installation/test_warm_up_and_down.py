"""`up` and `down` print the same and exit alike in the warm process and in their own."""

import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import psutil
import pytest

from tests.cli.patient_start import MARKER_VARIABLE
from tests.support.real_engine.container_engine import IMAGE
from tests.support.waiting import PATIENCE_S, wait_for
from tests.system.cluster.real_cluster import RealCluster, ended, is_alive

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(sys.platform != "linux", reason="commands are ordinary processes elsewhere"),
]

FILE = """
name: shop
services:
  web:
    environment: {COLOUR: "${COLOUR:-red}", SIZE: "${UNSET}"}
    stop_grace_period: 10m
    x-swarmtui: {command: [sh, web.sh]}
"""
CHECKED_FILE = FILE + "    healthcheck: {test: touch checked && false, start_period: 10m}\n"
PROGRAM = 'echo "$COLOUR" > colour; exec sleep 1000'
STUBBORN_PROGRAM = "trap 'touch stopping' TERM; until [ -e may-stop ]; do sleep 0.1; done"
PROGRESS = re.compile(r"^(web|cluster shop|nodes): .*\n", re.MULTILINE)  # which of these lines appear depends on timing


class Case(NamedTuple):
    line: str  # for the shell, with $S for swarmtui
    exit_code: int
    is_warm: bool
    files: dict[str, str] = frozendict()  # written first
    colour: str = ""  # which the program has afterwards
    interrupted_at: str = ""  # a file whose creation is followed by Ctrl-C


CASES = (
    Case("$S up -d", 0, False, {"compose.yaml": FILE, "web.sh": PROGRAM}, "red"),
    Case("$S up -d", 0, True),
    Case("mkdir below; cd below; $S up --wait --format json", 0, True),
    Case("COLOUR=green $S up -d", 0, True, colour="green"),
    Case("mkfifo .env; echo COLOUR=blue > .env & $S up -d", 0, False, colour="blue"),
    Case("rm .env; COLOUR=pink $S up -d -f - < compose.yaml", 0, False, colour="pink"),
    Case("$S up -d missing", 1, True),
    Case("$S up -d", 1, True, {"compose.yaml": "services: ["}),
    Case("$S up --wait", 1, True, {"compose.yaml": FILE, "web.sh": "echo broken; exit 3"}),
    Case("$S up --wait", 130, True, {"compose.yaml": CHECKED_FILE, "web.sh": PROGRAM}, interrupted_at="checked"),
    Case("$S down", 0, True),
    Case("$S up -d", 0, False, {"compose.yaml": FILE, "web.sh": STUBBORN_PROGRAM}),
    Case("$S down", 130, True, interrupted_at="stopping"),
    Case("$S down -v --timeout 0", 0, True),
    Case("$S down", 0, False),
)


@contextmanager
def project(directory: Path, *, has_warm_process: bool) -> Iterator[RealCluster]:
    directory.mkdir()
    with tempfile.TemporaryDirectory() as runtime:  # `tmp_path` is too long for a socket
        cluster = RealCluster(directory)
        cluster.environment |= {
            "S": f"exec {sys.executable} -m tests.cli.patient_start",
            "SWARMTUI_WARM": str(int(has_warm_process)),
            "XDG_RUNTIME_DIR": runtime,
            "XDG_STATE_HOME": f"{directory}.state",
            MARKER_VARIABLE: f"{runtime}/ran-in-own-process",
        }
        try:
            yield cluster
        finally:
            (directory / "may-stop").touch()
            ended(cluster)


def start(cluster: RealCluster, line: str) -> subprocess.Popen[str]:
    """Start a line of the shell, whose last command replaces the shell."""
    line = re.sub(r"(\w+=\w+) \$S", r"export \1; $S", line)
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    return subprocess.Popen(
        ["bash", "-c", line],
        cwd=cluster.directory,
        env=cluster.environment,
        text=True,
        process_group=0,  # like a shell's job; SIGTSTP has no effect in an orphaned group, which ours may be
        **streams,
    )


def play(cluster: RealCluster, case: Case) -> tuple[str, str]:
    """Run the case, check it, and return its output."""
    directory = cluster.directory
    marker = Path(cluster.environment[MARKER_VARIABLE])
    marker.unlink(missing_ok=True)
    for name, text in case.files.items():
        (directory / name).write_text(text)
    with start(cluster, case.line) as process:
        try:
            if case.interrupted_at:
                wait_for((directory / case.interrupted_at).exists, case.interrupted_at)
                process.send_signal(signal.SIGINT)
            output, errors = process.communicate(timeout=3 * PATIENCE_S)
        finally:
            process.kill()
    assert process.returncode == case.exit_code, (case, output, errors)
    assert marker.exists() != (case.is_warm and cluster.environment["SWARMTUI_WARM"] == "1"), case
    if case.colour:
        wait_for(lambda: (directory / "colour").read_text() == f"{case.colour}\n", case.colour)
    return output.replace(str(directory), "."), PROGRESS.sub("", errors).replace(str(directory), ".")


def play_all(directory: Path, has_warm_process: bool) -> list[tuple[str, str, str]]:
    with project(directory, has_warm_process=has_warm_process) as cluster:
        return [(case.line, *play(cluster, case)) for case in CASES]


def test_each_case_has_the_same_result_on_both_paths(tmp_path):
    with ThreadPoolExecutor() as pool:
        warm, cold = pool.map(play_all, (tmp_path / "warm", tmp_path / "cold"), (True, False))
    assert warm == cold


def test_down_also_ends_a_cluster_that_runs_in_the_foreground(tmp_path):
    with project(tmp_path / "shop", has_warm_process=True) as cluster:
        (cluster.directory / "Procfile").write_text("worker: touch started; exec sleep 1000\n")
        with start(cluster, f"{MARKER_VARIABLE}={os.devnull}; $S up --foreground") as foreground:
            try:
                wait_for((cluster.directory / "started").exists, "the task")
                assert play(cluster, Case("$S down", 0, True))[0] == "shop is down\n"
                foreground.communicate(timeout=PATIENCE_S)
            finally:
                foreground.kill()


def test_a_down_that_is_suspended_until_the_cluster_has_stopped_finishes_when_it_is_resumed(tmp_path):
    with project(tmp_path / "shop", has_warm_process=True) as cluster:
        play(cluster, Case("$S up -d", 0, False, {"compose.yaml": FILE, "web.sh": STUBBORN_PROGRAM}))
        host = psutil.Process(cluster.host_pid())
        host_and_fork_server = [host, *host.children()]
        with start(cluster, "$S down -v") as down:
            try:
                wait_for((cluster.directory / "stopping").exists, "the stop signal")
                down.send_signal(signal.SIGTSTP)
                wait_for(lambda: psutil.Process(down.pid).status() == psutil.STATUS_STOPPED, "the suspension")
                (cluster.directory / "may-stop").touch()
                wait_for(lambda: not any(map(is_alive, host_and_fork_server)), "the cluster's exit")
                down.send_signal(signal.SIGCONT)
                output, errors = down.communicate(timeout=PATIENCE_S)
            finally:
                down.kill()
        assert down.returncode == 0, (output, errors)
        assert not cluster.data.exists()


def test_a_build_or_a_pull_runs_in_the_users_process_and_earlier_notes_are_printed_once(tmp_path, engine):
    file = 'services: {web: {build: ., command: "sleep 1000", stop_signal: SIGKILL, environment: {A: "${UNSET}"}}}'
    with project(tmp_path / "shop", has_warm_process=True) as cluster:
        cluster.environment["DOCKER_HOST"] = engine.address
        play(cluster, Case("$S up -d", 0, False, {"compose.yaml": file, "Dockerfile": f"FROM {IMAGE}\n"}))
        play(cluster, Case("$S up --wait", 0, True))
        output, errors = play(cluster, Case("$S up --wait", 0, False, {"Dockerfile": f"FROM {IMAGE}\nENV B=1\n"}))
        assert output.count("building web") == 1
        assert errors.count("UNSET") == 1
        pulled_file = f"services: {{web: {{image: '{IMAGE}'}}}}"
        play(cluster, Case("$S up -d --pull always", 1, False, {"compose.yaml": pulled_file}))
