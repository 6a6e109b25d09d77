"""Tests the log pane with diverged logs and uncommitted entries."""

import attrs
import pytest

from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.observations import LogSeen, MarkSeen
from swarmtui.console.panes.raft_log.log_figure import log_figure
from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.console.view import View
from swarmtui.objects.entry_contents import LoggedEntry
from swarmtui.wire.node_calls import LogLine, LogLines
from tests.console.support.logs import NODES, diverged, lines


def discarded(*indexes):
    return {index: LoggedEntry(5, "", f"put k{index}") for index in indexes}


def conflicts(book: LogCache) -> list[tuple[int, int | None, str]]:
    return [(row.index, row.term, row.note) for row in book.conflicts(NODES, "n2")]


def test_a_conflicting_entry_is_overwritten_once_no_node_holds_it():
    book = diverged()
    assert conflicts(book) == [(9, 5, "only on n1")]
    book.record_truncation("n3", discarded(9))
    assert conflicts(book) == [(9, 5, "only on n1")]
    before = book.copy()
    book.update_bounds("n1", term=6, first=1, last=9, commit=9, truncated_from=9)
    book.record_truncation("n1", discarded(9, 10))
    assert conflicts(book) == [(9, 5, "overwritten"), (10, 5, "overwritten")]
    assert conflicts(before) == [(9, 5, "only on n1")]


def test_an_entry_that_one_node_deleted_and_a_later_leader_committed_is_not_struck_out():
    book = diverged()
    book.record_truncation("n3", discarded(8))
    assert [index for index, _, _ in conflicts(book)] == [9]


def test_uncommitted_entries_stay_known_during_an_election():
    book = LogCache()
    book.update_bounds("n1", term=5, first=1, last=10, commit=8)
    book.add_entries("n1", lines(8, 10, 5, 8))
    book.update_bounds("n1", term=6, first=1, last=10, commit=8, follows=False)
    assert sorted(book.nodes["n1"].lines) == [8, 9, 10]
    book.update_bounds("n1", term=6, first=1, last=10, commit=8)
    assert sorted(book.nodes["n1"].lines) == [8]


@pytest.mark.parametrize("has_leader", [True, False])
def test_no_node_is_behind_the_uncommitted_entries_of_a_deposed_leader(observed, has_leader):
    cluster, model = observed.cluster, observed.model
    cluster.apply_command("partition", "n1")
    cluster.step(1.0)
    leader, deposed = cluster.leader, cluster.nodes["n1"]
    lagging = next(member for member in reversed(cluster.managers) if member is not leader)
    cluster.emit(MarkSeen("n1", attrs.evolve(cluster.mark(deposed), last=leader.last + 8)))
    short = leader.last - 4
    cluster.emit(MarkSeen(lagging.name, attrs.evolve(cluster.mark(lagging), last=short, commit=short)))
    if not has_leader:
        cluster.emit(MarkSeen(leader.name, attrs.evolve(cluster.mark(leader), raft_role="follower")))
    view = View(observed.snapshot(), model.log, (), model.output, observed.now)
    notes = [text for row in log_figure(view, 76, 8, leader.last + 8).rows for text, _ in row.note]
    assert [note for note in notes if "behind" in note] == ["4 behind"]
    assert ("leader" in notes) is has_leader


def test_the_heading_of_the_newest_entries_waits_for_their_texts(observed):
    book = LogCache()
    book.update_bounds("n1", term=5, first=1, last=10, commit=10)

    def has_heading() -> bool:
        view = View(observed.snapshot(), book, (), observed.model.output, observed.now)
        return any(("newest entries", "quiet") in line for line in log_figure(view, 140, 8, 10).lines)

    assert not has_heading()
    book.add_entries("n1", lines(8, 10, 5, 10))
    assert has_heading()


def test_an_overwritten_entry_is_struck_out_and_the_cursor_stays_in_place(ui):
    async def scene(app, cluster, pilot):
        grid, last = app.main_screen.log_grid, app.state.model.log.last_index
        await pilot.press("1", "up")
        cluster.event("n4", "raft", "", what="truncated", after=last - 2, last=last - 1, entries=[[last - 1, 1, "red"]])
        app.paint()
        assert grid.selected_index == last
        await pilot.press("up")
        assert grid.selected_index == last - 1
        assert [part.text for part in grid.render_line(grid.cursor_line()) if part.style.strike] == ["red", " 1 "]
        await pilot.press("up")
        assert grid.selected_index == last - 1
        grid.set_filter("overwritten")
        assert grid.count == 2

    ui(scene)


@pytest.mark.slow
def test_a_held_view_has_rows_up_to_the_highest_last_index(ui):
    async def scene(app, cluster, pilot):
        node = cluster.nodes["n1"]
        cluster.fetch_log = lambda *question: None
        line = LogLine(node.last, node.term, "transactions", "put a = 1", 9, True)
        cluster.emit(LogSeen("n1", LogLines((line,), 1, node.last, node.last)))
        cluster.emit(MarkSeen("n1", attrs.evolve(cluster.mark(node), last=node.last + 5)))
        await pilot.press("space", "1")
        app.paint()
        await pilot.pause()
        assert "waiting 0/" not in screen_text(app)
        assert [str(node.last + 5), "…"] in [row.strip("┃").split()[:2] for row in screen_text(app).splitlines()]

    ui(scene)
