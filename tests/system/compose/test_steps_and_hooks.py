"""The images, addresses and output of steps and hooks, compared with Docker Compose wherever it can run the case."""

import json
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.real_engine.container_engine import OwnEngine
from tests.support.waiting import wait_for
from tests.system.compose.runner import Project, why_no_compose

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_no_compose()), reason=why_no_compose()),
]

BOX = {
    "image": "box:1",
    "pull_policy": "never",
    "command": "sleep 300",
    "stop_signal": "SIGKILL",
    "volumes": ["./out:/out"],
}
HOLD = "trap 'exit 0' TERM; echo began >> /out/log; while true; do sleep 0.1; done"


def write(project: Project, services: dict[str, object], **keys: object) -> None:
    (project.directory / "compose.yaml").write_text(json.dumps({"services": services, **keys}))


def test_config_lists_the_same_images_as_compose(project: Project) -> None:
    write(project, {"web": {**BOX, "pre_start": [{"image": "tool:1"}, {"command": "true"}]}})
    assert project.run("config", "--images").stdout.split() == ["box:1", "tool:1"]
    assert set(project.compose("config", "--images").split()) == {"box:1", "tool:1"}


def logged(project: Project) -> list[str]:
    return (project.directory / "out/log").read_text().split()


def step(script: str, **keys: object) -> dict[str, object]:
    return {"command": ["sh", "-c", script], "user": "0", **keys}


def end_step(project: Project, waiting: str, ending: Callable[[], object]) -> str:
    """Call `ending` while a command waits for a step. Return the command's errors, which must have failed it."""
    with ThreadPoolExecutor() as pool:
        command = pool.submit(project.run, *waiting.split(), expect=1)
        wait_for(lambda: logged(project), "the step to begin")
        ending()
        return command.result().stderr


@pytest.mark.parametrize(
    ("ending", "event"),
    [
        ("down web", "removed"),
        pytest.param("stop web", "stopped", marks=pytest.mark.release),
        pytest.param("service rm web", "removed", marks=pytest.mark.release),
        pytest.param("rm -s -f web", "removed", marks=pytest.mark.release),
        pytest.param("scale web=0", "scaled to 0", marks=pytest.mark.release),
        pytest.param("service update -d --env-add V=2 web", "changed by another command", marks=pytest.mark.release),
    ],
)
def test_up_fails_if_another_command_ends_its_step(project: Project, ending: str, event: str) -> None:
    write(project, {"web": {**BOX, "pre_start": [step(HOLD)]}})
    errors = end_step(project, "up -d", lambda: project.run(*ending.split()))
    events = f"{event}|stopped" if event == "removed" else event  # a command may stop it first
    assert re.search(f"web was ({events}) before its pre_start steps had finished", errors)


@pytest.mark.parametrize(
    "ending",
    [
        "stop web",
        pytest.param("down web", marks=pytest.mark.release),
        pytest.param("scale web=0", marks=pytest.mark.release),
    ],
)
def test_status_wait_fails_if_another_command_ends_a_step(project: Project, ending: str) -> None:
    """The other service works. Its second check shows that `status --wait` has seen the step."""
    check = {"test": "echo checked >> /out/log", "interval": "10m", "start_period": "1m", "start_interval": "1s"}
    web = {**BOX, "pre_start": [step(HOLD)], "scale": 0}
    write(project, {"web": web, "other": {**BOX, "user": "0", "healthcheck": check}})
    project.run("up", "-d")
    project.run("scale", "--detach", "web=1")
    wait_for(lambda: "began" in logged(project), "the step to begin")
    (project.directory / "out/log").write_text("")
    errors = end_step(project, "status --wait", lambda: project.run(*ending.split()))
    assert re.search("web was .* before its pre_start steps had finished", errors)


@pytest.mark.release
@pytest.mark.parametrize("mode", ["replicated", "replicated-job"])
@pytest.mark.parametrize(("waiting", "ending"), [("scale web=1", "stop web"), ("scale slow=1 web=1", "scale web=0")])
def test_other_waits_fail_too(project: Project, mode: str, waiting: str, ending: str) -> None:
    web = {**BOX, "pre_start": [step(HOLD)], "deploy": {"mode": mode, "replicas": 0}}
    slow = {**BOX, "pre_start": [step("sleep 300")], "scale": 0, "stop_grace_period": "0s"}
    write(project, {"web": web, "slow": slow})
    project.run("up", "-d")
    errors = end_step(project, waiting, lambda: project.run(*ending.split()))
    assert "before its pre_start steps had finished" in errors


@pytest.mark.release
@pytest.mark.parametrize("tool", ["compose", "run"], ids=["compose", "swarmtui"])
def test_up_fails_if_its_step_is_killed_as_in_compose(project: Project, engine: OwnEngine, tool: str) -> None:
    def kill() -> None:
        engine.docker("kill", *engine.names("status=running"))

    write(project, {"web": {**BOX, "pre_start": [step(HOLD)]}})
    if tool == "run":
        assert "137" in end_step(project, "up -d", kill)
        return
    with ThreadPoolExecutor() as pool:
        up = pool.submit(project.compose, "up", "-d")
        wait_for(lambda: logged(project), "the step to begin")
        kill()
        assert "137" in str(up.exception())
    project.compose("down")


@pytest.mark.release
@pytest.mark.parametrize("tool", ["compose", "run"], ids=["compose", "swarmtui"])
def test_commands_that_run_no_step_need_no_image_of_one(project: Project, engine: OwnEngine, tool: str) -> None:
    run = getattr(project, tool)
    engine.docker("tag", "box:1", "tool:1")
    write(project, {"web": {**BOX, "pre_start": [step("echo ran >> /out/log", image="tool:1")]}})
    run("up", "-d")
    engine.docker("rmi", "tool:1")
    run("restart", "web")
    run("exec", "-T", "web", "true")
    if tool == "run":  # Compose asks for the image in these too.
        for line in ("up -d", "stop web", "start web", "scale web=2", "run --rm --pull never web true"):
            run(*line.split())
        assert "image tool:1 not found" in run("up", "-d", "--force-recreate", expect=1).stderr
    assert logged(project) == ["ran"]
    run("down")


@pytest.mark.release
@pytest.mark.parametrize("tool", ["compose", "run"], ids=["compose", "swarmtui"])
def test_a_step_has_its_services_fixed_address(project: Project, tool: str) -> None:
    script = "ip -o -4 address show eth0 | awk '{print $$4}' >> /out/log"
    lan = {"ipv4_address": "172.28.0.10"}
    web = {**BOX, "networks": {"lan": lan}, "pre_start": [step(script)], "post_start": [step(script)]}
    write(project, {"web": web}, networks={"lan": {"ipam": {"config": [{"subnet": "172.28.0.0/24"}]}}})
    getattr(project, tool)("up", "-d")
    assert logged(project) == ["172.28.0.10/24", "172.28.0.10/24"]
    getattr(project, tool)("down")


@pytest.mark.release
def test_a_failed_hook_fails_up_as_in_compose_and_its_output_is_in_logs(project: Project) -> None:
    write(project, {"web": {**BOX, "post_start": [step("echo no such table; echo giving up; exit 3")]}})
    with pytest.raises(AssertionError, match="hook exited with status 3"):
        project.compose("up", "-d")
    project.compose("down")
    said = project.run("up", "-d", expect=1).stderr
    assert "post_start hook sh exited with code 3" in said
    assert said.count("giving up") == 1
    assert "no such table" in project.run("logs", "web").stdout
