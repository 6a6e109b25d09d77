"""`run` on real swarms."""

import subprocess

import pytest

from swarmtui.program import command
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

VOLUME = "--mount=source=data-{{.Service.Name}}-{{.Task.Slot}},target=/data"


def start_run(contexts, *words):
    argv = command("swarmtui", "--docker", contexts, "--write", "run", *words)
    return subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def service_names(node):
    return node.docker("service", "ls", "--format", "{{.Name}}").split()


def test_it_repairs_the_data_of_a_crashing_service_and_leaves_nothing(one_node_swarm):
    swarm = one_node_swarm
    server = "test -e /data/repaired || exit 1; exec sleep 1000"
    swarm.create_service("db", VOLUME, "--env=WORD=hello", "--restart-delay=1s", "--log-driver=none", command=server)
    wait_for(lambda: "Failed" in swarm.docker("service", "ps", "db"), "a crash")
    script = r'touch /data/repaired; echo $WORD $TO; echo oops >&2; printf "\377end"; exit 7'
    with start_run("n1", "-e", "TO={{you}}", "db", "sh", "-c", script) as process:
        assert process.communicate() == (b"hello {{you}}\n\xffend", b"oops\n")
    assert process.returncode == 7
    wait_for(lambda: swarm.running_tasks("db"), "the service to recover")

    with start_run("n1", "db", "sh", "-c", "while sleep 0.1; do echo more; done") as process:
        assert process.stdout.readline() == b"more\n"
        process.stdout.close()
        assert process.wait() == 141
    assert service_names(swarm) == ["db"]


@pytest.mark.release
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_it_runs_once_and_loses_no_output_if_the_leader_dies(monkeypatch):
    with real_swarm(managers=3) as swarm:
        monkeypatch.setenv("DOCKER_CONFIG", str(swarm.config))
        leader, _, node = swarm.nodes
        swarm.create_service("db", VOLUME, "--constraint=node.hostname==n3")
        wait_for(lambda: swarm.running_tasks("db"), "its task")
        container = node.docker("ps", "--quiet")
        script = "echo run >> /data/runs; echo before; until test -e /data/go; do sleep 0.1; done; echo after; exit 7"
        with start_run("n1,n2", "db", "sh", "-c", script) as process:
            assert process.stdout.readline() == b"before\n"
            leader.kill()
            node.docker("exec", container, "touch", "/data/go")
            assert process.stdout.read() == b"after\n"
            assert process.wait() == 7
        assert node.docker("exec", container, "cat", "/data/runs") == "run"
        assert service_names(node) == ["db"]
