"""What a deploy does if someone else changes its services before it has finished."""

import copy

import pytest

from swarmtui.commands.docker_swarm.deploy import wait
from swarmtui.health import swarm_deploy
from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, accept_network, templates, updates, write
from tests.commands.docker_swarm.stack_files import shell as shell

pytestmark = pytest.mark.slow

ORDERED = "--write stack deploy --resolve-image never --format json"
AT_ONCE = f"{ORDERED} --no-ordered"
COMPLETED = {"condition": "service_completed_successfully"}
MIGRATE = {"restart": "no", "healthcheck": {"disable": True}, "deploy": {"replicas": 1}}
BOTH = ["shop_migrate", "shop_web"]


@pytest.fixture(autouse=True)
def release(shell, fake_swarm, monkeypatch):
    """The swarm runs box:1, and the file has box:2."""
    monkeypatch.setattr(wait, "POLL_S", 0.01)
    monkeypatch.setattr(swarm_deploy, "STEADY_MAX_S", 0)
    fake_swarm.add_service("shop_migrate", stack="shop")
    migrate = MIGRATE | {"image": "box:2", "volumes": ["/tmp", "/data"]}
    write({"migrate": migrate, "web": WEB | {"image": "box:2", "depends_on": {"migrate": COMPLETED}}})


def meanwhile(engine, name, change, *, after="shop_migrate", poll=2):
    """Change a service at this poll `after` one was sent. A migration completes, unless the change is still due."""
    poll_count = 0

    def intercept(request):
        nonlocal poll_count
        if request.path == "/nodes" and after in updates(engine):
            poll_count += 1
            if poll_count == poll:
                service = engine.find("services", name)
                spec = copy.deepcopy(service["Spec"])
                change(spec)
                engine.update_service(service, spec, is_rollback=change is roll_back)
        if poll_count >= poll or after != "shop_migrate":
            for task in engine.tasks_of("shop_migrate"):
                if task["Status"]["State"] == "running":
                    engine.set_task(task, "complete")
                    task["DesiredState"] = "shutdown"
        return accept_network(request)

    engine.intercept = intercept


def set_image(spec, image):
    spec["Labels"]["com.docker.stack.image"] = image
    spec["TaskTemplate"]["ContainerSpec"]["Image"] = image


def deploy_another(spec):
    set_image(spec, "box:3")


def deploy_the_same(spec):
    set_image(spec, "box:2")


def roll_back(spec):
    set_image(spec, "box:0")


def scale(spec):
    spec["Mode"]["Replicated"]["Replicas"] += 1


def force(spec):
    spec["TaskTemplate"]["ForceUpdate"] += 1
    mounts = spec["TaskTemplate"]["ContainerSpec"].get("Mounts", [])
    mounts.sort(key=lambda mount: mount["Target"])  # as `docker service update` does


@pytest.mark.parametrize(("name", "poll"), [("shop_migrate", 1), ("shop_migrate", 2), ("shop_web", 2)])
def test_no_stage_is_sent_after_another_release(shell, fake_swarm, name, poll):
    meanwhile(fake_swarm, name, deploy_another, poll=poll)
    done = shell(ORDERED, expect=1)
    result = done.json[-1]
    assert updates(fake_swarm) == ["shop_migrate"]
    assert (result["Headline"], result["NotUpdated"]) == (f"{name} REPLACED", ["shop_web"])
    assert name not in result["Updated"]
    assert f"someone else has given {name} another release" in done.err
    assert "to finish" not in done.err


@pytest.mark.parametrize("command", [ORDERED, AT_ONCE])
def test_the_health_of_another_release_is_no_success(shell, fake_swarm, command):
    meanwhile(fake_swarm, "shop_web", deploy_another, after="shop_web", poll=1)
    assert shell(command, expect=1).json[-1]["Headline"] == "shop_web REPLACED"


@pytest.mark.parametrize(
    ("name", "change"),
    [
        ("shop_migrate", scale),
        ("shop_migrate", force),
        ("shop_migrate", deploy_the_same),
        ("shop_web", scale),
        ("shop_web", force),
        ("shop_web", roll_back),
    ],
)
def test_a_harmless_change_holds_nothing_back(shell, fake_swarm, name, change):
    meanwhile(fake_swarm, name, change)
    assert shell(ORDERED).json[-1]["Healthy"]
    assert updates(fake_swarm) == BOTH


