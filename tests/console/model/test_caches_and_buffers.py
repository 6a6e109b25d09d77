"""Example-based tests of the log cache, role histories, the event and output buffers, and the observation buffer."""

from swarmtui.console.feed import BUFFERED_MAX, Buffer
from swarmtui.console.model.event_buffer import EVENTS_MAX, EventBuffer, filter_events
from swarmtui.console.model.fold import Model
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import EventSeen, MarkSeen
from swarmtui.console.model.output_buffer import OutputBuffer
from swarmtui.console.model.role_history import RoleHistory, role_cells
from swarmtui.objects.events import Event
from swarmtui.wire.node_calls import LOG_RANGE_MAX
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.console.support.fake_cluster import ScriptedCluster
from tests.console.support.logs import NODES, diverged, lines


def test_each_cell_shows_its_own_nodes_term_and_commit() -> None:
    rows = diverged().rows(NODES, NODES, "n2", 10, 4)
    assert [row.index for row in rows] == [10, 9, 8, 7]
    nine = rows[1]
    assert [cell.term for cell in nine.cells] == [5, 6, 6]
    assert [cell.committed for cell in nine.cells] == [False, True, False]
    assert (nine.term, nine.holders, nine.committed) == (6, 2, True)
    assert [cell.differs for cell in nine.cells] == [True, False, False]
    assert [cell.state for cell in rows[0].cells] == ["held", "absent", "absent"]
    assert not rows[0].committed


def test_an_overwritten_tail_is_forgotten() -> None:
    book = diverged()
    book.update_bounds("n1", term=6, first=1, last=9, commit=9, truncated_from=9)
    assert 9 not in book.nodes["n1"].lines
    assert book.missing_ranges(NODES, 9, 3) == [("n1", 9, 9)]


def test_uncommitted_entries_are_discarded_when_the_term_changes() -> None:
    """A tail may be overwritten and grow past its old end between two marks."""
    book = LogCache()
    book.update_bounds("n1", term=5, first=1, last=10, commit=8)
    book.add_entries("n1", lines(7, 10, 5, 8))
    book.update_bounds("n1", term=5, first=1, last=10, commit=9)
    book.update_bounds("n1", term=6, first=1, last=12, commit=12)
    assert sorted(book.nodes["n1"].lines) == [7, 8, 9]
    book.add_entries("n1", lines(10, 10, 5, 9))  # a response that was already in flight
    assert 10 not in book.nodes["n1"].lines


def test_a_committed_row_shows_only_a_copy_known_to_be_committed() -> None:
    book = LogCache()
    book.update_bounds("n1", term=5, first=1, last=10, commit=8)
    book.update_bounds("n2", term=6, first=1, last=10, commit=10)
    book.add_entries("n1", lines(9, 10, 5, 8))
    (ten,) = book.rows(("n1", "n2"), NODES, "n2", 10, 1)
    assert (ten.committed, ten.term, ten.text, ten.holders) == (True, None, "", 1)
    book.add_entries("n2", lines(10, 10, 6, 10))
    (ten,) = book.rows(("n1", "n2"), NODES, "n2", 10, 1)
    assert (ten.term, ten.holders) == (6, 1)
    assert [(row.index, row.note) for row in book.conflicts(NODES, "n2")] == [(10, "only on n1")]


def test_only_visible_unknown_entries_are_requested() -> None:
    book = LogCache()
    book.update_bounds("n1", term=2, first=50, last=1000, commit=1000)
    book.update_bounds("n2", term=2, first=1, last=995, commit=995)
    assert book.missing_ranges(NODES, 1000, 10) == [("n1", 991, 1000), ("n2", 991, 995)]
    book.add_entries("n1", lines(994, 1000, 2, 1000))
    assert book.missing_ranges(("n1",), 1000, 10) == [("n1", 991, 993)]
    assert book.missing_ranges(("n1",), 55, 10) == [("n1", 50, 55)]
    ((_, first, last),) = book.missing_ranges(("n2",), 995, 5000)
    assert last - first + 1 == LOG_RANGE_MAX


