"""Containers that die on a real swarm, with the cause that a deploy and `status` give and the commands they advise."""

import json
import re
import shlex
import subprocess

import pytest
from msgspec import structs

from swarmtui.docker_swarm import container_ends
from swarmtui.docker_swarm.engine import SwarmEngine
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.projects import Project, box
from tests.docker_swarm.real_swarm import real_swarm, wait_until
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())

ONCE = {"restart_policy": {"condition": "none"}}
GROW = "x=a; for i in $(seq 27); do x=$x$x; done"
GROWS = box(GROW.replace("$", "$$"), ONCE | {"resources": {"limits": {"memory": "16M"}}})
MISSING = "its health check's program is missing"


def checked(*test, command="exec sleep 1000", deploy=ONCE, **keys):
    return box(command, deploy, healthcheck={"test": test, "interval": "1s", "retries": 1}, **keys)


def failed_deploy(project):
    """Return the problems of its result by service, and all that it has printed."""
    done = project.run(*project.options, "stack", "deploy", "--resolve-image=never", "--format=json", expect=1)
    return by_service(json.loads(done.stdout.splitlines()[-1])["Problems"]), done.stdout + done.stderr


def status(project):
    said = project.run(*project.options, "status", "--format=json").stdout
    return by_service(json.loads(said)["problems"]), said


def by_service(problems):
    return {problem["subject"].removeprefix("app_"): problem for problem in problems}


def advised_check_output(project, problem):
    command = re.search(r"see: (docker [^;]*)", problem["next_step"])[1]
    return subprocess.run(
        shlex.split(command), env=project.environment, capture_output=True, text=True, check=True
    ).stdout


@pytest.mark.release
@pytest.mark.slow
def test_each_death_has_its_cause_and_only_the_advised_command_shows_a_checks_output(one_node_swarm, tmp_path):
    project = Project(tmp_path, one_node_swarm)
    services = {
        "grows": GROWS,
        "direct": checked("CMD", "curl"),
        "shell": checked("CMD-SHELL", "curl"),
        "refused": checked("CMD-SHELL", "echo sword$$((1 + 1))fish; exit 7"),
        "absent": box() | {"command": ["gunicorn"]},
    }
    project.write(services)
    for problems, said in (failed_deploy(project), status(project)):
        assert "out of memory (limit 16 MB)" in problems["grows"]["cause"]
        assert MISSING in problems["direct"]["cause"]
        assert MISSING in problems["shell"]["cause"]
        assert "its health check failed with exit code 7" in problems["refused"]["cause"]
        assert "sword2fish" not in said
        assert "sword2fish" in advised_check_output(project, problems["refused"])
        assert "not found" in advised_check_output(project, problems["direct"])
        assert problems["absent"]["word"] == "NOT STARTING"
    listing = project.run(*shlex.split(problems["absent"]["next_step"].removeprefix("see: swarmtui "))).stdout
    assert "executable file not found" in listing


@pytest.mark.slow
def test_an_out_of_memory_kill_is_told_if_the_engine_notices_it_only_after_the_exit(one_node_swarm, monkeypatch):
    request_json = SwarmEngine.request_json

    async def request_without_flag(self, method, path, *args, **options):
        answer = await request_json(self, method, path, *args, **options)
        if path.startswith("/containers/"):
            return structs.replace(answer, state=structs.replace(answer.state, oom_killed=False))
        return answer

    monkeypatch.setattr(SwarmEngine, "request_json", request_without_flag)
    monkeypatch.setattr(container_ends, "QUICK_INSPECT_LIMIT_S", 60)
    swarm = one_node_swarm
    for name, command in (("grows", GROW), ("exits", "exit 137")):
        swarm.create_service(name, "--restart-condition=none", "--limit-memory=16M", command=command)

    def have_ended():
        tasks = (task for task in swarm.get("/tasks") if task["Status"]["State"] == "failed")
        ended_ids = {task["ServiceID"] for task in tasks if task["DesiredState"] == "shutdown"}
        return all(service["ID"] in ended_ids for service in swarm.get("/services"))

    wait_until(have_ended, "both exits")
    (told,) = Shell(swarm.context, monkeypatch)("status --format json").json
    problems = by_service(told["problems"])
    assert problems["grows"]["cause"].endswith("(137): out of memory (limit 16 MB)")
    assert problems["exits"]["cause"].endswith("(137)")


@pytest.mark.release
def test_a_server_that_stops_gracefully_and_a_rollback_have_their_cause(one_node_swarm, tmp_path):
    project = Project(tmp_path, one_node_swarm)
    graceful = {"command": "trap 'exit 0' TERM; sleep 1000 & wait", "stop_grace_period": "10s"}
    rolls_back = {"update_config": {"monitor": "30s", "failure_action": "rollback"}}
    project.write({"reverted": box(deploy=rolls_back), "paused": box()})
    project.deploy("--resolve-image=never")
    services = {
        "exited": checked("CMD", "/bin/curl", ports=[{"target": 80, "mode": "host"}], **graceful),
        "reverted": checked("CMD", "curl", deploy=rolls_back, **graceful),
        "paused": checked("CMD", "curl", deploy={"restart_policy": {"delay": "1h"}}),
    }
    project.write(services)
    problems, said = failed_deploy(project)
    assert [problems[name]["word"] for name in services] == ["UNHEALTHY", "ROLLED BACK", "UPDATE PAUSED"]
    later_problems, _ = status(project)
    assert later_problems["exited"]["word"] == "EXITED"
    for problem in (*problems.values(), later_problems["exited"], later_problems["paused"]):
        assert MISSING in problem["cause"]
        assert "curl" in advised_check_output(project, problem)
    assert said.count("inspect --format") >= 2 * len(services), "it is advised to people too"


@pytest.mark.release
def test_the_advised_context_tells_why(tmp_path):
    with real_swarm(managers=1, workers=1) as swarm:
        swarm.docker("node", "update", "--availability=drain", "n1")
        project = Project(tmp_path, swarm)
        project.write({"grows": GROWS | {"command": ["sh", "-c", f"echo growing; {GROWS['command'][2]}"]}})
        for problems, _ in (failed_deploy(project), status(project)):
            assert "a context for n2 in --docker would tell why" in problems["grows"]["next_step"]
        logs = re.search(r"use: swarmtui ([^;]*)", problems["grows"]["next_step"])[1]
        assert "growing" in project.run(*shlex.split(logs)).stdout
        problems, _ = status(Project(tmp_path, swarm, "n1,n2"))
        assert "out of memory" in problems["grows"]["cause"]
