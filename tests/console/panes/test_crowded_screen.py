"""The most important information stays visible when the screen is too small for all of it."""

import re

import attrs
import pytest

from swarmtui.console.drawing.bars import key_row
from swarmtui.objects.older_wording import abbreviate
from swarmtui.objects.specs import ReplicatedJobMode
from tests.console.support.driver import on_cluster, press
from tests.console.support.scenes import run_for
from tests.manager.job_cluster import Jobs


@pytest.mark.slow
def test_completed_tasks_are_hidden_when_rows_are_scarce(ui):
    jobs = Jobs(ReplicatedJobMode(30, 2))
    jobs.run(12.5)

    async def scene(app, cluster, pilot):
        cluster.services, cluster.tasks = (jobs.job,), {task.id: task for task in jobs.tasks("job")}
        cluster.emit_records(reset=True)
        screen = await press(app, pilot, "3")
        assert screen.count("● running") == 2
        assert "○ complete" in screen
        assert "more exited" in screen
        assert "└" not in screen  # no slot has two attempts
        assert "job.2 " not in screen
        assert "job.2 " in await press(app, pilot, "a")
        assert "○ complete" not in await press(app, pilot, "a")
        assert "more exited" in await press(app, pilot, "a")
        app.main_screen.task_list.set_filter("complete")
        assert "job.2 " in await press(app, pilot, "home")

    ui(scene)


def test_slow_motion_does_not_hide_a_partition(ui):
    async def scene(app, cluster, pilot):
        cluster.partition(["n1", "n2"])
        await press(app, pilot)
        host = app.state.model.host.report
        pace = attrs.evolve(host.faults[0], id=99, kind="pace", text="pace 100", until=cluster.now + 600)
        app.state.model.host.report = attrs.evolve(host, faults=(*host.faults, pace))
        cluster.now += 1
        screen = await press(app, pilot)
        assert "SLOW 100x" in screen
        assert "╳" in screen.splitlines()[2]

    ui(scene)


@pytest.mark.slow
def test_a_notification_does_not_cover_the_header_when_a_dialog_opens(ui):
    async def scene(app, cluster, pilot):
        app.notify("an old answer")
        await press(app, pilot)
        assert "HEALTHY" in await press(app, pilot, "X")

    ui(scene, toasts=True)


@pytest.mark.parametrize("what", ["update paused", "rollback paused", "update rolled back"])
def test_a_failed_updates_message_is_shortened_to_its_reason(what):
    message = f"{what} due to failure or early termination of task web.1: task: non-zero exit (1): KeyError"
    assert abbreviate(message) == f"{what}: web.1: exit 1: KeyError"


def test_the_last_keys_are_whole_at_every_width():
    hints = [("R", "restart a-very-long-s…"), ("S", "stop"), ("l", "output"), ("E", "shell"), ("X", "partition")]
    last = [(":", "command"), ("?", "help"), ("q", "quit")]
    for width in range(60, 120):
        for advised in (None, hints[0]):
            assert "".join(text for text, _ in key_row(hints, last, width, advised)).rstrip().endswith("q quit")


def test_wrapped_output_is_whole_beside_a_long_label(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "v", "4")
        app.state.model.output.set_label(cluster.followed[0][1], "a-service-with-a-long-name.1", 0)
        cluster.print_lines("one two three four five six seven")
        screen = await press(app, pilot)
        assert all(word in screen for word in ("one two", "three", "four", "five", "six", "seven"))

    ui(scene, size=(60, 16))


def test_one_manager_shows_no_raft_in_a_window_that_is_too_small():
    async def scene(app, cluster, pilot):
        assert (await press(app, pilot)).splitlines()[0].strip() == "● HEALTHY"

    on_cluster(scene, 1, 0, (50, 12))


@pytest.mark.slow
def test_a_second_f_enlarges_the_cards(ui):
    async def scene(app, cluster, pilot):
        for slot in range(6, 16):
            cluster.place("web", slot, "n2", cluster.now - 60)
        cluster.scale("web", 15)
        cluster.emit_records()
        before = await press(app, pilot)
        assert "web.15" not in before
        screen = await press(app, pilot, "f", "f")
        assert "web.15" in screen
        assert "Replicated log" not in screen
        assert await press(app, pilot, "escape") == before
        assert "LEADER" not in await press(app, pilot, "1", "f")

    ui(scene)


@pytest.mark.slow
def test_changed_nodes_stay_visible_among_many_and_f_shows_all():
    async def scene(app, cluster, pilot):
        def visible(screen: str) -> set[str]:
            return set(re.findall(r"[◆○□✗] (n\d+) +(?:LEADER|follower|worker|KILLED)", screen))

        assert not {"n19", "n20"} & visible(await press(app, pilot))
        cluster.apply_command("drain", "n20")
        cluster.apply_command("kill", "n19")
        await run_for(app, cluster, 2)
        cluster.apply_command("start", "n19")
        await run_for(app, cluster, 2)
        assert {"n1", "n19", "n20"} <= visible(await press(app, pilot))
        assert len(visible(await press(app, pilot, "f", "f"))) == 21

    on_cluster(scene, 9, 12, (160, 48))