def test_dockers_rollback_is_not_taken_for_another_release(shell, fake_swarm):
    meanwhile(fake_swarm, "shop_web", roll_back, after="shop_web", poll=1)
    assert shell(ORDERED, expect=1).json[-1]["Headline"] == "shop_web ROLLED BACK"


def test_a_default_that_the_engine_adds_is_not_taken_for_another_release(shell, fake_swarm):
    meanwhile(fake_swarm, "shop_migrate", scale)
    intercept = fake_swarm.intercept

    def add_default(request):
        if request.path.endswith("/update"):
            request.body["TaskTemplate"]["NewField"] = "default"
        return intercept(request)

    fake_swarm.intercept = add_default
    assert shell(ORDERED).json[-1]["Healthy"]


def test_a_tag_that_moves_after_the_preview_of_an_unchanged_service_is_no_other_release(shell, fake_swarm):
    write({"web": WEB})
    fake_swarm.intercept = accept_network
    shell(AT_ONCE)

    def resolve_differently(request):
        if request.path.endswith("/update"):
            request.body["TaskTemplate"]["ContainerSpec"]["Image"] += f"@sha256:{'1' * 64}"
        return accept_network(request)

    fake_swarm.intercept = resolve_differently
    assert shell(AT_ONCE).json[-1]["Healthy"]


def test_a_service_that_has_got_this_release_keeps_its_spec_to_roll_back_to(shell, fake_swarm):
    web = fake_swarm.find("services", "shop_web")
    good_spec = copy.deepcopy(web["Spec"])
    meanwhile(fake_swarm, "shop_web", deploy_the_same)
    done = shell(ORDERED)
    assert web["PreviousSpec"] == good_spec
    assert done.json[-1]["Updated"] == BOTH
    assert "shop_web has got this release in the meantime" in done.err


@pytest.mark.parametrize("path", ["/networks/create", "/update"], ids=["before-its-read", "after-its-read"])
@pytest.mark.parametrize(("change", "word"), [(deploy_the_same, "HEALTHY"), (deploy_another, "shop_web REPLACED")])
def test_a_change_while_the_docker_command_runs_is_not_overwritten(shell, fake_swarm, path, change, word):
    web = fake_swarm.find("services", "shop_web")
    good_spec = copy.deepcopy(web["Spec"])
    new_spec = copy.deepcopy(good_spec)
    change(new_spec)
    meanwhile(fake_swarm, "shop_migrate", deploy_the_same)
    intercept = fake_swarm.intercept

    def change_web(request):
        has_migrated = any(task["Status"]["State"] == "complete" for task in fake_swarm.tasks_of("shop_migrate"))
        if has_migrated and request.path.endswith(path) and web["Spec"] == good_spec:
            fake_swarm.update_service(web, new_spec)
        return intercept(request)

    fake_swarm.intercept = change_web
    assert shell(ORDERED, expect=0 if word == "HEALTHY" else 1).json[-1]["Headline"] == word
    assert (web["Spec"], web["PreviousSpec"]) == (new_spec, good_spec)


def test_a_service_that_docker_has_rolled_back_to_this_release_is_sent(shell, fake_swarm):
    migrate = MIGRATE | {"image": "box:0"}
    write({"migrate": migrate, "web": WEB | {"image": "box:0", "depends_on": {"migrate": COMPLETED}}})
    meanwhile(fake_swarm, "shop_web", roll_back)
    assert shell(ORDERED).json[-1]["Healthy"]
    assert updates(fake_swarm) == BOTH


@pytest.mark.parametrize(
    ("state", "image", "is_stopped"),
    [
        ("running", "box:2", True),
        ("starting", "box:2", True),
        ("complete", "box:2", False),
        ("running", "box:1", False),
    ],
)
def test_the_preview_warns_if_a_running_migration_will_be_stopped(shell, fake_swarm, state, image, is_stopped):
    for template in templates(fake_swarm):
        template["RestartPolicy"] = {"Condition": "none", "MaxAttempts": 0}
        template["ContainerSpec"]["Healthcheck"] = {"Test": ["NONE"]}
    for task in fake_swarm.tasks_of("shop_web"):
        fake_swarm.set_task(task, state)
    write({"web": WEB | {"restart": "no", "image": image}, "api": WEB | {"depends_on": {"web": COMPLETED}}})
    assert ("shop_web: this migration is still running" in shell(DRY_RUN).err) is is_stopped
