"""`run` of a container behaves like the program itself: its streams, signals and exit code."""

import json
import os
import pty
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
import tomli_w

from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.system.cluster.real_cluster import PATIENCE_S, RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


@pytest.fixture
def project(cluster: RealCluster, engine: OwnEngine) -> Iterator[RealCluster]:
    cluster.environment["DOCKER_HOST"] = engine.address
    services = {"tool": {"image": IMAGE}, "web": {"image": IMAGE, "volumes": ["deps:/deps"], "command": "ls /deps"}}
    (cluster.directory / "compose.yaml").write_text(json.dumps({"services": services, "volumes": {"deps": {}}}))
    yield cluster
    assert engine.names() == []


@contextmanager
def running(project: RealCluster, script: str, **streams: int) -> Iterator[subprocess.Popen[bytes]]:
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE) | streams
    command = [*project.command, "run", "tool", "sh", "-c", script]
    with subprocess.Popen(command, cwd=project.directory, env=project.environment, **streams) as run:
        try:
            yield run
        finally:
            run.kill()


@pytest.mark.parametrize("name", ["TERM", "INT", "HUP"])
def test_a_signal_reaches_the_program_and_its_exit_code_is_returned(project: RealCluster, name: str) -> None:
    with running(project, f"trap 'echo stopping; exit 7' {name}; echo began; sleep 300 & wait") as run:
        assert run.stdout.readline() == b"began\n"
        run.send_signal(signal.Signals[f"SIG{name}"])
        assert (run.communicate(timeout=PATIENCE_S)[0], run.returncode) == (b"stopping\n", 7)


def test_the_third_interrupt_kills_the_program(project: RealCluster) -> None:
    with running(project, "trap 'echo again' INT; echo again; while :; do sleep 300 & wait; done") as run:
        for _ in range(3):
            assert run.stdout.readline() == b"again\n"
            run.send_signal(signal.SIGINT)
        assert run.wait(PATIENCE_S) == 128 + signal.SIGKILL


def test_binary_input_and_both_outputs_pass_unchanged(project: RealCluster) -> None:
    data = bytes(range(256)) * 20_000 + b"\x10\x11"  # ends with Docker's detach keys
    with running(project, "cat; echo complaint >&2; exit 3") as run:
        assert (run.communicate(data, PATIENCE_S), run.returncode) == ((data, b"complaint\n"), 3)


def test_a_closed_output_ends_the_program(project: RealCluster) -> None:
    with running(project, "while :; do echo more; done") as run:
        run.stdout.readline()
        run.stdout.close()
        assert run.wait(PATIENCE_S) == 128 + signal.SIGPIPE


def test_a_terminal_passes_ctrl_c_as_a_key(project: RealCluster) -> None:
    ours, theirs = pty.openpty()
    script = "trap 'exit 5' INT; test -t 0 && echo ready; sleep 300 & wait"
    with open(ours, "r+b", buffering=0) as terminal, running(project, script, stdin=theirs, stdout=theirs) as run:
        os.close(theirs)
        assert terminal.readline().strip() == b"ready"
        terminal.write(b"\x03")
        assert run.wait(PATIENCE_S) == 5


def test_the_first_run_creates_the_volumes_that_up_uses(project: RealCluster) -> None:
    assert project.run("run", "web", "touch", "/deps/library").stdout == ""
    assert not (project.data / "host.json").exists()
    assert "library" in project.run("up", "--exit-code-from", "web", "web").stdout
    project.run("down", "--volumes")


def test_run_has_the_first_slot_but_not_its_host_name(project: RealCluster) -> None:
    tool = {"image": IMAGE, "hostname": "db-{{.Task.Slot}}", "environment": {"SLOT": "{{.Task.Slot}}"}}
    (project.directory / "cluster.toml").write_text(
        tomli_w.dumps({"services": {"db": tool | {"runtime": "container"}}})
    )
    slot, host = project.run("run", "db", "sh", "-c", "echo $SLOT; hostname").stdout.split()
    assert slot == "1"
    assert host != "db-1"


@pytest.mark.parametrize("runtime", [{"image": IMAGE}, {}], ids=["container", "process"])
def test_an_interrupted_job_that_exits_with_0_does_not_lead_to_the_next(project: RealCluster, runtime: dict) -> None:
    script = "trap 'exit 0' TERM; echo began; sleep 300 & wait"
    job = {**runtime, "triggers": {"manual": True}}
    jobs = {
        "migrate": {**job, "command": ["sh", "-c", script]},
        "seed": {**job, "command": "echo seeded", "depends_on": ["migrate"]},
    }
    (project.directory / "compose.yaml").write_text(json.dumps({"jobs": jobs}))
    command = [*project.command, "run", "seed"]
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, cwd=project.directory, env=project.environment, **streams) as run:
        assert b"began\n" in run.stderr
        run.terminate()
        output, errors = run.communicate(timeout=PATIENCE_S)
    assert (output, run.returncode) == (b"", 128 + signal.SIGTERM)
    assert b"migrate was interrupted, so seed did not run" in errors
