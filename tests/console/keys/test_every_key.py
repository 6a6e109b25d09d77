"""Tests every key through the real application on a scripted cluster."""

import asyncio

import pytest
from textual import events

from swarmtui.console.actions.completion import Completer
from swarmtui.console.keys.table import KEYS
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.modals.partition import Partition
from swarmtui.console.modals.text import TextPage
from swarmtui.interpreter.answer import Answer
from tests.console.support.driver import resize, settle, shown, until, wait_for_dialog


def test_no_key_has_two_meanings() -> None:
    keys = [key.key for key in KEYS]
    assert len(keys) == len(set(keys))
    letters = [key for key in KEYS if len(key.key) == 1]
    assert {key.key for key in letters if key.changes != key.key.isupper()} == {"u", "I"}


@pytest.mark.parametrize(
    ("key", "words"),
    [
        ("K", ("kill", "n4")),
        ("S", ("stop", "n4")),
        ("P", ("pause", "n4")),
        ("R", ("restart", "n4")),
        ("D", ("drain", "n4")),
    ],
)
def test_change_keys_run_and_echo_their_command(ui, key, words) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("right", "right", "right", key)
        await settle(app, pilot)
        assert cluster.ran == [words]
        assert f"swarmtui {' '.join(words)}" in shown(app)

    ui(scene)


@pytest.mark.slow
def test_change_keys_toggle_with_the_nodes_state(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("right", "right", "right", "P")
        await settle(app, pilot)
        assert "PAUSED" in shown(app)
        await pilot.press("P")
        await settle(app, pilot)
        await pilot.press("K")
        await settle(app, pilot)
        assert "R start" in " ".join(shown(app).split())
        await pilot.press("K", "R")
        await settle(app, pilot)
        await pilot.press("D")
        await settle(app, pilot)
        await pilot.press("D")
        await settle(app, pilot)
        assert cluster.ran == [
            ("pause", "n4"),
            ("resume", "n4"),
            ("kill", "n4"),
            ("start", "n4"),
            ("drain", "n4"),
            ("activate", "n4"),
        ]

    ui(scene)


@pytest.mark.slow
def test_undo_and_heal_run_only_if_there_is_a_fault(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("u", "H")
        await settle(app, pilot)
        assert cluster.ran == []
        await pilot.press("right", "K")
        await settle(app, pilot)
        await pilot.press("u")
        await settle(app, pilot)
        await pilot.press("K")
        await settle(app, pilot)
        await pilot.press("H")
        await settle(app, pilot)
        assert cluster.ran[1:] == [("undo",), ("kill", "n2"), ("heal", "--keep-pace")]

    ui(scene)


@pytest.mark.slow
def test_losing_the_quorum_asks_for_confirmation_and_defaults_to_no(ui) -> None:
    async def scene(app, cluster, pilot):
        for name in ("n4", "n5"):
            cluster.apply_command("kill", name)
        cluster.step(1.0)
        app.paint()
        await pilot.press("K")
        await wait_for_dialog(app, pilot, Confirm)
        assert app.screen.question.lines[:2] == (
            "n1 leads term 7.",
            "Managers up: 3 of 5 becomes 2 of 5; 3 are needed.",
        )
        assert app.screen.question.lines[3] == "Tasks on other nodes keep running."
        assert app.focused.id == "no"
        await pilot.press("enter")
        await settle(app, pilot)
        assert cluster.ran == []
        await pilot.press("K")
        await pilot.pause()
        await pilot.press("y")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "n1")]
        assert "NO QUORUM" in shown(app)

    ui(scene)


@pytest.mark.slow
def test_an_open_question_names_the_node_and_follows_the_cluster(ui) -> None:
    async def scene(app, cluster, pilot):
        for name in ("n4", "n5"):
            cluster.apply_command("kill", name)
        await pilot.press(":")
        app.post_message(events.Paste("kill leader\nheal"))
        await until(app, pilot, lambda: "only the first line was pasted" in shown(app))
        await pilot.press("enter")
        await wait_for_dialog(app, pilot, Confirm)
        assert (app.screen.question.title, app.screen.question.undo) == ("Kill n1?", "u starts n1 again")
        cluster.apply_command("start", "n4")
        cluster.step(1.0)
        async with asyncio.timeout(30):  # the dialog updates on a timer
            while "no longer risks" not in shown(app):
                await pilot.pause(0.05)
        assert cluster.ran == []
        await pilot.press("y")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "leader")]

    ui(scene, toasts=True)


