"""Clicks on column titles and on the key bar, quickly repeated keys, and the colours of a program's output."""

import asyncio

import pytest
from textual import events

from swarmtui.console.cluster_screen import ClusterScreen
from swarmtui.console.model.observations import OutputSeen
from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.interpreter.answer import Answer
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.console.support.driver import press
from tests.console.support.scenes import scripted


def position_of(app, word: str, beside: str = "") -> tuple[int, int]:
    lines = screen_text(app).splitlines()
    return next((line.index(word), y) for y, line in enumerate(lines) if word in line and beside in line)


def test_a_click_on_a_title_sorts_then_reverses_then_restores(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.scale("ticker", 12)
        for slot in range(2, 13):
            cluster.place("ticker", slot, "n7", cluster.now)
        cluster.emit_records()
        await press(app, pilot, "2")
        pane = app.main_screen.panes[2]
        chosen = pane.chosen().name
        for counts in ([12, 7, 5, 1], [1, 5, 7, 12], [7, 1, 12, 5]):
            await pilot.click(offset=position_of(app, "tasks", beside="memory"))
            assert [service.running for service in pane.services] == counts
            assert pane.chosen().name == chosen

    ui(scene)


@pytest.mark.parametrize("number", [2, 3])
def test_every_column_can_be_sorted(ui, number: int) -> None:
    async def scene(app, cluster, pilot):
        pane, view = app.main_screen.panes[number], app.view()
        count = pane.load(view)
        for title in "".join(text for text, _ in pane.header(200)).split():
            pane.sorting.choose_column(title)
            assert pane.load(view) == count
            assert f"by {title}" in str(pane.title_detail())

    ui(scene)


@pytest.mark.slow
def test_a_click_in_the_key_bar_presses_the_key(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.click(offset=(position_of(app, ": command")[0] - 2, 23))  # between the keys
        await pilot.click(offset=position_of(app, "kill n1", beside="quit"))
        await press(app, pilot, "right")
        assert cluster.ran == [("kill", "n1")]
        assert app.main_screen.nodes.chosen == "n2"
        await pilot.click(offset=position_of(app, "?", beside="quit"))
        await pilot.pause()
        assert app.screen is not app.main_screen

    ui(scene)


@pytest.mark.slow
def test_every_press_of_minus_counts_however_late_the_host_answers(ui) -> None:
    async def scene(app, cluster, pilot):
        answers, paces = asyncio.Event(), []

        async def run(words):
            if words[1] == "2":
                await answers.wait()
            paces.append(words[1])
            return Answer(0)

        cluster.run = run
        for _ in range(4):
            await pilot.press("minus")
            cluster.step(1.5)
        answers.set()
        await app.workers.wait_for_complete([worker for worker in app.workers if worker.group == "commands"])
        assert paces[-1] == "20"

    ui(scene)


@pytest.mark.slow
def test_output_keeps_its_colours_also_where_it_wraps(ui) -> None:
    async def scene(app, cluster, pilot):
        await press(app, pilot, "4")
        texts = (f"first\t\x1b[1;38;2;1;2;3mERROR{'.' * 60}wrapped\x1b[0m [b]plain", f"\x1b[{'9' * 5000}mabsurd")
        lines = tuple(OutputLine(cluster.now + 9, "stdout", text) for text in texts)
        app.state.observe(OutputSeen("n1", OutputLines("t", lines)))
        await press(app, pilot)
        for word in ("first", "ERROR", "wrapped", "[b]plain", "absurd"):
            style = app.screen.get_style_at(*position_of(app, word))
            assert (style.color.triplet == (1, 2, 3)) == (word in ("ERROR", "wrapped")), word

    ui(scene)


def test_a_colon_typed_while_the_console_starts_keeps_the_keys_after_it(monkeypatch) -> None:
    app, _ = scripted()
    typing, mount = [], ClusterScreen.on_mount

    async def on_mount(screen) -> None:
        typing.append(asyncio.create_task(app.on_event(events.Key("colon", ":"))))
        await asyncio.sleep(0)
        mount(screen)

    monkeypatch.setattr(ClusterScreen, "on_mount", on_mount)

    async def main() -> None:
        async with app.run_test() as pilot:
            await asyncio.gather(*typing)
            assert ": K" in await press(app, pilot, "K")

    asyncio.run(main())


@pytest.mark.slow
@pytest.mark.parametrize("sign", [":", "/"])
def test_a_click_on_a_pane_closes_the_input_line(ui, sign) -> None:
    async def scene(app, cluster, pilot):
        await press(app, pilot, sign, "k")
        await pilot.click(app.main_screen.nodes, offset=(20, 2))
        assert "q quit" in await press(app, pilot)
        assert not app.main_screen.command_line.display
        assert not app.main_screen.menu.display
        assert app.focused is app.main_screen.nodes

    ui(scene)
