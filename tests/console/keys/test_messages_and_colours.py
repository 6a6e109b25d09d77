"""The keys that open the Raft screen, write a colour, and put the chips away."""

import pytest

from swarmtui.console.keys.commands import Invocation
from swarmtui.console.keys.next_colour import next_colour, question_before
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.model.value_colours import UNSET, Value
from tests.console.support.driver import press, settle, shown, wait_for_dialog
from tests.console.support.scenes import leader_killed

HINT = "heartbeats folded"


def values(*texts: str) -> list[Value]:
    return [Value(text, text) if text else UNSET for text in texts]


@pytest.mark.parametrize(
    ("held", "last_written", "colour"),
    [([""], "", "red"), ([""], "red", "green"), (["red", "green"], "", "blue"), (["red"], "cyan", "green")],
)
def test_the_next_colour_follows_the_last_one_and_differs_from_every_chip(held, last_written, colour):
    assert next_colour(values(*held), last_written) == colour


@pytest.mark.parametrize(
    ("held", "asks"), [([""], False), (["red", "Teal"], False), (["red", "#ff0000"], True), (['""'], True), ([], True)]
)
def test_only_a_colour_is_overwritten_without_a_question(held, asks):
    assert (question_before(Invocation(("kv",)), values(*held)) is not None) == asks


@pytest.mark.slow
def test_f_shows_the_messages_then_all_tasks(ui):
    async def scene(app, cluster, pilot):
        assert "W write  f flow" in shown(app)
        assert HINT in await press(app, pilot, "f")
        screen = await press(app, pilot, "f")
        assert "web.1" in screen
        assert HINT not in screen
        assert "Replicated log" not in screen
        assert "Replicated log" in await press(app, pilot, "f")
        assert "Replicated log" in await press(app, pilot, "f", "escape")

    ui(scene)


@pytest.mark.slow
def test_only_the_first_slow_motion_opens_the_messages(ui):
    async def scene(app, cluster, pilot):
        assert HINT not in await press(app, pilot, "plus")
        assert HINT in await press(app, pilot, "3", "minus")
        await settle(app, pilot)
        app.clear_notifications()
        assert HINT not in await press(app, pilot, "escape", "minus")

    ui(scene)


@pytest.mark.slow
def test_the_services_layout_offers_neither_key(ui):
    async def scene(app, cluster, pilot):
        assert HINT not in await press(app, pilot, "v", "minus")
        assert "W write" not in await press(app, pilot, "0")

    ui(scene, size=(160, 40))


@pytest.mark.slow
def test_the_classic_scene_writes_red_and_then_green(ui):
    async def scene(app, cluster, pilot):
        cluster.values = {}
        for keys in (("X", "w"), ("W",), ("H",)):
            await press(app, pilot, *keys)
            await settle(app, pilot)
        commands = [" ".join(words) for words in cluster.ran]
        assert commands == ["partition n1", "offer n1 colour red", "kv put colour green", "heal --keep-pace"]
        assert "unset" in shown(app)

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize("keys", [["W"], ["X", "w"]])
def test_nothing_happens_until_the_user_agrees_to_overwrite_another_value(ui, keys):
    async def scene(app, cluster, pilot):
        cluster.values = {"colour": "#1f5fbf"}
        for answer in "ny":
            assert not cluster.ran
            await pilot.press(*keys)
            await wait_for_dialog(app, pilot, Confirm)
            assert app.screen.question.lines == ("It holds #1f5fbf, which is not a colour. That value will be lost.",)
            app.screen.action_answer(answer == "y")
            await settle(app, pilot)
        assert cluster.ran[-1][-2:] == ("colour", "red")

    ui(scene)


@pytest.mark.slow
def test_a_read_only_console_writes_no_colour(ui):
    async def scene(app, cluster, pilot):
        assert "W write" not in await press(app, pilot, "W")
        await settle(app, pilot)
        assert not cluster.ran

    ui(scene, watch=True)


@pytest.mark.slow
def test_esc_puts_the_chips_away_and_a_spare_one_leaves_what_happened(ui):
    async def scene(app, cluster, pilot):
        await leader_killed(app, cluster, pilot)
        cluster.values = {"colour": "blue"}
        await cluster.follow_key("colour")
        assert "blue" in await press(app, pilot)
        screen = await press(app, pilot, "escape", "escape", "escape")
        assert "blue" not in screen
        assert "n1 killed →" in screen
        await settle(app, pilot)
        assert not cluster.followed_key
        await cluster.follow_key("colour")
        assert "blue" in await press(app, pilot)

    ui(scene)
