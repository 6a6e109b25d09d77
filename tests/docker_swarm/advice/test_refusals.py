"""What a refusal or a warning advises instead does what the user wanted."""

import asyncio
import shutil

import pytest
import trio

from swarmtui.console.live.swarm_link import SwarmLink
from swarmtui.console.swarm_app import SwarmApp
from swarmtui.docker_swarm.client import DockerSwarm
from tests.console.support.swarm_screen import Screen
from tests.docker_swarm.advice.following import command_after, eventually
from tests.docker_swarm.projects import PASSWORD, REGISTRY, box, private_registry
from tests.support.real_engine.container_engine import IMAGE

pytestmark = pytest.mark.release

PORT = [{"target": 80, "published": 8080, "mode": "host"}]


def tasks(operator):
    return operator.swarm.running_tasks("app_web")


def test_a_stack_is_run_with_the_alternatives_to_the_local_commands(operator):
    def instead_of(line, **placeholders):
        return operator.follow(operator.type(f"--write {line}", expect=1), "use:", **placeholders)

    operator.write({"web": box(ports=PORT)})
    instead_of("up", STACK="app")
    (first_task,) = tasks(operator)
    assert "app" in instead_of("ls").split()
    assert "app_web" in instead_of("port app_web 80")
    assert first_task in instead_of("explain app_web", SERVICE="app_web")
    instead_of("service rebalance app_web", SERVICE="app_web")
    eventually(lambda: tasks(operator) - {first_task}, "a new task")
    instead_of("stop app_web", SERVICE="app_web")
    assert not tasks(operator)
    instead_of("start app_web", SERVICE="app_web")
    assert tasks(operator)
    assert "n1" in operator.follow(operator.type("top app_web", expect=1), "which you can find with:")
    assert "Running" in operator.follow(operator.type("wait app_web", expect=2), "ended with:", SERVICE="app_web")
    assert "app" in operator.follow(operator.type("stack ps typo", expect=1), "see:").split()
    instead_of("down", STACK="app")
    assert operator.names("service") == []


def test_the_docker_command_takes_the_arguments_that_were_refused(operator):
    def instead_of(line, expect=1, **options):
        return operator.follow(operator.type(f"--write {line}", expect=expect), "use:", **options)

    for kind in ("secret", "config"):
        instead_of(f"{kind} create token -", stdin="x")
        assert "token" in operator.type(f"{kind} ls")
        assert '"Name": "token"' in instead_of(f"{kind} inspect token")
        instead_of(f"{kind} rm token")
        assert operator.names(kind) == []
    instead_of(f"service create --detach --name web --replicas 0 {IMAGE} sleep 1")
    instead_of("service update --detach --yes --limit-cpu 1 web")
    instead_of("service update --detach --user nobody web", expect=2)
    instead_of("service update --detach web -- sleep '2 0'")
    template = operator.swarm.inspect("service", "web")["Spec"]["TaskTemplate"]
    assert template["Resources"]["Limits"]["NanoCPUs"] == 10**9
    assert (template["ContainerSpec"]["User"], template["ContainerSpec"]["Args"]) == ("nobody", ["sleep", "2 0"])
    assert "web" in instead_of("service list", expect=2)
    assert "ingress" in instead_of("network ls", expect=2)
    assert "SWMTKN" in instead_of("swarm join-token -q worker", expect=2)
    assert "Swarm: active" in instead_of("info", expect=2)


def test_a_secret_gets_a_new_value_although_its_name_is_too_long(operator):
    def write_release(value, name):
        (operator.directory / "token").write_text(value)
        operator.write({"web": box(secrets=["token"])}, secrets={"token": {"file": "token", "name": name}})

    write_release("made-up-one", "n" * 63)
    operator.deploy()
    write_release("made-up-two", "n" * 63)
    said = operator.type(f"--write secret update {'n' * 63} token", expect=1)
    assert "set a shorter `name`" in operator.follow(said, "name with:", STACK="app", expect=1)
    write_release("made-up-two", "short")
    operator.follow(said, "name with:", STACK="app")
    assert operator.type("--write exec app_web cat /run/secrets/token") == "made-up-two"


def test_a_mistake_in_the_options_leads_to_the_right_ones(operator):
    said = operator.run("--docker", "typo", "status", expect=4).stderr
    assert "n1" in operator.follow(said, "see:").split()
    assert "needs --write after --docker n1" in operator.type("activate n1", expect=1)
    operator.type("--write activate n1")
    assert operator.type("node inspect -f {{.Status.State}} self") == "ready\n"
    operator.swarm.create_service("web", "--constraint=node.labels.gpu==yes")
    assert "no suitable node" in operator.follow(operator.type("--write exec web true", expect=1), "see:")


def test_a_service_that_has_left_the_file_is_removed_with_the_named_option(operator):
    operator.write({"web": box(), "old": box()})
    operator.deploy("--detach")
    operator.write({"web": box()})
    option = command_after(operator.deploy("--detach"), "keeps running; remove it with")
    operator.deploy("--detach", option)
    assert operator.names("service") == ["app_web"]


def test_a_stack_that_has_the_projects_former_name_is_updated(operator):
    operator.write({"web": box()})
    operator.deploy("--detach")
    operator.write({"web": box(), "cache": box()})
    operator.environment["COMPOSE_PROJECT_NAME"] = "staging"
    operator.type("--write " + command_after(operator.deploy("--dry-run"), "instead, run:"))
    assert operator.names("service") == ["app_cache", "app_web"]


def test_a_read_only_console_has_the_docker_command_for_a_shell(operator, monkeypatch):
    operator.write({"web": box()})
    operator.deploy()
    swarm = DockerSwarm("n1")
    trio.run(swarm.open)
    app = SwarmApp(SwarmLink(swarm), ascii_only=False, paint_interval_s=None)
    hints = []

    async def press_the_key():
        async with app.run_test(size=(160, 48)) as pilot:
            screen = Screen(app, pilot)
            await screen.shows("HEALTHY", "app_web")
            monkeypatch.setattr(app, "notify", lambda text, **_: hints.append(text))
            await screen.press("2", "E")

    try:
        asyncio.run(press_the_key())
    finally:
        trio.run(swarm.aclose)
    assert "42" in operator.enter_shell(command_after(hints[-1], "on n1, run:"), "echo $((6 * 7))")


def test_an_image_that_the_swarm_cannot_pull_is_pushed(operator):
    image = f"{REGISTRY}/built:1"
    (operator.directory / "Dockerfile").write_text(f"FROM {IMAGE}\nENV BUILT=1\n")
    operator.environment["DOCKER_CONFIG"] = str(shutil.copytree(operator.swarm.config, operator.directory / "docker"))
    operator.environment["DOCKER_BUILDKIT"] = "0"
    with private_registry(operator.swarm):
        operator.write({"web": box(image=image, build=".")})
        said = operator.deploy(expect=1)
        operator.paste(f"docker login --username tester --password-stdin {REGISTRY}", stdin=PASSWORD)
        operator.follow(said, "log in to it, then run:")
        operator.swarm.docker("image", "rm", image)
        assert "stack app is healthy" in operator.deploy()

        operator.paste(f"docker logout {REGISTRY}")
        operator.write({"other": box(image=f"{REGISTRY}/other:1")})
        assert "or use --resolve-image never if the nodes have it" in operator.deploy(expect=1)
        operator.swarm.docker("tag", IMAGE, f"{REGISTRY}/other:1")
        assert "stack app is healthy" in operator.deploy("--resolve-image", "never")
    operator.swarm.docker("image", "rm", f"{REGISTRY}/other:1")
