"""The pure drawing functions, compared as text."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.console.drawing.cluster import cluster_rows
from swarmtui.console.drawing.ink import line_width, to_ascii
from swarmtui.console.drawing.log_boxes import Box, BoxRow, EntryState, legend, legend_of_signs, log_boxes
from swarmtui.console.drawing.node_card import Card, CardStyle, node_card, wrap_words
from swarmtui.console.drawing.write_graph import Second, bar_rows, leader_row
from swarmtui.console.panes.output.wrapped_lines import wrap_line
from tests.console.support.screen_helpers import text_of


def test_cards_links_and_a_partition_can_be_read_without_colours() -> None:
    leader = Card("n1", CardStyle.LEADER, "◆ LEADER", 3, votes=(True, True, False), tasks=(("web", ""),))
    follower = Card("n2", CardStyle.FOLLOWER, "follower", 3, timer=0.6, follows="n1", link_label="voted for n1")
    dead = Card("n3", CardStyle.DEAD, "✗ KILLED", 2, is_selected=True)
    assert text_of(cluster_rows([[leader, follower], [dead]], 49, 1, ["", "cut off"])) == [
        "┏━ n1 ━━━━━━━━┓ ╭─ n2 ────────╮ ╳ ╭╌ ▸ n3 ╌╌╌╌╌╌╮",
        "┃ ◆ LEADER    ┃ │ follower    │ ╳ ╎ ✗ KILLED    ╎",
        "┃ won 2 votes ┃ │ timer ▮▮▮▯▯ │ ╳ ╎             ╎",
        "┃ web         ┃ │             │ ╳ ╎             ╎",
        "┗━━━━ term 3 ━┛ ╰──── term 3 ─╯ ╳ ╰╌╌╌╌ term 2 ╌╯",
        "       ┖──────── voted ╯        ╳     cut off",
    ]


def test_every_card_style_has_a_distinct_border_in_ascii() -> None:
    standings = (CardStyle.LEADER, CardStyle.FOLLOWER, CardStyle.CANDIDATE, CardStyle.DEAD)
    tops = {to_ascii(text_of(node_card(Card("n1", standing, "role"), 15))[0]) for standing in standings}
    assert len(tops) == len(standings)
    assert "?" not in "".join(tops)


@pytest.mark.slow
@given(st.text(max_size=30).filter(str.isprintable), st.integers(9, 30), st.integers(0, 10**12), st.integers(0, 9))
def test_a_card_is_exactly_as_large_as_asked(name: str, width: int, term: int, tasks: int) -> None:
    card = Card(name, CardStyle.CANDIDATE, "▲ candidate", term, votes=(True,) * 7, tasks=((name, ""),) * tasks)
    assert [line_width(line) for line in node_card(card, width, 2)] == [width] * 6


def test_tasks_that_do_not_fit_are_counted() -> None:
    words = [(word, "") for word in ("agent", "web", "ticker", "db", "cache")]
    assert text_of(wrap_words(words, 11, 2)) == ["agent web", "ticker +2"]


def test_boxes_differ_by_shape_and_left_out_entries_are_marked() -> None:
    old, new = Box(EntryState.COMMITTED, 1), Box(EntryState.COMMITTED, 3)
    rows = [
        BoxRow((("n1", ""),), (old, new, Box(EntryState.UNCOMMITTED, 3, is_changed=True)), (("leader", ""),)),
        BoxRow((("n2", ""),), (old, Box(EntryState.CONFLICTING, 2), Box(EntryState.MISSING))),
        BoxRow((("n3", ""),), (Box(EntryState.COMPACTED), new, Box(EntryState.UNKNOWN))),
    ]
    assert text_of(log_boxes([4, 5, 90], rows, 40)) == [
        "index  4   5     90",
        "n1    [1] [3] …*(3)  leader",
        "n2    [1] !2! …  ·",
        "n3     ▤  [3] …  ?",
    ]
    assert text_of([legend(rows)]) == [" [3] term 3, committed  (3) uncommitted"]
    signs = " !2! conflicting  ▤ in a snapshot  · missing  ? unknown  … left out"
    assert text_of([legend_of_signs([4, 5, 90], rows)]) == [signs]
    assert text_of([legend_of_signs([4, 5, 6], rows[:1])]) == [" · missing"]


def test_a_failover_leaves_a_gap_in_the_graph() -> None:
    seconds = [Second(), *[Second(3, "n1", 1)] * 4, Second(2, "n2", 2, is_outage=True), *[Second(1, "n2", 2)] * 4]
    assert text_of([*bar_rows(seconds, 10, 1), leader_row(seconds, 10)]) == ["·████╳▃▃▃▃", " n1 ━ n2 ━"]


def test_output_is_wrapped_between_words() -> None:
    assert wrap_line("connection to database lost", 20) == ("connection to ", "database lost")


@given(st.text("ab 日", max_size=80), st.integers(2, 30))
def test_wrapping_loses_nothing(text: str, width: int) -> None:
    pieces = wrap_line(text, width)
    assert "".join(pieces) == text
    assert all(line_width([(piece, "")]) <= width for piece in pieces)


def test_long_indexes_label_the_same_columns_after_each_write():
    row = BoxRow((("n1", ""),), (Box(EntryState.COMMITTED, 2),) * 8)
    for last in range(1010, 1014):
        labels = text_of(log_boxes(range(last - 7, last + 1), [row], 80))[0]
        assert labels.rstrip() == f"index     {last - 6}    {last - 4}    {last - 2}    {last}"


@pytest.mark.parametrize("is_selected", [False, True])
def test_a_card_has_its_zone_even_with_six_cards_in_80_columns(is_selected: bool) -> None:
    card = Card("n1", CardStyle.FOLLOWER, "follower", zone="a", is_selected=is_selected)
    for width in range(12, 26):
        title = text_of(node_card(card, width))[0]
        assert "zone a" in title
        assert ("▸" in title) == is_selected


def test_the_seconds_of_a_timer_are_never_cut() -> None:
    card = Card("n1", CardStyle.FOLLOWER, "follower", timer=0.5, timer_text="4.27s")
    for width in range(11, 32):
        assert "4.27s" in text_of(node_card(card, width))[2]


@pytest.mark.parametrize(
    ("indexes", "labels"),
    [
        ([3148250084662, 3148250084663], "…662 …663"),
        ([3148250084999, 3148250085000], "…4999 …5000"),
        ([12, 3148250084663], "12 …663"),
        ([184662, 184663], "184662 184663"),
    ],
)
def test_the_indexes_after_a_forced_recovery_keep_the_digits_that_differ(indexes: list[int], labels: str) -> None:
    row = BoxRow((("n1", ""),), (Box(EntryState.COMMITTED, 31482501),) * 2)
    assert text_of(log_boxes(indexes, [row], 80))[0].split()[1:] == labels.split()


@pytest.mark.parametrize("first", [995, 1200, 184_000])
@pytest.mark.parametrize("position", range(8))
def test_the_entry_that_you_wrote_has_its_label_however_long_the_indexes_are(first: int, position: int) -> None:
    indexes = [first, first + 1, first + 2, *range(first + 20, first + 25)]
    boxes = tuple(Box(EntryState.COMMITTED, 2, is_changed=at == position, is_own=at == position) for at in range(8))
    labels, row = text_of(log_boxes(indexes, [BoxRow((("n1", ""),), boxes)], 80))
    assert labels[row.index("*") :].split()[0] == str(indexes[position])
    assert labels[row.index("*")] == " "
    assert set(labels.split()[1:]) <= set(map(str, indexes))
