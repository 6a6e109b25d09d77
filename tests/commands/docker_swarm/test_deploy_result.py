"""A deploy's wait ends with a result that says why it has failed."""

from contextlib import nullcontext

import pytest

from swarmtui.commands.docker_swarm.deploy.exits import KnownValues
from swarmtui.commands.docker_swarm.deploy.release import Release
from swarmtui.commands.docker_swarm.deploy.wait import StackWatch
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput, Note
from swarmtui.docker_swarm.client import connect
from swarmtui.docker_swarm.stored_spec import StoredForm

pytestmark = pytest.mark.slow

ONE_POLL_S = 1.0


@pytest.fixture
def service(fake_swarm):
    return fake_swarm.add_service("shop_db", stack="shop")


async def wait(limit_s, *, fails, migrations=(), secret_names=()):
    """Return the fields of the result, and all that was shown."""
    out = CollectedOutput()
    async with connect("prod") as swarm:
        with pytest.raises(CommandFailed) if fails else nullcontext():
            await StackWatch(swarm, "shop", out, KnownValues((), secret_names), quiet=True).wait(
                ["shop_db"], limit_s, migrations
            )
    return out.items[-1].more_fields, out.items


async def test_a_rollback_is_a_problem_although_status_finds_none(service):
    service["UpdateStatus"] = {"State": "rollback_completed", "Message": "rollback completed"}
    result, _ = await wait(60, fails=True)
    assert (result["Healthy"], result["Headline"]) == (False, "shop_db ROLLED BACK")
    assert result["Problems"][0]["next_step"] == "see: swarmtui --docker prod service ps --no-trunc shop_db"


@pytest.mark.parametrize("limit_s", [0, ONE_POLL_S])
async def test_a_timeout_is_a_problem_although_all_tasks_run(service, limit_s):
    service["UpdateStatus"] = {"State": "updating"}
    result, _ = await wait(limit_s, fails=True)
    assert (result["Healthy"], result["Headline"]) == (False, "shop_db UNFINISHED")


async def test_a_release_is_said_to_be_out_if_only_an_unchanged_service_is_unhealthy(fake_swarm, service):
    fake_swarm.add_service("shop_web", stack="shop")["Spec"]["UpdateConfig"] = {"Monitor": 1}
    service["UpdateStatus"] = {"State": "paused", "Message": "update paused"}
    fake_swarm.set_task(fake_swarm.tasks_of("shop_db")[0], "failed", "task: non-zero exit (1)")
    services = {name: fake_swarm.find("services", name) for name in ("shop_db", "shop_web")}
    specs = {name: stored["Spec"] for name, stored in services.items()}
    release = Release(specs, services, StoredForm((1, 41), {}), unsent=["shop_db"])
    async with connect("prod") as swarm:
        watch = StackWatch(swarm, "shop", CollectedOutput(), KnownValues((), ()), quiet=True, release=release)
        with pytest.raises(CommandFailed, match=r"the release of shop_web is out, but .* because of shop_db"):
            await watch.wait(["shop_db", "shop_web"], 60)


async def test_a_stall_is_named_as_the_cause_of_a_timeout(fake_swarm):
    fake_swarm.add_service("shop_db", 3, stack="shop")
    fake_swarm.stall_update("shop_db", "n3")
    fake_swarm.clock_ahead_s = 40
    result, _ = await wait(ONE_POLL_S, fails=True)
    assert result["Headline"] == "shop_db UPDATE STALLED"


async def test_a_migration_that_still_runs_at_the_timeout_fails_the_deploy(service):
    result, _ = await wait(ONE_POLL_S, fails=True, migrations=["shop_db"])
    (problem,) = result["Problems"]
    assert (problem["word"], problem["next_step"]) == ("UNFINISHED", "see: swarmtui --docker prod service ps shop_db")


async def test_a_migration_that_waits_for_its_retry_fails_with_its_output(fake_swarm, service):
    (task,) = fake_swarm.tasks_of("shop_db")
    fake_swarm.log(task, "duplicate column")
    fake_swarm.set_task(task, "failed", "task: non-zero exit (1)")
    result, shown = await wait(ONE_POLL_S, fails=True, migrations=["shop_db"])
    assert result["Headline"] == "shop_db FAILED"
    assert "non-zero exit (1)" in result["Problems"][0]["cause"]
    assert Note("  | duplicate column") in shown


@pytest.mark.parametrize(("stack", "headline"), [("shop", "worker CRASHING"), ("other", "HEALTHY")])
async def test_a_service_of_the_stack_counts_although_it_is_not_in_the_file(fake_swarm, stack, headline):
    database = fake_swarm.add_service("shop_db", stack="shop")
    database["Spec"]["UpdateConfig"] = {"Monitor": 1}
    fake_swarm.add_service("worker", stack=stack)
    fake_swarm.add_crashes("worker", run_s=2, delay_s=60, ended_in_s=-1)
    result, shown = await wait(60, fails=False)
    assert result["Headline"] == headline
    assert (shown[-1].text == "stack shop is healthy") is result["Healthy"] is (stack == "other")


@pytest.mark.parametrize("state", ["paused", "rollback_completed"])
async def test_a_crash_of_the_previous_release_is_not_quoted(fake_swarm, state):
    service = fake_swarm.add_service("shop_db", 2, stack="shop")
    service["UpdateStatus"] = {"State": state, "Message": "the update has failed"}
    new, old = fake_swarm.tasks_of("shop_db")
    outdated = old if state == "paused" else new
    outdated["Spec"] = outdated["Spec"] | {"ContainerSpec": {"Image": "box:2"}}
    for task, release in ((new, "this release"), (old, "the previous release")):
        fake_swarm.log(task, f"output of {release}")
        fake_swarm.set_task(task, "failed", f"error of {release}")
    result, shown = await wait(60, fails=True)
    assert Note("  | output of this release") in shown
    assert "error of this release" in result["Problems"][0]["cause"]
    assert "the previous release" not in str(shown)


@pytest.mark.parametrize(("secret_names", "is_quoted"), [((), False), (("key",), True)])
async def test_output_is_quoted_only_if_the_deploy_knows_all_its_secrets(fake_swarm, service, secret_names, is_quoted):
    fake_swarm.add_value("secret", "key")
    fake_swarm.use_value("shop_db", "secret", "key")
    task = fake_swarm.tasks_of("shop_db")[-1]
    fake_swarm.log(task, "invalid key")
    fake_swarm.set_task(task, "failed", "task: non-zero exit (1)")
    _, shown = await wait(ONE_POLL_S, fails=True, migrations=["shop_db"], secret_names=secret_names)
    assert (Note("  | invalid key") in shown) is is_quoted
    assert ("it may contain secret key; see: swarmtui logs shop_db" in str(shown)) is not is_quoted
