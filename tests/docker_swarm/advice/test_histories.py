"""After two failed deploys, the printed advice loses no healthy task, and does not lead back to itself.

`tests/health/test_swarm_rollback.py` checks every short history against a model of Docker.
"""

import pytest

from tests.docker_swarm.advice.following import eventually
from tests.docker_swarm.projects import box
from tests.docker_swarm.release_histories import is_good, releases_of, short_histories
from tests.support.real_engine.container_engine import IMAGE

pytestmark = pytest.mark.release

REPLICAS = 3
SETTINGS = {
    "replicas": REPLICAS,
    "restart_policy": {"delay": "2s"},
    "update_config": {"monitor": "5s"},
    "rollback_config": {"monitor": "3s"},
}
CHECK = {"test": ["CMD", "test", "-e", "/up"], "interval": "1s", "retries": 3}
SCRIPTS = {
    "good": "touch /up; exec sleep 1000",
    "crashing": "exit 1",
    "unhealthy": "exec sleep 1000",
    "missing": "true",
}


def ends_with_second_failure(history):
    releases = releases_of(history)
    return not is_good(releases[-1]) and sum(not is_good(release) for release in releases) == 2


def attempt_deploy(operator, release):
    kind = release.rstrip("123")
    image = "missing:1" if kind == "missing" else IMAGE
    operator.write({"web": box(f"{SCRIPTS[kind]} # {release}", SETTINGS, image=image, healthcheck=CHECK)})
    return operator.deploy("--resolve-image=never", expect=None)


def deploy(operator, release):
    said = attempt_deploy(operator, release)
    assert ("stack app is healthy" if is_good(release) else "the deploy of stack app failed") in said, said
    return said


def redeploy_good_release(operator, release):
    """On a busy machine, Docker may reject a good task with `context canceled`, and then pauses the update."""
    said = attempt_deploy(operator, release)
    if "the deploy of stack app failed" in said and "update paused" in said and "context canceled" in said:
        operator.follow(said, "resume with:")
    else:
        assert "stack app is healthy" in said, said


def healthy_count(operator):
    return len(operator.swarm.docker("ps", "--quiet", "--filter=health=healthy").split())


def update_state(operator):
    return operator.swarm.inspect("service", "app_web").get("UpdateStatus", {}).get("State")


def is_a_task_stopping(operator):
    states = [(task["Status"]["State"], task["DesiredState"]) for task in operator.swarm.get("/tasks")]
    return ("running", "shutdown") in states


def wait_for_update_to_end(operator):
    """A deploy fails as soon as a slot keeps crashing, although Docker may still be replacing another."""
    eventually(lambda: update_state(operator) != "updating", "the update to end")
    eventually(lambda: not is_a_task_stopping(operator), "the replaced tasks to stop")


@pytest.mark.parametrize("history", list(filter(ends_with_second_failure, short_histories())), ids="-".join)
def test_the_advice_after_two_failures_brings_the_good_release_back(operator, history):
    eventually(lambda: not healthy_count(operator), "the tasks of the last test to stop")
    releases = releases_of(history)
    said = [deploy(operator, release) for release in releases][-1]
    wait_for_update_to_end(operator)
    status = operator.type("status")
    good_release = next(filter(is_good, releases), None)
    specs = list(dict.fromkeys(releases))  # a repeated release is not sent, so it overwrites no spec
    can_roll_back = good_release is not None and specs[-2] == good_release
    for text in (said, status):
        assert ("service rollback" in text) is can_roll_back, text
        assert text.count("resume with") == text.count("once the cause is fixed, resume with"), text
    if good_release is None:
        assert "still serves" not in said + status
        return
    if can_roll_back:
        operator.follow(said, "roll back with:")
    elif healthy_count(operator):
        for text in (said, status):
            assert f"(image {IMAGE}, differs in command) still serves, so deploy that release again" in text, text
        redeploy_good_release(operator, good_release)
    else:
        # Docker may begin with the next slot before it notices a failure, so two deploys can stop all three tasks.
        assert "deploy a release that works" in status, status
        has_ended_before_pause = "keeps failing" in said
        assert has_ended_before_pause or "deploy a release that works" in said, said
        redeploy_good_release(operator, good_release)
    assert healthy_count(operator) == REPLICAS
    assert operator.status()["headline"] == "HEALTHY"


def test_a_rollback_against_the_advice_warns_and_is_not_advised_in_turn(operator, monkeypatch):
    # Some good tasks must be left. With a delay, Docker notices a failure before it begins with the next slot.
    monkeypatch.setitem(SETTINGS, "replicas", 5)
    monkeypatch.setitem(SETTINGS, "update_config", SETTINGS["update_config"] | {"delay": "5s"})
    for release in ("good1", "crashing2", "missing3"):
        deploy(operator, release)
    warning, *_, error = operator.type("--write service rollback --quiet app_web", expect=1).splitlines()[1:]
    assert "this deploys it again, which stops tasks of the release" in warning
    assert "do not roll back" in error
    assert "service rollback" not in error