def test_stopping_the_last_replica_asks_for_confirmation(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("end", "K")  # n7 has ticker's only task
        await wait_for_dialog(app, pilot, Confirm)
        assert app.screen.question.lines[0] == "ticker: 1 of 1 running becomes 0."
        await pilot.press("escape")
        await settle(app, pilot)
        assert cluster.ran == []

    ui(scene)


@pytest.mark.slow
def test_a_question_that_changes_while_it_is_answered_is_repeated_with_the_reason(ui, monkeypatch) -> None:
    monkeypatch.setattr("swarmtui.console.modals.confirm.UPDATE_S", 3600)

    async def scene(app, cluster, pilot):
        for name in ("n4", "n5"):
            cluster.apply_command("kill", name)
        await pilot.press("K")
        await wait_for_dialog(app, pilot, Confirm)
        for command in (
            ("kill", "n3"),
            ("start", "n4"),
            ("start", "n5"),
            ("kill", "n1"),
            ("start", "n1"),
            ("kill", "n5"),
        ):
            cluster.apply_command(*command)
            cluster.step(1.0)
        await pilot.press("y")
        await until(app, pilot, lambda: "The cluster has just changed" in shown(app))
        assert cluster.ran == []

    ui(scene)


def test_escape_goes_back_to_the_log_that_another_pane_has_replaced(ui) -> None:
    async def scene(app, cluster, pilot):
        for key, has_log in (("3", False), ("0", False), ("escape", True)):
            await pilot.press(key)
            await settle(app, pilot)
            assert ("Replicated log" in shown(app)) == has_log

    ui(scene, size=(100, 30))


def test_a_harmless_command_needs_no_confirmation(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("K")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "n1")]
        assert "n3 leads term 8 after 83 ms" in shown(app)

    ui(scene)


@pytest.mark.slow
def test_the_partition_dialog_runs_the_command_and_both_sides_are_shown(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("X")
        await wait_for_dialog(app, pilot, Partition)
        await pilot.press("right", "space", "enter")
        await settle(app, pilot)
        assert cluster.ran == [("partition", "n1", "n2")]
        text = shown(app)
        assert "LEADER?" in text
        assert "no quorum" in text
        assert text.count("╳") >= 7

    ui(scene)


@pytest.mark.slow
def test_a_task_is_the_target_while_its_pane_has_the_focus(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("3", "end", "K")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "web.5")]
        await pilot.press("0", "right", "K")
        await settle(app, pilot)
        assert cluster.ran[-1] == ("kill", "n2")

    ui(scene)


