"""The advice of `run` and `stats` works on a swarm of a manager and a worker."""

import subprocess

import pytest

from swarmtui.program import command
from tests.docker_swarm.advice.following import Operator, command_after, eventually
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


@pytest.fixture(scope="module")
def swarm():
    with real_swarm(workers=1) as swarm:
        swarm.create_service("web", "--constraint=node.hostname==n2", "--env=WORD=hello")
        eventually(lambda: swarm.running_tasks("web"), "its task")
        yield swarm


@pytest.fixture
def operator(swarm, tmp_path):
    return Operator(tmp_path, swarm)


def test_the_added_context_gives_stats_its_figures(operator):
    option = command_after(operator.type("stats --no-stream web"), "as in:").replace("CONTEXT", "n2")
    assert "iB / " in operator.paste(f"swarmtui {option} stats --no-stream web")


def test_the_advised_command_lines_work(swarm, tmp_path):
    operator = Operator(tmp_path, swarm, "n1,n2")
    assert "WORD=hello" in operator.follow(operator.type("--write run web", expect=2), "for example:")
    refusal = operator.type("--write run -i web cat", expect=2)
    assert operator.follow(refusal, "or use:", SERVICE="web", COMMAND="cat", stdin="input") == "input"


def test_a_service_without_tasks_runs_on_the_node_that_was_named_and_activated(swarm, operator):
    swarm.create_service("db", "--replicas=0", "--mount=source=data,target=/data", "--env=NODE={{.Node.Hostname}}")
    line = "--write run db sh -c 'echo on $NODE'"
    operator.follow(operator.type(line, expect=1), "label that node with:", NODE="n1")
    assert "on n1" in operator.type(line)
    operator.type("--write scale db=1")
    operator.type("--write node update --availability pause n1")
    operator.follow(operator.type(line, expect=1), "allow them with:")
    assert "on n1" in operator.type(line)


def test_a_command_whose_swarmtui_was_killed_leaves_its_output_and_can_be_removed(swarm, operator):
    argv = command("swarmtui", "--docker", "n1", "--write", "run", "web", "sh", "-c", "echo begun; sleep 3; exit 7")
    with subprocess.Popen(argv, env=operator.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"begun\n"
        process.kill()
    status = operator.wait_for_status("a one-off command that exited with 7")
    assert "HEALTHY" in status
    assert "begun" in operator.follow(status, "exited with 7; see:")
    operator.follow(status, "remove it with:")
    assert "one-off" not in operator.type("status")
