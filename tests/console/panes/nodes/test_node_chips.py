"""The chips and their key on the screen, wherever the nodes are drawn."""

import re
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from swarmtui.console.model.key_values import KeyUsed, ValuePeriod, ValueSeen
from swarmtui.console.model.value_colours import Value
from swarmtui.console.panes.bars.command_line import CommandLine
from tests.console.support.driver import lines_after, on_cluster, press, resize, settle

pytestmark = pytest.mark.slow


def report_values(app, cluster, key: str = "shade") -> None:
    cluster.emit(KeyUsed(key))
    for node in app.view().snapshot.managers:
        text = "blue" if node.name == "n2" else "red"
        cluster.emit(ValueSeen(node.name, key, ValuePeriod(Value(text, text), 1, 1)))


def chips_in(screen: str) -> list[str]:
    return re.findall(r"▐ *(\S+?) *▌", screen)


@pytest.mark.parametrize("key", ["shade", "config/shop/front-page/shade"])
@pytest.mark.parametrize(("managers", "workers"), [(3, 0), (5, 1), (5, 2), (7, 0), (7, 2)])
def test_each_manager_has_one_chip_the_key_is_named_once_and_no_task_disappears(managers, workers, key):
    async def scene(app, cluster, pilot):
        await lines_after(app, cluster, pilot)
        named_before = app.main_screen.nodes.drawn_tasks
        report_values(app, cluster, key)
        for size in ((80, 24), (120, 40)):
            await resize(pilot, *size)
            screen = "\n".join(await lines_after(app, cluster, pilot))
            assert chips_in(screen) == ["red", "blue", *["red"] * (managers - 2)]
            assert screen.count(key) == 1
            named = app.main_screen.nodes.drawn_tasks
            counts = re.findall(r"\+(\d+)|(\d+) tasks|×(\d+)", screen.partition("Replicated log")[0])
            assert len(named) + sum(int("".join(count)) for count in counts) >= len(named_before) > 0

    on_cluster(scene, managers, workers)


@pytest.mark.parametrize(("managers", "size", "keys"), [(9, (80, 24), "ff"), (3, (80, 16), "2")], ids=["table", "line"])
def test_nodes_without_cards_have_chips_too(managers, size, keys):
    async def scene(app, cluster, pilot):
        await lines_after(app, cluster, pilot)
        report_values(app, cluster)
        screen = await press(app, pilot, *keys)
        assert "timer" not in screen
        assert chips_in(screen) == ["red", "blue", *["red"] * (managers - 2)]
        assert screen.count("shade") == 1

    on_cluster(scene, managers, 0, size)


@pytest.mark.parametrize(("key", "managers"), [("shade", 7), ("config/shop/front-page/shade", 5)])
def test_chips_do_not_push_a_broken_manager_off_the_line(key, managers):
    async def scene(app, cluster, pilot):
        await lines_after(app, cluster, pilot)
        report_values(app, cluster, key)
        cluster.apply_command("pause", f"n{managers}")
        await lines_after(app, cluster, pilot)
        assert f"1 paused: n{managers}" in await press(app, pilot, "2")

    on_cluster(scene, managers, 0, (80, 16))


def test_a_click_selects_the_task_below_a_chip(ui):
    async def scene(app, cluster, pilot):
        report_values(app, cluster, "config/shop/front-page/shade")
        lines = await lines_after(app, cluster, pilot)
        y, name = next((y, name) for y, line in enumerate(lines) if (name := re.search(r"web\.\d", line)))
        await pilot.click(offset=(name.start(), y))
        assert app.main_screen.nodes.target.name == name[0]

    ui(scene, size=(120, 40))


def test_an_earlier_moment_has_the_values_of_its_time_or_no_chips(ui):
    async def scene(app, cluster, pilot):
        await lines_after(app, cluster, pilot)
        before = cluster.now - 1
        report_values(app, cluster)
        await lines_after(app, cluster, pilot)
        assert chips_in(await press(app, pilot, "space"))
        app.state.travel.show(before)
        assert not chips_in(await press(app, pilot))

    ui(scene)


def test_a_typed_key_is_followed_unless_the_screen_is_hidden_from_the_viewers(ui):
    async def scene(app, cluster, pilot):
        cluster.follow_key = AsyncMock()
        app.share = SimpleNamespace(is_hidden=False)
        for is_hidden, line in ((False, "kv get colour"), (True, "kv get password"), (False, "node ls")):
            app.share.is_hidden = is_hidden
            app.on_command_line_entered(CommandLine.Entered(line, is_private=is_hidden))
            await settle(app, pilot)
        cluster.follow_key.assert_awaited_once_with("colour")

    ui(scene)
