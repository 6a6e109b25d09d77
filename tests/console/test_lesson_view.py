"""A lesson's pages show nothing that contradicts their text."""

import attrs

from swarmtui.console.lesson_view import hide_earlier_votes, show_timers_to_scale
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.observations import HostSeen
from swarmtui.wire.host_calls import FaultReport
from swarmtui.wire.node_calls import LogLine, LogLines


def test_full_timers_of_different_lengths_are_drawn_differently(observed) -> None:
    snapshot = observed.snapshot()
    nodes = tuple(attrs.evolve(node, timer=(s, s)) for node, s in zip(snapshot.nodes, (3.0, 6.0, 4.5), strict=False))
    scaled = show_timers_to_scale(attrs.evolve(snapshot, nodes=nodes), election_timeout_s=3.0)
    assert [left / total for left, total in (node.timer for node in scaled.nodes)] == [0.5, 1.0, 0.75]


def test_a_timers_bar_keeps_its_length_when_a_longer_timer_ends(observed) -> None:
    snapshot = observed.snapshot()
    short = attrs.evolve(snapshot.nodes[0], timer=(3.0, 3.0))
    for other_timer in ((5.9, 5.9), (3.1, 3.1), None):
        nodes = (short, attrs.evolve(snapshot.nodes[1], timer=other_timer))
        scaled = show_timers_to_scale(attrs.evolve(snapshot, nodes=nodes), election_timeout_s=3.0)
        assert scaled.nodes[0].timer == (3.0, 6.0)


def test_a_stopped_timer_does_not_run_down_between_reports(observed) -> None:
    def timers_after(seconds: float) -> list:
        return [node.timer for node in observed.model.snapshot(observed.now + seconds).nodes]

    assert timers_after(0.1) != timers_after(0)
    stop = FaultReport(1, "pace", "timers stopped", observed.now, None, (), pace=1.0, stops_timers=True)
    observed.cluster.emit(HostSeen(attrs.evolve(observed.model.host.report, faults=(stop,))))
    assert timers_after(0.1) == timers_after(0)


def test_only_the_votes_of_an_election_during_the_lesson_are_shown(observed) -> None:
    before = observed.now
    observed.cluster.apply_command("kill", "n1")
    assert hide_earlier_votes(observed.snapshot(), before).node("n3").votes
    assert not hide_earlier_votes(observed.snapshot(), observed.now).node("n3").votes


def test_the_newest_entry_is_not_one_that_only_a_deposed_leader_has() -> None:
    book = LogCache()
    for node, term, last, commit in (("n1", 2, 7, 5), ("n2", 3, 6, 6)):
        lines = tuple(LogLine(index, term, "put", node, 1, index <= commit) for index in range(6, last + 1))
        book.add_entries(node, LogLines(lines, 1, last, commit))
    assert next(book.known_entries(("n1", "n2"), "n2", 7, 9)) == (6, 3, "n2")
