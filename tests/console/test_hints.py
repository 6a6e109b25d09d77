"""Hints and legends are complete at the usual sizes, and the offers that they make work."""

import re

import attrs
import pytest
from textual.widgets import Input, Label

from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.panes.happened.what_happened import WhatHappenedPane
from swarmtui.console.panes.raft_log.log_figure import log_figure
from swarmtui.console.panes.raft_log.log_grid import LogGrid
from swarmtui.console.view import View
from swarmtui.interpreter.answer import Answer
from tests.console.support.driver import press, settle
from tests.console.support.scenes import run_for

SIZES = [(80, 24), (100, 30), (120, 35)]


def words_in(screen: str, widget) -> str:
    region = widget.region
    rows = (row[region.x : region.right] for row in screen.splitlines()[region.y : region.bottom])
    return " ".join(" ".join(rows).replace("│", " ").split())


@pytest.mark.slow
@pytest.mark.parametrize("size", SIZES)
def test_no_hint_is_cut_off(ui, size, scripted_story):
    async def scene(app, cluster, pilot):
        main = app.main_screen

        async def check_what_happened_hint(start):
            screen = await press(app, pilot)
            hint = "".join(text for text, _ in main.what_happened.selection.hint).strip()
            assert hint.startswith(start)
            assert hint in words_in(screen, main.what_happened), screen

        await run_for(app, cluster, 7)
        await check_what_happened_hint("Try it")
        app.offers_stop = True
        for key in ("X", "ctrl+c"):
            screen = await press(app, pilot, key)
            for label in app.screen.query(Label).exclude("#sides"):
                assert " ".join(str(label.content).split()) == words_in(screen, label)
            await pilot.press("escape")
        for key in (":", "/", "@", "m", "ctrl+f"):
            screen = await press(app, pilot, key)
            assert main.command_line.query_one(Input).placeholder in screen
            await pilot.press("escape")
        for key in "234510":
            assert re.fullmatch("[^…]* q quit", words_in(await press(app, pilot, key), main.key_bar))
        cluster.apply_command("kill", "n1")
        await run_for(app, cluster, 12)
        if "Too fast" in await press(app, pilot):  # only where it has room
            await check_what_happened_hint("Too fast")
        assert re.match("PgDn next PgUp back space live[^…]*$", words_in(await press(app, pilot, "I"), main.time_bar))

    ui(scene, size)


def view_of(observed, **options) -> View:
    return View(observed.snapshot(), observed.model.log, (), observed.model.output, observed.now, **options)


@pytest.mark.parametrize("width", [width for width, _ in SIZES])
def test_the_legend_explains_every_symbol_of_the_log(observed, width):
    cluster = observed.cluster
    cluster.apply_command("partition", "n1")
    parted_at = cluster.nodes["n1"].commit
    cluster.step(1, writes=40)
    for name in ("n1", "n2", "n3"):
        cluster.fetch_log(name, 1, cluster.leader.last - 1)
    observed.model.log.nodes["n2"].first = parted_at + 2
    lines = LogGrid().draw(view_of(observed, held_at=observed.now), width, 8)
    top, *body, bottom = ("".join(text for text, _ in line) for line in lines)
    for symbol, meaning in (
        ("!", "conflicting"),
        ("▤", "in a snapshot"),
        ("·", "missing"),
        ("?", "unknown"),
        ("…", "left out"),
    ):
        assert symbol in "".join(body)
        assert f"{symbol} {meaning}" in top + bottom


def test_a_recording_shows_no_unknown_entries_for_healthy_followers(observed):
    cluster = observed.cluster
    cluster.apply_command("kill", "n5")
    cluster.step(1, writes=40)
    last = cluster.leader.last
    cluster.fetch_log("n1", last - 5, last)
    figure = log_figure(view_of(observed, held_at=observed.now), 100, 6)
    assert list(figure.indexes) == list(range(last - 5, last + 1))
    assert {box.entry for row in figure.rows[:4] for box in row.boxes} == {EntryState.COMMITTED}


@pytest.mark.slow
@pytest.mark.parametrize("fails", [False, True])
def test_a_leader_that_is_cut_off_gets_a_write_and_no_other_command_runs(ui, fails):
    async def scene(app, cluster, pilot):
        cluster.values = {}
        if fails:
            cluster.answers["partition n1"] = Answer(1, error="no host")
        assert "send n1 a write" in await press(app, pilot, "X")
        assert "a write" not in await press(app, pilot, "space", "right", "space", "w")  # only n2 is cut off
        assert not cluster.ran
        await pilot.press("left", "space", "right", "space", "w")
        await settle(app, pilot)
        offer = [] if fails else ["offer n1 colour red"]
        assert [" ".join(words) for words in cluster.ran] == ["partition n1", *offer]

    ui(scene)


@pytest.mark.parametrize("room", [1, 2, 3, 4])
def test_an_outcome_that_is_too_long_is_shortened_rather_than_left_out(observed, room):
    outcome = "paused at 0/3: web.1: exit 2: " + "a long error " * 20
    banner = Banner((f"web update (command) → {outcome}",), True, "bad", observed.now)
    view = attrs.evolve(view_of(observed), snapshot=attrs.evolve(observed.snapshot(), banner=banner))
    rows = WhatHappenedPane().rows(view, 78, room)
    assert len(rows) == room
    assert "paused at 0/3: web.1: exit 2" in "".join(text for row in rows for text, _ in row)
