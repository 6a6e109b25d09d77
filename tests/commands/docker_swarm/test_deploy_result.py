"""A deploy's wait ends with a result that says why it has failed."""

from contextlib import nullcontext

import pytest

from swarmtui.commands.docker_swarm.deploy.wait import StackWatch
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput, Note
from swarmtui.docker_swarm.client import connect

pytestmark = pytest.mark.slow

ONE_POLL_S = 1.0


@pytest.fixture
def service(fake_swarm):
    return fake_swarm.add_service("shop_db", stack="shop")


async def wait(limit_s, *, fails, migrations=()):
    """Return the fields of the result, and all that was shown."""
    out = CollectedOutput()
    async with connect("prod") as swarm:
        with pytest.raises(CommandFailed) if fails else nullcontext():
            await StackWatch(swarm, "shop", out, (), quiet=True).wait(["shop_db"], limit_s, migrations)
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


async def test_a_stall_is_named_as_the_cause_of_a_timeout(fake_swarm):
    fake_swarm.add_service("shop_db", 3, stack="shop")
    fake_swarm.stall_update("shop_db", "n3")
    fake_swarm.clock_ahead_s = 40
    result, _ = await wait(ONE_POLL_S, fails=True)
    assert result["Headline"] == "shop_db UPDATE STALLED"


async def test_a_migration_that_is_under_way_is_no_failure(service):
    result, _ = await wait(ONE_POLL_S, fails=False, migrations=["shop_db"])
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