def test_a_fast_growing_log_is_shown_up_to_the_last_fetched_entry() -> None:
    book = LogCache()
    for name in NODES:
        book.update_bounds(name, term=2, first=1, last=100, commit=100)
        book.add_entries(name, lines(90, 100, 2, 100))
    assert book.last_index_to_show(NODES) == 100
    book.update_bounds("n3", term=2, first=1, last=90, commit=90)  # it lags, but all of its entries are fetched
    assert book.last_index_to_show(NODES) == 100
    book.update_bounds("n1", term=2, first=1, last=300, commit=290)
    book.update_bounds("n2", term=2, first=1, last=290, commit=290)
    assert book.last_index_to_show(NODES) == 100
    book.add_entries("n1", lines(200, 300, 2, 290))
    assert book.last_index_to_show(NODES) == 100  # n2's entries are not fetched yet
    book.add_entries("n2", lines(190, 280, 2, 290))
    assert book.last_index_to_show(NODES) == 280
    book.update_bounds("n1", term=2, first=1, last=9000, commit=9000)
    assert book.last_index_to_show(NODES) == 9000  # the fetched entries are too old to wait for


def test_a_lagging_log_has_its_own_end_fetched_and_does_not_stall_the_view() -> None:
    """n3 was cut off while the log was hidden, so its last entries were never fetched."""
    book = LogCache()
    for name in NODES:
        book.update_bounds(name, term=2, first=1, last=100, commit=100)
        book.add_entries(name, lines(90, 100, 2, 100))
    book.update_bounds("n3", term=2, first=1, last=150, commit=150)
    for name in ("n1", "n2"):
        book.update_bounds(name, term=2, first=1, last=600, commit=600)
        book.add_entries(name, lines(590, 600, 2, 600))
    assert ("n3", 131, 150) in book.tail_ranges(NODES, 20)
    book.add_entries("n3", lines(131, 150, 2, 150))
    assert book.last_index_to_show(NODES) == 600


def test_an_entry_in_a_snapshot_is_shown_as_compacted() -> None:
    book = LogCache()
    book.update_bounds("n1", term=2, first=50, last=60, commit=60)
    book.update_bounds("n2", term=2, first=1, last=60, commit=60)
    assert [cell.state for cell in book.rows(("n1", "n2"), ("n1", "n2"), "n1", 49, 1)[0].cells] == ["compacted", "held"]


def test_a_copy_of_the_log_cache_is_independent() -> None:
    book = diverged()
    copy = book.copy()
    book.update_bounds("n1", term=6, first=1, last=9, commit=9, truncated_from=9)
    assert copy.nodes["n1"].last == 10
    assert copy.nodes["n1"].lines[9][0] == 5


def test_a_role_history_has_no_gap_while_the_console_connects() -> None:
    role_history = RoleHistory()
    role_history.record(1030.0, NodeCondition.ASKING, 0)
    role_history.backfill(1001.0, NodeCondition.FOLLOWER, 7)
    role_history.record(1033.0, NodeCondition.FOLLOWER, 7)
    cells = role_cells(role_history.changes, 1060.0, 60)
    assert {cell.condition for cell in cells[2:]} == {NodeCondition.FOLLOWER}


def test_a_death_before_the_console_opened_keeps_its_time() -> None:
    role_history = RoleHistory()
    role_history.record(1050.0, NodeCondition.KILLED, 0)
    role_history.backfill(1010.0, NodeCondition.KILLED, 7)
    cells = role_cells(role_history.changes, 1059.5, 60)
    assert [position for position, cell in enumerate(cells) if cell.begins] == [10]


def test_a_candidacy_of_80_ms_is_visible_in_cells_of_whole_seconds() -> None:
    role_history = RoleHistory()
    role_history.record(1000.0, NodeCondition.FOLLOWER, 7)
    role_history.record(1030.20, NodeCondition.CANDIDATE, 8)
    role_history.record(1030.28, NodeCondition.LEADER, 8)
    cells = role_cells(role_history.changes, 1059.5, 60)
    assert cells[29].condition is NodeCondition.FOLLOWER
    assert cells[30].condition is NodeCondition.CANDIDATE
    assert [cell.condition for cell in cells[31:]] == [NodeCondition.LEADER] * 29
    assert cells[30].term == 8


def test_a_role_history_scrolls_by_whole_cells() -> None:
    role_history = RoleHistory()
    for second in range(0, 60, 7):
        role_history.record(1000.0 + second, NodeCondition.LEADER if second % 2 else NodeCondition.FOLLOWER, second)
    before = role_cells(role_history.changes, 1060.0, 30)
    assert role_cells(role_history.changes, 1061.9, 30) == before
    assert role_cells(role_history.changes, 1062.1, 30)[:-1] == before[1:]