def test_output_of_a_node_is_merged_and_marked(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("right", "l")
        await settle(app, pilot)
        assert [node for node, _ in cluster.followed] == ["n2", "n2"]
        assert "web.2@n2" in shown(app)
        assert "agent.n2" in shown(app)

    ui(scene)


@pytest.mark.slow
def test_a_services_new_task_is_followed_too(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("2", "end", "l")
        await settle(app, pilot)
        assert len(cluster.followed) == 5
        cluster.apply_command("kill", "n4")
        for _ in range(6):
            cluster.step(0.5)
            app.paint()
        assert len(cluster.followed) == 6  # the exited task is still followed
        assert "n4" not in {node for node, _ in cluster.followed[:5]}

    ui(scene)


@pytest.mark.slow
def test_enter_opens_the_details_of_a_node_task_or_service(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("enter")
        await wait_for_dialog(app, pilot, TextPage)
        assert "reaches       5/5 managers" in app.screen.text
        assert "● web.1" in app.screen.text
        await pilot.press("escape", "3", "end", "enter")
        await until(app, pilot, lambda: getattr(app.screen, "page_title", "") == "task web.5")
        assert "path          running" in app.screen.text
        await pilot.press("escape", "2", "enter")
        await until(app, pilot, lambda: getattr(app.screen, "page_title", "") == "service agent")
        assert "7 of 7 desired, global" in app.screen.text

    ui(scene)


@pytest.mark.slow
def test_a_held_view_does_not_change_with_the_cluster(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("space")
        cluster.apply_command("kill", "n4")
        cluster.step(2.0, writes=3)
        app.paint()
        await pilot.pause()
        held = shown(app)
        assert "HELD" in held
        assert "1 behind" in held
        assert "KILLED" not in held
        await pilot.press("space")
        await pilot.pause()
        assert "KILLED" in shown(app)
        assert "LIVE" in shown(app)

    ui(scene)


def test_a_held_view_is_not_healthy_once_no_node_answers(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("space")
        await pilot.pause()
        assert "● HEALTHY" in shown(app)
        cluster.silent.update(cluster.nodes)
        cluster.step(5.0)
        await settle(app, pilot)
        assert "HEALTHY" not in shown(app)
        assert "nodes unreachable" in shown(app)

    ui(scene)


@pytest.mark.slow
def test_risk_is_assessed_on_the_live_cluster_not_the_held_view(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("space")
        for name in ("n4", "n5"):
            cluster.apply_command("kill", name)
        await pilot.press("K")
        await wait_for_dialog(app, pilot, Confirm)

    ui(scene)


@pytest.mark.slow
def test_filter_shows_matching_rows_and_esc_shows_all(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("3", "slash")
        await pilot.press(*"web.3")
        await pilot.pause()
        app.paint()
        await pilot.press("enter")
        await settle(app, pilot)
        assert [task.name for task in app.main_screen.task_list.tasks] == ["web.3"]
        assert "/web.3" in shown(app)
        await pilot.press("escape")
        await settle(app, pilot)
        assert len(app.main_screen.task_list.tasks) == 14

    ui(scene)


@pytest.mark.slow
def test_the_log_is_filtered_and_scrolled_and_follows_again(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("1", "pageup")
        await settle(app, pilot)
        top = app.main_screen.log_grid._bottom_index
        cluster.step(0.5, writes=5)
        await settle(app, pilot)
        assert app.main_screen.log_grid._bottom_index == top  # new entries do not scroll the view
        assert app.main_screen.log_grid.selected_index == 150 - app.main_screen.log_grid.window
        await pilot.press("end")
        assert app.main_screen.log_grid.selected_index is None
        cluster.step(0.5, writes=1)
        await until(app, pilot, lambda: app.main_screen.log_grid._bottom_index == 154)
        await pilot.press("slash", *"cart", "enter")
        await settle(app, pilot)
        await settle(app, pilot)
        assert all("cart" in row.text for row in app.main_screen.log_grid._rows.placed.values())

    ui(scene)


@pytest.mark.slow
def test_the_command_line_runs_commands_and_shows_what_they_print(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.answers["status"] = Answer(0, ("demo: 5 of 5", "n1 leads"))
        await pilot.press("colon", *"status", "enter")
        await pilot.pause()
        await pilot.pause()
        assert cluster.ran == [("status",)]
        assert isinstance(app.screen, TextPage)
        await pilot.press("escape")
        await pilot.press("colon", "up", "enter")  # recalls the previous command
        await pilot.pause()
        assert cluster.ran == [("status",), ("status",)]

    ui(scene)


@pytest.mark.parametrize(
    ("value", "meant"),
    [
        ("", None),
        ("ki", "kill"),
        ("kill", None),
        ("kill n", "kill n1"),
        ("kill web.", "kill web.1"),
        ("service sc", "service scale"),
        ("kill n1", None),
        ("kill x", None),
        ("sca", "scale"),
        ("scale w", "scale web="),
        ("scale web=2 f", "scale web=2 flaky="),
        ("drain f", "drain follower"),
        ("service update --env-a", "service update --env-add"),
        ("kv get t", "kv get ticker"),
        ("theme p", "theme paper"),
    ],
)
def test_commands_and_arguments_are_completed(observed, value, meant) -> None:
    assert (
        asyncio.run(Completer(observed.cluster, observed.snapshot(), {"theme": ["paper"]}).get_suggestion(value))
        == meant
    )


def test_tab_accepts_the_suggestion(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("colon", *"ser")
        await pilot.pause()
        await pilot.press("tab", "space", "x")
        typed = app.main_screen.command_line.query_one("#typed")
        assert typed.value == "service x"
        assert app.focused is typed

    ui(scene)


@pytest.mark.slow
def test_a_typed_command_that_loses_the_quorum_asks_for_confirmation(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("colon", *"kill n1 n2 n3", "enter")
        await wait_for_dialog(app, pilot, Confirm)

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "kill n1 n2 n3 --cluster b",
        "--cluster b kill n1 n2 n3",
        "-p b kill n1 n2 n3",
        "--docker b kill n1 n2 n3",
        "up -f b",
    ],
)
def test_a_command_for_another_cluster_is_refused_before_any_question(ui, line) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("colon", *line, "enter")
        await settle(app, pilot)
        assert not isinstance(app.screen, Confirm)
        assert any("acts on one cluster" in str(note.message) for note in app._notifications)

    ui(scene)


@pytest.mark.slow
def test_a_command_that_fails_says_why(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.answers["kill n1"] = Answer(4, (), "no quorum: 2 of 5 managers answer, 3 are needed")
        await pilot.press("K")
        await settle(app, pilot)
        assert any("2 of 5 managers answer" in str(note.message) for note in app._notifications)

    ui(scene)


def test_change_keys_are_ignored_while_a_dialog_is_open(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("question_mark")
        await wait_for_dialog(app, pilot, TextPage)
        await pilot.press("K", "D", "t")
        await pilot.pause()
        assert cluster.ran == []
        await pilot.press("q")
        await pilot.pause()
        assert not app.screen.is_modal
        assert app.is_running

    ui(scene)


def test_a_read_only_console_hides_and_ignores_change_keys(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("K", "u", "X", "colon")
        await pilot.pause()
        assert cluster.ran == []
        assert not app.screen.is_modal
        assert "read-only" in shown(app)
        assert "kill" not in shown(app)

    ui(scene, watch=True)


def test_q_exits_with_code_0(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("q")
        await pilot.pause()
        assert app.return_value == 0

    ui(scene)


@pytest.mark.slow
def test_a_small_window_says_how_large_it_must_be(ui) -> None:
    async def scene(app, cluster, pilot):
        await resize(pilot, 50, 12)
        await settle(app, pilot)
        text = shown(app)
        assert "HEALTHY" in text
        assert "make the window 60x16 or larger (now 50x12)" in text
        await resize(pilot, 160, 48)
        await settle(app, pilot)
        text = shown(app)
        assert all(title in text for title in ("log <1>", "Services <2>", "Tasks <3>", "Events <5>"))
        await resize(pilot, 80, 24)
        await settle(app, pilot)
        assert not app.main_screen.service_list.display

    ui(scene)


def test_ascii_mode_draws_only_ascii(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1")
        cluster.step(1.0, writes=1)
        await settle(app, pilot)
        assert shown(app).isascii()
        assert "X KILLED" in shown(app)

    ui(scene, ascii_only=True)


def test_keys_typed_fast_after_a_colon_are_text(ui) -> None:
    async def scene(app, cluster, pilot):
        for key in (":", "K", "D", "t", "q"):
            app.post_message(events.Key(key if key != ":" else "colon", key))
        await pilot.pause()
        await settle(app, pilot)
        assert app.query_one("#typed").value == "KDtq"
        assert cluster.ran == []

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize("leave", ["n", "escape"])
def test_keys_typed_fast_after_declining_a_confirmation_are_text(ui, leave: str) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("colon", *"service rm web", "enter")
        await wait_for_dialog(app, pilot, Confirm)
        for key in (leave, ":", "K", "D"):
            app.post_message(events.Key(key if key != ":" else "colon", key))
        await pilot.pause()
        await settle(app, pilot)
        assert app.query_one("#typed").value == "KD"
        assert cluster.ran == []

    ui(scene)


def test_a_key_right_after_a_pane_switch_acts_on_the_new_pane(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.place("web", 6, "n2", cluster.now)
        cluster.emit_records()
        await settle(app, pilot)
        for key in ("3", "K"):
            app.post_message(events.Key(key, key))
        await settle(app, pilot)
        assert cluster.ran == [("kill", "web.6")]

    ui(scene)


@pytest.mark.slow
def test_a_key_right_after_an_arrow_acts_on_the_new_row(ui) -> None:
    async def scene(app, cluster, pilot):
        for key in ("right", "right", "K"):
            app.post_message(events.Key(key, None))
        await settle(app, pilot)
        assert cluster.ran == [("kill", "n3")]
        for key in ("3", "end", "home", "j", "K"):
            app.post_message(events.Key(key, None))
        await settle(app, pilot)
        assert cluster.ran[1:] == [("kill", "agent.n2")]

    ui(scene)


def test_a_click_chooses_a_task_also_after_another_was_chosen(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("3", "home", "down", "down", "down")
        await settle(app, pilot)
        pane = app.main_screen.task_list
        await pilot.click(pane, offset=(5, pane._lines_above_rows + 1))
        await settle(app, pilot)
        assert pane.chosen().name == "agent.n2"

    ui(scene)


@pytest.mark.slow
def test_a_key_right_after_tab_acts_on_the_new_pane(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("3", "home", "0")
        for key in ("tab", "K"):
            app.post_message(events.Key(key, None))
        await settle(app, pilot)
        assert cluster.ran == [("kill", "agent.n1")]

    ui(scene)


@pytest.mark.slow
def test_a_key_pressed_twice_asks_once(ui) -> None:
    async def scene(app, cluster, pilot):
        for name in ("n4", "n5"):
            cluster.apply_command("kill", name)
        cluster.step(1.0)
        app.paint()
        for _ in range(3):
            app.post_message(events.Key("K", "K"))
        await wait_for_dialog(app, pilot, Confirm)
        await pilot.press("n")
        await settle(app, pilot)
        assert not app.screen.is_modal
        assert cluster.ran == []

    ui(scene)
