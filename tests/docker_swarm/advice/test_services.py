"""The advice for a service in trouble shows the cause, or repairs the service."""

import signal

import pytest

from swarmtui.commands.docker_swarm import removal
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.advice.following import eventually
from tests.docker_swarm.projects import box

pytestmark = pytest.mark.release

CRASH = "echo no such table; exit 1"
NEVER = {"restart_policy": {"condition": "none"}}
NOWHERE = {"placement": {"constraints": ["node.labels.gpu==yes"]}}
PORT = [{"target": 80, "published": 8080, "mode": "host"}]
WATCHED = {"update_config": {"monitor": "30s"}}


def deploy(operator, web, *words, expect=0):
    operator.write({"web": web})
    return operator.deploy("--resolve-image=never", *words, expect=expect)


def running_count(operator):
    return len(operator.swarm.running_tasks("app_web"))


def deployed_command(operator):
    return operator.swarm.inspect("service", "app_web")["Spec"]["TaskTemplate"]["ContainerSpec"]["Args"][-1]


def test_a_paused_update_is_rolled_back(operator):
    settings = {"restart_policy": {"delay": "1s"}, "rollback_config": {"monitor": "1s"}}
    deploy(operator, box(deploy=settings))
    said = deploy(operator, box(CRASH, settings | WATCHED), expect=1)
    operator.follow(said, "roll back with:")
    assert deployed_command(operator) == "exec sleep 1000"
    assert operator.status()["headline"] == "HEALTHY"


def test_a_release_whose_secret_was_removed_is_deployed_again(operator, tmp_path):
    def write_release(value):
        (tmp_path / "token").write_text(value)
        operator.write({"web": box(secrets=["token"])}, secrets={"token": {"file": str(tmp_path / "token")}})

    for value in ("made-up-one", "made-up-two"):
        write_release(value)
        operator.deploy("--resolve-image=never")
    operator.swarm.nodes[0].docker("secret", "rm", "app_token")
    tasks = operator.swarm.running_tasks("app_web")
    said = operator.type("--write service rollback app_web", expect=1)
    assert "uses secret app_token, which has been removed" in said
    assert operator.swarm.running_tasks("app_web") == tasks
    write_release("made-up-one")
    operator.follow(said, "again, with:")
    assert operator.type("--write exec app_web cat /run/secrets/token") == "made-up-one"


@pytest.mark.parametrize(("settings", "lead"), [({}, "resume with:"), (NEVER, "try again with:")])
def test_a_paused_update_is_finished_once_its_cause_is_gone(operator, tmp_path, settings, lead):
    settings = settings | {"replicas": 2, "update_config": {"monitor": "5s"}}
    volumes = [f"{tmp_path}:/flags"]
    deploy(operator, box(deploy=settings, volumes=volumes))
    deploy(operator, box("test -e /flags/fixed && exec sleep 1000", settings, volumes=volumes), expect=1)
    said = operator.wait_for_status("UPDATE PAUSED")
    (tmp_path / "fixed").touch()
    operator.follow(said, lead)
    operator.wait_for_status("n1: HEALTHY")
    eventually(lambda: "updat" not in operator.type("status"), "the update to end")
    assert running_count(operator) == 2


def test_the_retry_of_a_failed_deploy_stops_no_task_and_names_the_command_that_resumes_it(operator, tmp_path):
    settings = {"replicas": 3, "update_config": {"monitor": "5s", "delay": "3s"}}
    volumes = [f"{tmp_path}:/flags"]
    deploy(operator, box(deploy=settings, volumes=volumes))
    good_tasks = operator.swarm.running_tasks("app_web")
    failing = box("test -e /flags/fixed && exec sleep 1000", settings, volumes=volumes)
    deploy(operator, failing, expect=1)
    remaining = good_tasks & operator.swarm.running_tasks("app_web")
    said = deploy(operator, failing, expect=1)
    assert set() < remaining <= operator.swarm.running_tasks("app_web")
    assert "roll back with:" in said
    (tmp_path / "fixed").touch()
    operator.follow(said, "resume with:")
    assert "stack app is healthy" in deploy(operator, failing)


def test_an_update_that_fits_on_no_node_is_rolled_back(operator):
    deploy(operator, box())
    deploy(operator, box(deploy=NOWHERE), "--detach")
    operator.follow(operator.wait_for_status("waits for a suitable node"), "roll back with:")
    assert operator.status()["headline"] == "HEALTHY"
    assert running_count(operator) == 1


def test_a_rollback_by_docker_leads_to_the_failed_task(operator):
    settings = {"update_config": {"monitor": "5s", "failure_action": "rollback"}, "rollback_config": {"monitor": "1s"}}
    deploy(operator, box(deploy=settings))
    said = deploy(operator, box(CRASH, settings), expect=1)
    assert "non-zero exit (1)" in operator.follow(said, "app_web: see:")
    assert "non-zero exit (1)" in operator.follow(said, "the deploy of stack app failed; see:")
    assert "stack app is healthy" in deploy(operator, box(deploy=settings))
    assert operator.swarm.inspect("service", "app_web")["UpdateStatus"]["State"] == "rollback_completed"


