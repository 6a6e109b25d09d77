"""What a failed deploy says about the task that exited."""

import json
import re

import pytest

from swarmtui.commands.docker_swarm.deploy.exits import SuspectedCheck, TaskExits, with_suspected_check
from swarmtui.docker_swarm.redaction import redacted_output
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, HealthConfig, TaskSpec
from swarmtui.objects.states import TaskState
from tests.docker_swarm.projects import Project, box

CHECK = HealthConfig(("CMD", "probe"))


def task(state, check=None, exit_code=None, error="", **fields):
    spec = TaskSpec(container_spec=ContainerSpec(healthcheck=check))
    status = TaskStatus(state=TaskState[state.upper()], container_id="c", exit_code=exit_code, error=error)
    return Task(id="t", service_id="s", service_name="web", slot=1, spec=spec, status=status, **fields)


@pytest.mark.parametrize(
    ("states", "check", "is_named"),
    [
        ("starting failed", CHECK, True),
        ("starting running complete", CHECK, True),
        ("starting running running failed", CHECK, False),
        ("starting failed", HealthConfig(("NONE",)), False),
        ("starting failed", None, False),
    ],
)
def test_a_health_check_is_named_only_if_the_task_never_passed_it(states, check, is_named):
    exits = TaskExits(())
    for state in states.split():
        exits.observe([task(state, check)])
    exits.observe([])
    assert bool(exits.describe_health_check(exits.last_exit("web"))) is is_named


@pytest.mark.parametrize("is_proven", [True, False])
def test_a_health_check_is_only_a_likely_cause_without_proof(is_proven):
    text = TaskExits(()).describe_health_check(task("failed", CHECK), is_proven=is_proven)
    assert text.endswith("its health check: probe")
    assert ("likely" in text) is not is_proven


@pytest.mark.parametrize(
    ("ended", "has_failed_check", "is_proven"),
    [
        (task("failed", CHECK, 3, "task: non-zero exit (3)"), None, None),
        (task("failed", CHECK, 3, "task: non-zero exit (3): dockerexec: unhealthy container"), None, False),
        (task("failed", CHECK, 137), None, False),
        (task("complete", CHECK, 0), None, False),
        (task("complete", CHECK, 0), False, None),
        (task("failed", CHECK, 3), True, True),
    ],
)
def test_a_health_check_is_not_suspected_of_a_program_s_own_exit(ended, has_failed_check, is_proven):
    suspicion = TaskExits(()).suspect_check(ended, has_failed_check=has_failed_check)
    assert (suspicion and suspicion.is_proven) is is_proven


@pytest.mark.parametrize(
    ("kind", "is_proven", "expected"),
    [
        (TroubleKind.CRASHING, True, TroubleKind.UNHEALTHY),
        (TroubleKind.CRASHING, False, TroubleKind.CRASHING),
        (TroubleKind.ROLLED_BACK, True, TroubleKind.ROLLED_BACK),
    ],
)
def test_a_crash_is_called_unhealthy_only_on_proof(kind, is_proven, expected):
    trouble = with_suspected_check(Trouble("web", kind, "exit 137", ""), SuspectedCheck("its check", is_proven))
    assert (trouble.kind, trouble.detail) == (expected, "exit 137; its check")


@pytest.mark.parametrize(
    ("ended", "earlier_ids"), [(task("failed"), ["t"]), (task("shutdown"), []), (task("complete", job_iteration=1), [])]
)
def test_an_old_or_intended_exit_is_not_explained(ended, earlier_ids):
    exits = TaskExits(earlier_ids)
    exits.observe([ended])
    assert exits.last_exit("web") is None


@pytest.mark.parametrize(
    ("line", "shown"),
    [
        ("stripe refused sk_live_1", "stripe refused *"),
        ("login with abc failed in abcd", "login with * failed in abcd"),
        ("denied for s3cr3t!", "denied for *!"),
        ("GET /?q=p%40ss%20word", "GET /?q=*"),
        ("second-line", "*"),
        ("tried swordfish", "tried *"),
        ("invalid token: expired on port 8080", "invalid token: expired on port 8080"),
    ],
)
def test_values_are_hidden_in_output(line, shown):
    spec = {"Env": ["STRIPE=sk_live_1", "PASSWORD=abc", "DB=pg://u:s3cr3t@db", "PORT=8080", "EMPTY="]}
    secrets = ["p@ss word\n", "first-line\nsecond-line\n", "user: me\npassword: swordfish\n", ""]
    assert re.sub(r"<hidden \w+>", "*", redacted_output(line, spec, secrets)) == shown


@pytest.mark.release
@pytest.mark.slow
def test_a_real_crash_and_a_rollback_are_explained_and_a_retry_fails(one_node_swarm, tmp_path):
    project = Project(tmp_path, one_node_swarm)
    project.environment["MOTTO"] = "swordfish"
    rolls_back = {"update_config": {"monitor": "1s", "failure_action": "rollback"}}
    project.write({"web": box(), "api": box(deploy=rolls_back)})
    project.deploy("--resolve-image=never")

    crash = "seq 50; echo FATAL $$WORD $$(cat /run/secrets/motto); exit 3"
    web = box(crash, environment={"WORD": "hunter2"}, secrets=["motto"])
    check = {"test": ["CMD", "false"], "interval": "300ms", "retries": 1}
    polite = "trap 'exit 0' TERM; echo serving $$WORD; sleep 1000 & wait"
    api = box(polite, rolls_back, healthcheck=check, stop_grace_period="10s", environment={"WORD": "hunter3"})
    project.write({"web": web, "api": api}, secrets={"motto": {"environment": "MOTTO"}})
    done = project.run(*project.options, "stack", "deploy", "--resolve-image=never", "--format=json", expect=1)
    problems = json.loads(done.stdout.splitlines()[-1])["Problems"]
    words = {problem["subject"]: problem["word"] for problem in problems}
    assert words == {"app_web": "UPDATE PAUSED", "app_api": "ROLLED BACK"}
    assert re.search(r"output of app_web.1:\n  \| 42\n.*FATAL <hidden \w+> <hidden", done.stderr, re.DOTALL)
    assert re.search("app_api.1 ended before it became healthy.*health check: false", done.stderr)
    assert "| serving <hidden" in done.stderr
    assert not re.search("hunter|swordfish", done.stdout + done.stderr)
    assert "resumes" not in done.stderr

    retried = project.deploy("--resolve-image=never", "--detach", expect=1)
    assert re.findall(r"resume with: .* service update (\w+)", retried) == ["app_web"]
    assert "Updating service app_web" not in retried
