"""An update whose new task was lost with its node has stalled, and nothing that merely looks like it has."""

import json
import math
from types import SimpleNamespace

import pytest
import trio

from swarmtui.commands.docker_swarm.deploy.exits import KnownValues
from swarmtui.commands.docker_swarm.deploy.wait import StackWatch
from swarmtui.commands.framework.output import Note
from swarmtui.docker_swarm.client import connect
from swarmtui.objects.quantities import SECOND_NS
from tests.docker_swarm.fake_state import now


@pytest.fixture
def release(shell, fake_swarm):
    service, lost = fake_swarm.stall_update("shop_web", "n4")
    *old, _, replacement = fake_swarm.tasks_of("shop_web")
    fake_swarm.clock_ahead_s = 40
    node = fake_swarm.find("nodes", "n4")
    node["Spec"]["Availability"] = "drain"
    return SimpleNamespace(service=service, lost=lost, old=old, replacement=replacement, node=node)


@pytest.mark.parametrize(("state", "word"), [("updating", "updating"), ("rollback_started", "rolling back")])
def test_status_has_the_progress_the_stall_and_both_remedies(shell, release, state, word):
    release.service["UpdateStatus"]["State"] = state
    text = shell("status").out
    assert "prod: shop_web UPDATE STALLED" in text
    assert f"shop_web: {word} 1/4" in text
    assert "3 tasks have not been replaced; start n4" in text
    assert "spec to roll back to, use: swarmtui --docker prod --write service update --force shop_web" in text
    assert "has stalled" in shell("service ls").err


def replace_old_tasks(release):
    for task in release.old:
        task["Spec"] = release.replacement["Spec"]


NEIGHBOURS = {
    "completed": lambda release: release.service["UpdateStatus"].update(State="completed"),
    "just begun": lambda release: release.service["UpdateStatus"].update(StartedAt=now(35)),
    "long delay": lambda release: release.service["Spec"].update(UpdateConfig={"Delay": 35 * SECOND_NS}),
    "no old task": replace_old_tasks,
    "lost task ran": lambda release: release.lost["Status"].update(State="running"),
    "lost task is old": lambda release: release.lost.update(Spec=release.old[0]["Spec"]),
    "node is not down": lambda release: release.node["Status"].update(State="unknown"),
    "slow pull": lambda release: release.replacement["Status"].update(State="preparing"),
    "slow stop": lambda release: release.old[0].update(DesiredState="shutdown"),
    "recent start": lambda release: release.replacement.update(UpdatedAt=now(35)),
}


@pytest.mark.parametrize("difference", NEIGHBOURS)
def test_an_update_has_stalled_only_if_every_sign_is_there(shell, release, difference):
    NEIGHBOURS[difference](release)
    assert "stalled" not in shell("status").out.lower()


def test_old_tasks_are_shown_after_a_repeated_deploy_has_erased_the_status(shell, release):
    del release.service["UpdateStatus"]
    assert "shop_web: 1/4 updated, but Docker reports no update in progress" in shell("status").out
    replace_old_tasks(release)
    assert "updated" not in shell("status").out


def test_an_erased_update_that_stands_still_gets_a_note_with_advice_and_is_no_problem(shell, release):
    del release.service["UpdateStatus"]
    status = json.loads(shell("status --format json").out)
    assert status["healthy"]
    (note,) = status["notes"]
    assert note["text"].endswith("use: swarmtui --docker prod --write service update --force shop_web")
    text = shell("status").out
    assert f"NOTE: {note['text']}" in text
    assert text.count("1/4 updated") == 1
    assert note["text"] in shell("service ls").err


@pytest.mark.parametrize("difference", ["long delay", "no old task", "slow pull", "slow stop", "recent start"])
def test_an_erased_update_that_may_be_advancing_gets_no_advice(shell, release, difference):
    del release.service["UpdateStatus"]
    NEIGHBOURS[difference](release)
    assert "--force" not in shell("status").out


def test_an_update_that_docker_has_yet_to_begin_gets_no_advice(shell, release):
    del release.service["UpdateStatus"]
    release.service["UpdatedAt"] = now(40)
    assert "--force" not in shell("status").out


async def test_a_deploy_says_why_it_waits_for_an_erased_update(release):
    del release.service["UpdateStatus"]
    shown = []

    def show(item):
        shown.append(item)
        waiting.cancel()

    async with connect("prod") as swarm:
        with trio.CancelScope() as waiting:
            await StackWatch(swarm, "shop", SimpleNamespace(show=show), KnownValues(), quiet=False).wait(
                ["shop_web"], math.inf
            )
    (note,) = (item.text for item in shown if isinstance(item, Note))
    assert note.startswith("shop_web: 1/4 updated, but Docker reports no update in progress")
    assert note.endswith("service update --force shop_web")