def test_a_role_history_is_backfilled_only_before_the_first_observation() -> None:
    role_history = RoleHistory()
    role_history.backfill(900.0, NodeCondition.LEADER, 1)  # ignored, because the node has not been observed yet
    role_history.record(1000.0, NodeCondition.FOLLOWER, 3)
    role_history.backfill(950.0, NodeCondition.LEADER, 2)
    role_history.backfill(990.0, NodeCondition.FOLLOWER, 3)
    role_history.backfill(1001.0, NodeCondition.LEADER, 9)
    assert [(moment, term) for moment, _, term in role_history.changes] == [(950.0, 2), (990.0, 3), (1000.0, 3)]


def test_a_role_history_drops_old_changes() -> None:
    role_history = RoleHistory()
    for second in range(5000):
        role_history.record(float(second), NodeCondition.LEADER if second % 2 else NodeCondition.FOLLOWER, second)
    assert len(role_history.changes) < 80
    assert role_cells(role_history.changes, 4999.0, 60)[0].condition is not None


def event(seq: int, time: float, text: str = "x", kind: str = "task") -> Event:
    return Event(time, "n1", seq, kind, text)


def test_events_are_sorted_by_time() -> None:
    book = EventBuffer()
    for seq, time in enumerate((1.0, 3.0, 2.0, 4.0)):
        book.add(event(seq, time))
    assert [e.time for e in book.events] == [1.0, 2.0, 3.0, 4.0]


def test_events_are_bounded_and_counted() -> None:
    book = EventBuffer()
    for seq in range(EVENTS_MAX + 100):
        book.add(event(seq, 100.0 + seq / 1000))
    assert len(book.events) == EVENTS_MAX
    assert book.count == EVENTS_MAX + 100


def test_a_filter_requires_all_words() -> None:
    events = [event(1, 1.0, "n3 leads term 8", "election"), event(2, 2.0, "n2 leads term 9", "election"), event(3, 3.0)]
    assert [e.seq for e in filter_events(events, "election term 8", 10)] == [1]
    assert [e.seq for e in filter_events(events, "LEADS", 1)] == [2]


def test_output_of_several_tasks_is_merged_by_time() -> None:
    book = OutputBuffer()
    book.reset("web")
    book.set_label("a", "web.1@n1", 0)
    book.add(OutputLines("a", (OutputLine(1.0, "stdout", "one"), OutputLine(3.0, "stderr", "three"))))
    book.add(OutputLines("b", (OutputLine(2.0, "stdout", "two"),), missing=""))
    assert [(row.text, row.error) for row in book.rows] == [("one", False), ("two", False), ("three", True)]
    assert [row.label for row in book.rows] == ["web.1@n1", "b", "web.1@n1"]


def test_a_partial_line_is_marked_and_later_completed() -> None:
    book = OutputBuffer()
    pieces = (OutputLine(1.0, "stdout", "\x1b[36mlong", partial=True), OutputLine(1.0, "stdout", " line"))
    book.add(OutputLines("a", pieces[:1]))
    book.add(OutputLines("b", (OutputLine(2.0, "stdout", "other"),)))
    assert [row.text for row in book.rows] == ["long…", "other"]
    book.add(OutputLines("a", pieces[1:]))
    assert [row.text for row in book.rows] == ["long line", "other"]


def test_an_endless_line_is_split_without_loss() -> None:
    book = OutputBuffer()
    book.add(OutputLines("a", (OutputLine(1.0, "stdout", "x" * 16384, partial=True),) * 9))
    assert [row.text.count("x") // 16384 for row in book.rows] == [4, 4, 1]


def test_a_full_buffer_drops_superseded_marks_first_and_counts_them() -> None:
    cluster = ScriptedCluster()
    model, buffer = Model(cluster.manifest), Buffer()
    cluster.start(lambda observation: buffer.put(observation, cluster.now))
    for seq in range(100):
        cluster.emit(EventSeen(event(seq, float(seq))))
    mark = cluster.mark(cluster.nodes["n1"])
    for _ in range(BUFFERED_MAX):
        cluster.emit(MarkSeen("n1", mark))
    assert len(buffer) <= BUFFERED_MAX
    assert buffer.dropped > 0
    while buffer.drain(model):
        pass
    assert model.events.count == 100
