"""Our verdict on a real swarm names exactly the servers and nodes that Docker's own listings show to be down."""

import pytest

from tests.docker_swarm.projects import Project, box
from tests.docker_swarm.real_swarm import real_swarm, wait_until
from tests.support.real_engine.container_engine import IMAGE, why_unavailable

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

STOPS_GRACEFULLY = "trap 'exit 0' TERM; sleep 1000 & wait"
ON_FAILURE = {"restart_policy": {"condition": "on-failure", "delay": "1s"}}


def server(command=STOPS_GRACEFULLY, check=""):
    ports = [{"target": 80, "published": 8080, "mode": "host"}]
    healthcheck = {"test": check or ["NONE"], "interval": "1s", "retries": 1}
    return box(command, ON_FAILURE, ports=ports, healthcheck=healthcheck, stop_grace_period="10s")


def down_for_docker(swarm):
    """Return the active nodes that are down, and `app_web` if it lacks its task."""
    nodes = swarm.docker("node", "ls", "--format={{.Hostname}} {{.Availability}} {{.Status}}").splitlines()
    services = swarm.docker("service", "ls", "--filter=name=app_web", "--format={{.Name}} {{.Replicas}}").splitlines()
    return {line.split()[0] for line in nodes + services if line.endswith(("Active Down", " 0/1"))}


def checked_headline(project):
    (status,) = project.run(*project.options, "status", "--format=json").json
    assert {problem["subject"] for problem in status["problems"]} == down_for_docker(project.swarm)
    return status["headline"]


def test_a_server_that_docker_stopped_for_its_health_check_fails_each_deploy(tmp_path, one_node_swarm):
    project = Project(tmp_path, one_node_swarm)
    project.write({"web": server(check="false")})
    for _ in range(2):
        assert "health check" in project.deploy(expect=1)
    assert checked_headline(project) == "app_web EXITED"


@pytest.mark.release
def test_other_exits_with_0_fail_no_deploy(tmp_path, one_node_swarm):
    project = Project(tmp_path, one_node_swarm)
    project.write({"web": server("true"), "migrate": box("true", ON_FAILURE)})
    assert "stack app is deployed, but not healthy (app_web EXITED)" in project.deploy()
    assert checked_headline(project) == "app_web EXITED"
    project.write({"web": server(check="true"), "migrate": box("echo again", ON_FAILURE)})
    assert "stack app is healthy" in project.deploy()
    assert checked_headline(project) == "HEALTHY"


@pytest.mark.release
def test_a_server_that_cannot_bind_is_reported(tmp_path, one_node_swarm):
    project = Project(tmp_path, one_node_swarm)
    holder = box("exec httpd -f -p 8000")
    project.write({"holder": holder})
    project.deploy()
    project.write({"holder": holder, "web": box("exec httpd -f -p 8000", {"restart_policy": {"condition": "none"}})})
    project.deploy(expect=1)
    assert checked_headline(project) == "app_web FAILED"


@pytest.mark.release
def test_a_dead_worker_is_reported_until_it_is_drained(tmp_path):
    with real_swarm(managers=1, workers=1) as swarm:
        project = Project(tmp_path, swarm)
        assert checked_headline(project) == "HEALTHY"
        swarm.nodes[1].kill()
        wait_until(lambda: down_for_docker(swarm), "Docker to notice")
        assert checked_headline(project) == "n2 DOWN"
        project.write({"web": box()})
        assert "stack app is deployed, but not healthy (n2 DOWN)" in project.deploy()
        swarm.docker("node", "update", "--availability=drain", "n2")
        assert checked_headline(project) == "HEALTHY"


def test_migrations_that_inherit_a_port_and_a_check_fail_no_deploy_and_cause_no_warning(tmp_path, one_node_swarm):
    project = Project(tmp_path, one_node_swarm)
    inherited = {"ports": [{"target": 80, "mode": "host"}]}
    seed = server("sleep 2", check="true") | inherited
    for release in (1, 2):
        migrate = server(f"echo {release}", check="false") | inherited
        migrate["healthcheck"]["interval"] = "30s"
        project.write({"migrate": migrate, "seed": seed})
        project.deploy("--resolve-image=never")
    assert "paused update" not in project.deploy("--resolve-image=never", "--dry-run")


def test_an_update_to_an_image_whose_own_check_fails_is_a_failure(tmp_path, one_node_swarm):
    check = "HEALTHCHECK --interval=300ms CMD echo check-output; false"
    container = one_node_swarm.docker("create", IMAGE, "true")
    one_node_swarm.docker("commit", "--change", check, container, "checked:1")
    one_node_swarm.docker("rm", container)
    project = Project(tmp_path, one_node_swarm)
    web = server() | {"environment": {"WORD": "hunter2"}}
    del web["healthcheck"]
    project.write({"web": web})
    project.deploy("--resolve-image=never")
    project.write({"web": web | {"image": "checked:1"}})
    said = project.deploy("--resolve-image=never", expect=1)
    assert "stopped it for failing its health check" in said
    assert "hunter2" not in said
    assert "check-output" not in said
    assert "app_web has failed, and stays paused" in project.deploy("--resolve-image=never", "--dry-run")


@pytest.mark.release
def test_a_container_on_a_worker_is_read_only_through_a_named_context(tmp_path):
    with real_swarm(managers=1, workers=1) as swarm:
        swarm.docker("node", "update", "--availability=drain", "n1")
        with_worker = Project(tmp_path, swarm, "n1,n2")
        with_worker.write({"web": server(check="false")})
        assert "stopped it for failing its health check" in with_worker.deploy(expect=1)
        assert "never seen to pass" in Project(tmp_path, swarm).deploy(expect=1)
        swarm.nodes[1].docker("container", "prune", "--force")
        assert "never seen to pass" in with_worker.deploy(expect=1)
