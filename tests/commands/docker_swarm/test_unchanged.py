"""A deploy does not send a service that has its spec already."""

import copy
import json

import pytest

from swarmtui.commands.docker_swarm.deploy import wait
from swarmtui.health import swarm_deploy
from tests.commands.docker_swarm.stack_files import WEB, accept_network, as_deployed_from_file, updates, write
from tests.commands.docker_swarm.stack_files import shell as shell
from tests.docker_swarm.fake_state import now
from tests.support.waiting import FOREVER_S

pytestmark = pytest.mark.slow

DEPLOY = "--write stack deploy --resolve-image never"


@pytest.fixture(autouse=True)
def web(shell, fake_swarm, monkeypatch):
    monkeypatch.setattr(wait, "POLL_S", 0.01)
    monkeypatch.setattr(swarm_deploy, "STEADY_MAX_S", 0)
    fake_swarm.intercept = accept_network
    service = fake_swarm.find("services", "shop_web")
    service["PreviousSpec"] = copy.deepcopy(service["Spec"])
    service["PreviousSpec"]["TaskTemplate"]["ContainerSpec"]["Image"] = "box:0"
    return service


def test_a_deploy_of_one_service_keeps_the_rollback_of_another(shell, fake_swarm, web):
    fake_swarm.add_service("shop_api", 3, stack="shop")
    as_deployed_from_file(fake_swarm, "shop_api")
    write({"web": WEB, "api": WEB | {"image": "box:2", "depends_on": ["web"]}})
    result = shell(f"{DEPLOY} --format json").json[-1]
    assert (result["Healthy"], result["Updated"], updates(fake_swarm)) == (True, ["shop_web", "shop_api"], ["shop_api"])
    assert web["PreviousSpec"]["TaskTemplate"]["ContainerSpec"]["Image"] == "box:0"


@pytest.mark.parametrize("options", ["", "--detach", "--no-ordered", "--with-registry-auth"])
@pytest.mark.parametrize("state", ["paused", "rollback_paused"])
def test_a_retry_fails_while_the_update_is_paused_and_does_not_resume_it(shell, fake_swarm, web, state, options):
    web["UpdateStatus"] = {"State": state, "StartedAt": now()}
    said = shell(f"{DEPLOY} {options}", expect=1).err
    assert "resume with: swarmtui --docker prod --write service update shop_web\n" in said
    assert not updates(fake_swarm)


@pytest.mark.parametrize("has_login", [True, False])
def test_a_login_is_no_reason_to_send_a_service(shell, fake_swarm, has_login):
    logins = {"https://index.docker.io/v1/": {"auth": "YTpi"}} if has_login else {}
    (fake_swarm.config / "config.json").write_text(json.dumps({"auths": logins}))
    said = shell(f"{DEPLOY} --detach --with-registry-auth").err
    assert ("--write service update --with-registry-auth shop_web" in said) is has_login
    assert not updates(fake_swarm)


def test_the_renewal_of_a_login_changes_nothing_else(shell, fake_swarm, web):
    (fake_swarm.config / "config.json").write_text('{"auths": {"https://index.docker.io/v1/": {"auth": "YTpi"}}}')
    mounts = [{"Type": "tmpfs", "Target": target} for target in ("/z", "/a")]  # the docker command would sort these
    web["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"] = mounts
    shell("--write service update -d --with-registry-auth shop_web")
    assert (updates(fake_swarm), web["Spec"]) == (["shop_web"], web["PreviousSpec"])


@pytest.mark.parametrize("state", ["paused", "rollback_paused"])
def test_a_pause_is_over_once_every_replica_has_long_run_the_current_spec(shell, fake_swarm, web, state):
    web["UpdateStatus"] = {"State": state, "StartedAt": now()}
    fake_swarm.clock_ahead_s = 60
    assert "stack shop is healthy" in shell(DEPLOY).out
    assert "HEALTHY" in shell("status").out
    assert not shell("--write scale -d shop_web=4").err


@pytest.mark.parametrize(
    ("line", "is_refused"),
    [
        ("scale -d shop_web=4", True),
        ("restart shop_web", True),
        ("service update -d --replicas 4 shop_web", True),
        ("service update -d --label-add team=shop shop_web", True),
        ("stack deploy -d --resolve-image never -c scaled.yaml", True),
        ("service update -d shop_web", False),
        ("service update -d --force shop_web", False),
        ("service update -d --env-add FIXED=1 shop_web", False),
        ("stack deploy -d --resolve-image never -c fixed.yaml", False),
    ],
)
def test_only_a_command_that_is_meant_to_resumes_a_failed_update(shell, fake_swarm, web, line, is_refused):
    web["UpdateStatus"] = {"State": "paused", "StartedAt": now()}
    fake_swarm.clock_ahead_s = 60
    fake_swarm.set_task(fake_swarm.tasks_of("shop_web")[0], "failed")
    network = {"Id": "n", "Name": "shop_default", "Scope": "local"}
    fake_swarm.intercept = lambda request: (200, network) if "/networks/" in request.path else None
    write({"web": WEB | {"deploy": {"replicas": 4}}}, "scaled.yaml")
    write({"web": WEB | {"image": "box:2"}}, "fixed.yaml")
    assert "this resumes the paused update of shop_web" in shell(f"--write {line}", expect=int(is_refused)).err
    assert bool(updates(fake_swarm)) is not is_refused


@pytest.mark.parametrize(
    ("image", "is_reset"), [("box:debug", True), ("other/box:1", True), (f"box:1@sha256:{'a' * 64}", False)]
)
def test_an_image_that_was_set_by_hand_is_replaced_without_asking_a_registry(shell, fake_swarm, web, image, is_reset):
    web["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] = image
    assert (f"Image: {image} -> box:1" in shell(f"{DEPLOY} --detach").err) is is_reset
    assert web["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] == ("box:1" if is_reset else image)
    assert not any(request.path.startswith("/distribution") for request in fake_swarm.requests)


@pytest.mark.parametrize(
    ("earlier_state", "is_same_update", "code"),
    [
        ("rollback_completed", True, 0),
        ("rollback_started", True, 0),
        ("rollback_completed", False, 1),
        ("updating", True, 1),
    ],
)
def test_only_a_rollback_during_the_deploy_fails_it(shell, fake_swarm, web, earlier_state, is_same_update, code):
    web["UpdateStatus"] = {"State": earlier_state, "StartedAt": now(-60)}
    later = {"State": "rollback_completed"} | ({} if is_same_update else {"StartedAt": now()})

    def finish_during_wait(request):
        if "_up-to-date" in str(request.query) and "label" in str(request.query):
            web["UpdateStatus"] |= later

    fake_swarm.intercept = finish_during_wait
    shell(DEPLOY, expect=code)
    assert not updates(fake_swarm)


def test_a_service_that_has_long_been_steady_is_not_watched_again(shell, fake_swarm, monkeypatch):
    monkeypatch.setattr(swarm_deploy, "STEADY_MAX_S", FOREVER_S)
    fake_swarm.clock_ahead_s = 2 * FOREVER_S
    assert "stack shop is healthy" in shell(DEPLOY).out


def test_another_release_of_an_unchanged_service_is_noticed(shell, fake_swarm, web):
    def deploy_another(request):
        if request.path == "/tasks" and "label" in str(request.query) and "UpdateStatus" not in web:
            fake_swarm.update_service(web, web["PreviousSpec"])

    fake_swarm.intercept = deploy_another
    assert "shop_web REPLACED" in shell(DEPLOY, expect=1).out
