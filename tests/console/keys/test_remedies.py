"""The key bar offers the remedy for the present trouble first, and uses the width of the screen."""

import attrs
import pytest

from swarmtui.objects.records import UpdateStatus
from swarmtui.objects.states import TaskState, UpdateState
from tests.console.support.driver import press, resize, settle, wait_for_text
from tests.console.support.scenes import run_for
from tests.console.support.screen_helpers import click

pytestmark = pytest.mark.slow


async def key_bar(app, pilot, *keys: str) -> str:
    return " ".join((await press(app, pilot, *keys)).splitlines()[-1].split())


def pause_update(cluster, name: str, state: UpdateState = UpdateState.PAUSED) -> None:
    status = UpdateStatus(state, cluster.now, failure=f"{name}.1: exit 1")
    cluster.services = tuple(
        attrs.evolve(service, previous_spec=service.spec, update_status=status) if service.name == name else service
        for service in cluster.services
    )
    cluster.emit_records()


def test_the_only_paused_update_is_rolled_back_without_a_selection(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n5")
        pause_update(cluster, "web")
        assert (await key_bar(app, pilot)).startswith("B roll back web H heal all")
        await pilot.press("B")
        await settle(app, pilot)
        assert cluster.ran == [("service", "rollback", "web")]
        assert (await key_bar(app, pilot, "2", "home")).startswith(": rollback web")  # B would act on the selection
        pause_update(cluster, "ticker")
        assert (await key_bar(app, pilot, "0", "B")).startswith(": rollback ticker")
        assert len(cluster.ran) == 1

    ui(scene)


def test_no_rollback_is_offered_for_a_paused_rollback_or_without_a_quorum(ui):
    async def scene(app, cluster, pilot):
        pause_update(cluster, "web", UpdateState.ROLLBACK_PAUSED)
        assert "roll" not in await key_bar(app, pilot, "B")
        assert not cluster.ran
        pause_update(cluster, "web")
        cluster.apply_command("kill", "n1", "n2", "n3")
        assert (await key_bar(app, pilot)).startswith("H heal all R start n1")

    ui(scene)


def test_a_service_that_stays_down_is_offered_a_start_whatever_is_selected(ui):
    async def scene(app, cluster, pilot):
        cluster.end_without_restart("ticker", TaskState.FAILED, "task: non-zero exit (137)", 137)
        cluster.emit_records()
        assert (await key_bar(app, pilot)).startswith(": start ticker K kill n1")
        await click(app, pilot, ": start ticker")
        await pilot.press("enter")
        await settle(app, pilot)
        assert cluster.ran == [("start", "ticker")]
        assert (await key_bar(app, pilot, "2", "home", "down", "down")).startswith("R restart ticker S stop")

    ui(scene)


def test_a_wide_bar_has_every_key_of_the_selection(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1")
        await run_for(app, cluster, 2)
        assert "P pause D drain i replay enter detail" in await key_bar(app, pilot, "right")
        assert "N scale" in await key_bar(app, pilot, "2", "end")
        assert "N scale" not in await key_bar(app, pilot, "home")  # a global service

    ui(scene, (160, 48))


def test_the_replay_is_suggested_once_after_the_tasks_have_moved(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1")
        await run_for(app, cluster, 2)
        assert "Too fast" not in await press(app, pilot)
        await run_for(app, cluster, 10)
        assert "Too fast" in await press(app, pilot)
        await run_for(app, cluster, 20)
        assert "Too fast" not in await press(app, pilot)
        cluster.apply_command("kill", cluster.leader.name)
        for _ in range(4):
            await run_for(app, cluster, 4)
            assert "Too fast" not in await press(app, pilot)

    ui(scene, (160, 48))


def test_the_hint_never_displaces_the_reason_why_the_leader_won(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1")
        await run_for(app, cluster, 12)
        assert "n3 won" in await press(app, pilot)

    ui(scene, (100, 30))


def test_no_key_changes_the_cluster_in_a_window_that_is_too_small(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n5")
        await press(app, pilot)
        await resize(pilot, 50, 14)
        await press(app, pilot, "K", "ctrl+k", "S", "P", "R", "D", "M", "H", "u", "minus", "U", "X")
        await settle(app, pilot)
        assert not cluster.ran
        await wait_for_text(app, pilot, "too small")
        await resize(pilot, 60, 16)
        await press(app, pilot, "H")
        await settle(app, pilot)
        assert cluster.ran == [("heal", "--keep-pace")]

    ui(scene, toasts=True)


def test_esc_closes_only_the_notification_while_one_is_shown(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "5", "f", "slash", "x", "enter")
        app.notify("a message")
        await wait_for_text(app, pilot, "a message")
        assert "a message" not in await press(app, pilot, "escape")
        assert app.main_screen.event_stream.filter == "x"
        await press(app, pilot, "escape")
        assert not app.main_screen.event_stream.filter
        assert app.main_screen.navigation.is_full

    ui(scene, toasts=True)


def test_a_narrow_bar_shows_how_to_undo_a_drain(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("drain", "n1")
        assert (await key_bar(app, pilot)).startswith("D activate n1 K kill")

    ui(scene, (80, 24))
