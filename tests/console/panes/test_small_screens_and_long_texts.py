"""Regression tests for small screens, long texts and stale displays."""

import asyncio

import attrs
import pytest
from rich.cells import cell_len
from textual.events import Key

from swarmtui.commands.framework.effects import PredictedEffect, ServiceOutage, Voters
from swarmtui.console.drawing.ink import fit_name, one_line
from swarmtui.console.keys.commands import Invocation, confirmation_for
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.modals.text import TextPage
from swarmtui.console.model.log_cache import Cell, LogRow
from swarmtui.console.panes.raft_log.log_table import ENTRY_WIDTH_FAIR, column_widths, log_line
from swarmtui.interpreter.answer import Answer
from tests.console.support.driver import resize, settle, shown, until, wait_for_dialog


@pytest.mark.slow
def test_the_log_is_current_after_a_partition_while_it_was_hidden(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("2")  # hides the log
        for _ in range(20):
            cluster.step(0.5, writes=5)
        cluster.apply_command("partition", "n1", "n2")
        for _ in range(20):
            cluster.step(0.5, writes=10)
        await pilot.press("1")
        newest = cluster.leader.last
        await until(app, pilot, lambda: f" {newest} t8 " in shown(app))

    ui(scene)


def test_an_open_detail_page_is_refreshed(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("enter")
        await wait_for_dialog(app, pilot, TextPage)
        before = app.screen.text
        cluster.step(1.0, writes=7)
        app.paint()
        app.screen.reload()
        assert app.screen.text != before
        assert f"log           1 to {cluster.leader.last}, committed {cluster.leader.last}" in app.screen.text
        await pilot.press("escape", "right", "enter")
        await wait_for_dialog(app, pilot, TextPage)
        assert "reaches" not in app.screen.text  # a follower only contacts its leader

    ui(scene)


def test_the_help_fits_80_columns_and_offers_scrolling(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("question_mark")
        await wait_for_dialog(app, pilot, TextPage)
        page = app.screen.query_one("#page")
        await until(app, pilot, lambda: page.border_subtitle)
        assert page.max_scroll_x == 0
        assert " ↑ ↓ more   esc ─" in shown(app)

    ui(scene, size=(80, 24))


@pytest.mark.slow
def test_three_broken_nodes_are_all_named_on_a_narrow_screen(ui) -> None:
    async def scene(app, cluster, pilot):
        for name in ("n4", "n5", "n6"):
            cluster.apply_command("kill", name)
            cluster.step(1.0, writes=1)
        app.paint()
        await settle(app, pilot)
        assert max(line.count("✗ KILLED") for line in shown(app).splitlines()) == 2
        assert "n6 ✗ KILLED" in shown(app)

    ui(scene, size=(80, 24))


@pytest.mark.slow
def test_a_long_filter_is_truncated_but_still_shown(ui) -> None:
    async def scene(app, cluster, pilot):
        for size in ((80, 24), (60, 20)):
            await resize(pilot, *size)
            await pilot.press("slash", *"no row of this pane holds that", "enter")
            await settle(app, pilot)
            row = "".join(text for text, _ in app.main_screen.log_grid._lines[0])
            assert "/no row of" in row, size
            assert len(row) <= size[0]
            await pilot.press("escape")

    ui(scene)


@pytest.mark.slow
def test_the_filter_and_the_last_command_are_both_shown(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("5", "slash", *"web", "enter", "0", "right", "K")
        await settle(app, pilot)
        assert "/web · " in shown(app)
        assert "$ swarmtui kill n2" in shown(app)

    ui(scene, size=(100, 30))


@pytest.mark.slow
def test_a_click_on_the_name_of_a_hidden_pane_shows_it(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("slash", *"a filter", "enter")
        await settle(app, pilot)
        await pilot.click(offset=(shown(app).splitlines()[-2].index("Tasks"), 18))
        await settle(app, pilot)
        assert app.main_screen.current_list is app.main_screen.task_list

    ui(scene, size=(60, 20))


@pytest.mark.slow
def test_the_selected_row_has_a_pointer_only_in_the_focused_pane(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("3", "down", "down")
        await settle(app, pilot)
        rows = ["".join(text for text, _ in line) for line in app.main_screen.task_list._lines]
        assert [row for row in rows if row[1] == "▸"] == [rows[4]]
        assert app.main_screen.target.name in rows[4]
        assert "▸ n1" not in shown(app)
        await pilot.press("0")
        await settle(app, pilot)
        rows = ["".join(text for text, _ in line) for line in app.main_screen.task_list._lines]
        assert not [row for row in rows if row[1] == "▸"]  # keys now act on the node
        assert "▸ n1" in shown(app)

    ui(scene)


def test_every_key_in_the_bar_is_whole_on_the_narrowest_screen(ui) -> None:
    async def scene(app, cluster, pilot):
        bar = "".join(text for text, _ in app.main_screen.key_bar._lines[0])
        assert " ".join(bar.split()) == "K kill n1 e explain : command ? help q quit"

    ui(scene, size=(60, 20))


@pytest.mark.slow
def test_a_command_is_echoed_for_as_long_as_it_runs(ui) -> None:
    async def scene(app, cluster, pilot):
        waiting = asyncio.Event()

        async def run(words):
            await waiting.wait()
            return Answer(0)

        cluster.run = run  # as if the host were stopped
        await pilot.press("right", "right", "right", "K")
        await until(app, pilot, lambda: "$ swarmtui kill n4" in shown(app))
        cluster.step(30.0)
        app.paint()
        assert "$ swarmtui kill n4 …" in shown(app)
        waiting.set()
        await settle(app, pilot)
        cluster.step(30.0)
        app.paint()
        assert "$ swarmtui kill n4" not in shown(app)

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize("size", [(60, 20), (80, 24), (160, 48)])
def test_a_long_cluster_name_leaves_room_for_the_header_status(ui, size) -> None:
    async def scene(app, cluster, pilot):
        app.state.model.manifest = attrs.evolve(
            app.state.model.manifest, name="a-name-of-forty-letters-that-goes-on-and"
        )
        for key, said in (("", "LIVE"), ("space", "HELD")):
            if key:
                await pilot.press(key)
                for _ in range(1500):
                    cluster.event("n1", "task", "web.1 running", term=7)
            await settle(app, pilot)
            line = "".join(text for text, _ in app.main_screen.status._lines[0])
            assert said in line, line
            assert "HEALTHY" in line
            assert len(line) <= size[0]

    ui(scene, size=size)


@pytest.mark.parametrize(
    ("written", "shown_as"),
    [
        ("\x1b[31mred\x1b[0m and \x1b[1;38;5;9mbold\x1b[m", "red and bold"),
        ("\x1b]0;a title\x07text", "text"),
        ("\x1b]8;;http://x\x1b\\link\x1b]8;;\x1b\\", "link"),
        ("\x1b[2J\x1b[Hcleared", "cleared"),
        ("\x1b(B\x1b=text\x1b", "text"),
        ("a\tb\rc\x00\u202ed", "a    b c  d"),
        ("[/] [bold]x[/bold]", "[/] [bold]x[/bold]"),
        ("日本語 ünï", "日本語 ünï"),
    ],
)
def test_escape_sequences_are_stripped_from_task_output(written: str, shown_as: str) -> None:
    assert one_line(written) == shown_as


@pytest.mark.parametrize(
    ("name", "width", "fitted"),
    [
        ("web.1", 8, "web.1   "),
        ("a-service-with-a-long-name.12", 16, "a-serv…g-name.12"),
        ("a-service-with-a-long-name.1@n3", 20, "a-servi…ng-name.1@n3"),
        ("日本語のサービス.3", 10, "日本 …ス.3"),
        ("agent.a-node-of-a-very-long-name", 12, "agent.…-name"),
        ("celery-worker-emails", 13, "celery…emails"),
    ],
)
def test_a_long_name_of_a_task_keeps_its_slot(name: str, width: int, fitted: str) -> None:
    assert fit_name(name, width).strip() == fitted.strip()
    assert cell_len(fit_name(name, width)) <= width


@pytest.mark.slow
def test_arrow_keys_scroll_a_long_row_sideways(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.event("n1", "refused", "n1 refused n4: " + "why " * 30 + "that is the end")
        await pilot.press("5")
        await settle(app, pilot)
        assert "that is the end" not in shown(app)
        await pilot.press(*["right"] * 6)
        await settle(app, pilot)
        assert "that is the end" in shown(app)
        assert "←96" in "".join(text for text, _ in app.main_screen.event_stream._lines[0])
        await pilot.press(*["left"] * 9)
        await settle(app, pilot)
        assert "n4: why why" in shown(app)

    ui(scene)


def test_nine_managers_leave_room_to_read_an_entry() -> None:
    managers = [f"n{number}" for number in range(1, 10)]
    assert column_widths(80, managers).entry >= ENTRY_WIDTH_FAIR
    assert column_widths(200, managers).gap == 1


def test_in_a_new_epoch_indexes_and_terms_show_the_digits_that_differ() -> None:
    cells = tuple(Cell("held", 30872211, committed=True) for _ in range(5))
    rows = [LogRow(3088217494965 + n, 30872211, "kv", "put color", cells, True, 5, 5) for n in range(2)]
    widths = column_widths(80, [f"n{number}" for number in range(1, 6)], rows)
    texts = ["".join(text for text, _ in log_line(row, widths)) for row in rows]
    assert [text.split()[:4] for text in texts] == [
        ["…965", "t…211", "put", "color"],
        ["…966", "t…211", "put", "color"],
    ]
    assert texts[0].count("…211 ") == 6


@pytest.mark.slow
def test_the_focus_is_restored_after_a_typed_command_unless_it_opened_a_pane(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("3", "down", "colon", *"status", "enter")
        await settle(app, pilot)
        assert app.main_screen.focused is app.main_screen.task_list
        await pilot.press("0", "colon", *"logs web", "enter")
        await settle(app, pilot)
        assert app.main_screen.focused is app.main_screen.output_view
        await pilot.press("0", "colon", "escape")
        await settle(app, pilot)
        assert app.main_screen.focused is app.main_screen.nodes

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize("size", [(60, 16), (80, 24)])
def test_a_confirmation_about_many_services_keeps_its_buttons_visible(ui, size) -> None:
    async def scene(app, cluster, pilot):
        snapshot = app.state.live_snapshot()
        outages = tuple(ServiceOutage(f"service-{number}", 1, 1) for number in range(12))
        effect = PredictedEffect("", loses_quorum=True, outages=outages, voters=Voters(3, 2, 5, 3))
        question = confirmation_for(Invocation(("kill", "n1")), effect, snapshot)
        assert "8 more services lose their last replica too." in question.lines
        app.push_screen(Confirm(question))
        await wait_for_dialog(app, pilot, Confirm)
        await until(app, pilot, lambda: app.screen.query_one("#no").region.height)
        text = shown(app)
        assert "Yes, kill (y)" in text
        assert "Managers up: 3 of 5 becomes 2 of 5" in text

    ui(scene, size=size)


@pytest.mark.slow
def test_an_error_is_shortened_and_not_parsed_as_markup(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.answers["kill [/] [bold"] = Answer(1, error="no such node, task or service: [/] [bold, " + "n1, " * 500)
        await pilot.press("colon", *"kill [/] [bold", "enter")
        await settle(app, pilot)
        (note,) = app._notifications
        assert note.message.startswith("no such node, task or service: [/] [bold, n1")
        assert note.message.endswith("…")
        assert len(note.message) <= 400
        cluster.answers["x" * 200] = Answer(1, error="no such command")
        await pilot.press("colon")
        for _ in range(200):  # `press` would wait for a frame after each
            app.post_message(Key("x", "x"))
        await pilot.press("enter")
        await until(app, pilot, lambda: any("x" * 40 in note.title for note in app._notifications))
        await settle(app, pilot)
        assert max(len(note.title) for note in app._notifications) <= 70

    ui(scene, toasts=True)


@pytest.mark.slow
def test_titles_are_not_parsed_as_markup(ui) -> None:
    """A title that was parsed as invalid markup would crash the console."""

    async def scene(app, cluster, pilot):
        cluster.answers["ps '[/]'"] = cluster.answers["ps [/]"] = Answer(0, ("one", "two"))
        await pilot.press("colon", *"ps [/]", "enter")
        await wait_for_dialog(app, pilot, TextPage)
        assert "swarmtui ps '[/]'" in shown(app)
        await pilot.press("escape", "colon", *"kill n6 [/] [b]x", "enter")  # n6 runs the only task of flaky
        await wait_for_dialog(app, pilot, Confirm)
        await until(app, pilot, lambda: "Kill n6 [/] [b]x?" in shown(app))
        await pilot.press("escape")
        await settle(app, pilot)

    ui(scene, toasts=True)


@pytest.mark.slow
def test_escape_sequences_are_stripped_from_command_output(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.answers["kv get a"] = Answer(0, ("\x1b[2J\x1b[Hone", "\x1b]0;title\x07two\x00"))
        await pilot.press("colon", *"kv get a", "enter")
        await wait_for_dialog(app, pilot, TextPage)
        assert app.screen.text == "one\ntwo "
        cluster.answers["kv get b"] = Answer(1, error="\x1b[31mno such key\nnot one")
        await pilot.press("colon", *"kv get b", "enter")
        await settle(app, pilot)
        assert [note.message for note in app._notifications] == ["no such key\nnot one"]

    ui(scene, toasts=True)


@pytest.mark.slow
def test_colon_closes_an_output_page_and_starts_the_next_command(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.answers["ps"] = Answer(0, ("one", "two", "three"))
        await pilot.press("colon", *"ps", "enter")
        await wait_for_dialog(app, pilot, TextPage)
        await pilot.press("colon", *"service rm X", "enter")
        await settle(app, pilot)
        assert cluster.ran[-1] == ("service", "rm", "X")  # the X did not open the partition dialog

    ui(scene)


def test_the_read_only_bar_lists_each_key_once(ui) -> None:
    async def scene(app, cluster, pilot):
        bar = "".join(text for text, _ in app.main_screen.key_bar._lines[0])
        assert bar.count("e explain") == 1

    ui(scene, watch=True)