@pytest.mark.parametrize(
    ("web", "word", "cause"),
    [
        (box(CRASH), "CRASHING", "no such table"),
        (box(CRASH, NEVER), "FAILED", "no such table"),
        (box(CRASH, NEVER | {"mode": "replicated-job"}), "FAILED", "no such table"),
        (box("echo bad option", NEVER, ports=PORT), "EXITED", "bad option"),
        (box(image="missing:1"), "NOT STARTING", "No such image"),
        (box(deploy=NOWHERE), "STUCK", "no suitable node"),
        (box(deploy=NOWHERE | {"mode": "global"}, ports=PORT), "STUCK", "Leader"),
        (box(deploy=NOWHERE | {"mode": "global"}), "NOTE: app_web has no tasks", "Leader"),
        (box(healthcheck={"test": ["CMD", "true"], "interval": "1h"}), "0/1", "Starting"),
        (box("[ $$SLOT = 2 ] || exec sleep 1000", NEVER | {"replicas": 2}, environment=["SLOT={{.Task.Slot}}"]),
         "the other has exited", "Complete"),
        (box("echo lost the queue; sleep 17; exit 1"), "the last 3 runs", "lost the queue"),
    ],
)  # fmt: skip
def test_what_status_says_to_see_shows_the_cause(operator, web, word, cause):
    deploy(operator, web, "--detach")
    said = operator.wait_for_status(word)
    eventually(lambda: cause in operator.follow(said, "see:"), f"the advised command to show {cause!r}")


def test_a_service_that_a_drain_has_ended_is_started_again(operator):
    deploy(operator, box(deploy=NEVER))
    for lead, source in (("start it again with:", "drain"), ("its restart policy is no; use:", "status")):
        try:
            said = operator.type("--write drain n1")
            eventually(lambda: not operator.swarm.docker("ps", "--quiet"), "the task to stop")
        finally:
            operator.type("--write activate n1")
        operator.follow(said if source == "drain" else operator.wait_for_status(lead), lead)
        eventually(lambda: running_count(operator) == 1, "a new task")


def test_an_unfinished_or_interrupted_deploy_leads_to_its_tasks(operator):
    said = deploy(operator, box(deploy=NOWHERE), "--timeout=3s", expect=1)
    assert "no suitable node" in operator.follow(said, "app_web: see:")
    assert "no suitable node" in operator.follow(said, "Docker continues; see:")
    with operator.deploying() as process:
        assert any("no suitable node" in line for line in process.stdout)
        process.send_signal(signal.SIGINT)
        assert "app_web.1" in operator.follow(process.stdout.read(), "Docker continues the deploy; see:")


def test_a_service_that_is_removed_during_its_deploy_leads_to_the_event(operator):
    operator.write({"web": box(deploy=NOWHERE)})
    with operator.deploying() as process:
        assert any("no suitable node" in line for line in process.stdout)
        operator.swarm.docker("service", "rm", "app_web")
        said = process.stdout.read()
    assert "service app_web removed" in operator.follow(said, "app_web: see:")


def test_a_failed_change_leads_to_its_cause(operator):
    deploy(operator, box(deploy={"placement": {"max_replicas_per_node": 1}}))
    said = operator.type("--write service scale app_web=2", expect=1)
    assert "no suitable node" in operator.follow(said, "see:")


def test_a_full_network_is_named_and_fewer_tasks_fit(operator):
    def deploy_with(replicas, *words, expect):
        networks = {"small": {"ipam": {"config": [{"subnet": "10.99.0.0/29"}]}}}
        operator.write({"web": box(deploy={"replicas": replicas}, networks=["small"])}, networks=networks)
        return operator.deploy("--resolve-image=never", *words, expect=expect)

    deploy_with(1, expect=0)
    cause = "addresses; the usual cause is a full network: app_small (10.99.0.0/29)"
    assert cause in deploy_with(8, "--timeout=40s", expect=1)
    assert cause in operator.type("status")
    deploy_with(2, expect=0)
    assert not operator.status()["notes"]
    operator.type("--write stack rm app")


def test_a_job_that_fails_again_leads_to_its_output(operator):
    deploy(operator, box(CRASH, NEVER | {"mode": "replicated-job"}), "--detach")
    said = operator.type("--write service update --force app_web", expect=1)
    assert "no such table" in operator.follow(said, "see:")


def test_a_deploy_that_docker_has_rejected_halfway_is_finished_by_the_next(operator):
    def deploy_with(driver, expect):
        networks = {"host": {"external": True}, "back": {"driver": driver}}
        services = {"web": box(networks=["back"], configs=["page"])}
        operator.write(services, networks=networks, configs={"page": {"content": "x"}})
        return operator.deploy("--resolve-image=never", expect=expect)

    assert "deploy again to finish" in deploy_with("missing", expect=1)
    assert "stack app is healthy" in deploy_with("bridge", expect=0)
    operator.type("--write stack rm app")


@pytest.mark.parametrize("network", ["host", "back"])
def test_a_removal_that_has_timed_out_is_finished(operator, monkeypatch, network):
    slow_web = box(networks=[network], stop_grace_period="8s")
    operator.write({"web": slow_web}, networks={"host": {"external": True}, "back": {"driver": "bridge"}})
    operator.deploy("--resolve-image=never")
    monkeypatch.setattr(removal, "STOP_TIMEOUT_S", 0)
    said = Shell("n1", monkeypatch)("--write stack rm app", expect=1).err
    if network == "back":
        operator.follow(said, "try again with:")
    else:
        assert "Docker keeps stopping them" in said
    assert "app_back" not in operator.names("network")
    eventually(lambda: not operator.swarm.docker("ps", "--quiet"), "the task to stop")


def test_a_drain_that_has_timed_out_is_awaited_again(operator, tmp_path):
    options = ("--mode=replicated-job", f"--mount=type=bind,source={tmp_path},target=/flags")
    operator.swarm.create_service("backup", *options, command="until test -e /flags/done; do sleep 0.1; done")
    eventually(lambda: "Running" in operator.type("service ps backup"), "the job to run")
    try:
        said = operator.type("--write drain --detach=false --timeout 1s n1", expect=3)
        assert "the job backup keeps running on n1" in said
        (tmp_path / "done").touch()
        assert "no tasks are left on n1" in operator.follow(said, "wait again with:")
    finally:
        operator.type("--write activate n1")
