"""`exec` on a Docker swarm: which context gets the session, and what the docker command is given."""

import re

import pytest

from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.projects import Project
from tests.docker_swarm.real_swarm import real_swarm, wait_until
from tests.support.real_engine.container_engine import why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = pytest.mark.slow


class RecordingMachine:
    async def run_program(self, argv, environment, grace_s, **_):
        self.argv = argv
        self.environment = environment
        return 0


def test_a_service_is_entered_through_a_context_that_has_one_of_its_tasks(fake_swarm, fake_nodes, monkeypatch):
    fake_swarm.add_service("web", 4)
    first, *_, on_worker = fake_swarm.tasks_of("web")
    fake_swarm.set_task(first, "failed", "task: non-zero exit (1)")
    machine = RecordingMachine()
    Shell("n1,n4", monkeypatch, machine)("--write exec -T -e TOKEN=hunter2 web env")
    container = on_worker["Status"]["ContainerStatus"]["ContainerID"]
    assert " ".join(machine.argv) == f"docker --context n4 exec --interactive --env TOKEN {container} env"
    assert machine.environment["TOKEN"] == "hunter2"


def test_a_task_that_cannot_be_entered_gets_the_reason(fake_swarm, fake_nodes, monkeypatch):
    fake_swarm.add_service("web", 4)
    fake_swarm.add_service("idle", 0)
    fake_nodes[3].disconnect()
    shell = Shell("n1,n4", monkeypatch)
    assert "add a context for n2" in shell("--write exec web.2 env", expect=1).err
    assert not fake_nodes[1].requests
    error = shell("--write exec web.4 env", expect=1).err
    assert "cannot reach n4" in error
    assert "there is no response from n4, so try again later, or add a context for n4" in error
    assert "no response" not in Shell("n1,n3", monkeypatch)("--write exec web.4 env", expect=1).err
    assert "idle is not running; see: swarmtui --docker n1,n4 ps" in shell("--write exec idle env", expect=1).err


@pytest.mark.parametrize("target", ["queue", "queue.1"])
def test_a_crashed_service_gets_the_advice_to_use_run(fake_swarm, fake_nodes, monkeypatch, target):
    fake_swarm.add_service("queue")
    fake_swarm.set_task(fake_swarm.tasks_of("queue")[0], "failed", "task: non-zero exit (1)")
    error = Shell("n1", monkeypatch)(f"--write exec {target} env", expect=1).err
    assert "swarmtui --docker n1 --write run queue COMMAND" in error


def test_without_a_leader_the_docker_commands_of_the_responding_contexts_are_named(fake_nodes, monkeypatch):
    fake_nodes[0].lose_leader()
    fake_nodes[1].disconnect()
    error = Shell("n1,n2,n4", monkeypatch)("--write exec web.2 env", expect=4).err
    assert re.findall("docker --context .*", error) == [
        "docker --context n1 ps --filter name=web",
        "docker --context n4 ps --filter name=web",
        "docker --context CONTEXT exec -it CONTAINER sh",
    ]


@pytest.mark.release
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_the_named_commands_work_on_a_real_swarm_without_a_quorum(tmp_path):
    with real_swarm(managers=2) as swarm:
        swarm.create_service("web", "--constraint=node.hostname==n1", "--env=WORD=hello")
        wait_for(lambda: swarm.running_tasks("web"), "its task")
        swarm.nodes[1].kill()
        wait_until(lambda: swarm.nodes[0].run("node", "ls").returncode, "the leader to step down")
        project = Project(tmp_path, swarm)
        error = project.run(*project.options, "exec", "web.1", "sh", expect=4).stderr
        listing, entering = re.findall("docker --context n1 (.*)", error)
        container = swarm.docker(*listing.split(), "--quiet")
        without_terminal = entering.replace("-it CONTAINER", f"-i {container}")
        assert swarm.docker(*without_terminal.split(), stdin=b"echo $WORD") == "hello"


def test_a_real_command_gets_its_options_and_passes_on_its_exit_code(one_node_swarm, tmp_path):
    one_node_swarm.create_service("web", "--env=WORD=hello")
    wait_for(lambda: one_node_swarm.running_tasks("web"), "its task")
    words = ("exec", "-e", "TO=you", "-w", "/bin", "web", "sh", "-c", "echo $WORD $TO $PWD; exit 7")
    done = RealCluster(tmp_path).run("--docker", "n1", "--write", *words, expect=7)
    assert done.stdout == "hello you /bin\n"
