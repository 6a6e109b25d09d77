"""What the user did stays on the screen, however much else is written."""

import re

import attrs
import pytest
from msgspec.structs import replace

from swarmtui.console.raft_screen.block import StepTarget
from swarmtui.console.raft_screen.layout import draw_raft_screen
from swarmtui.console.raft_screen.picture import RaftPicture
from swarmtui.console.raft_screen.picture_rows import past_rows
from swarmtui.console.raft_screen.summary import catch_up_sentence, summarize
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import Cause
from tests.console.raft_screen.drawing import drawn
from tests.console.support.lab_steps import ELECTION, lab_history

CUT_OFF = f"{ELECTION}; partition n1; write n1 lost; timeout n2; settle; write n2 kept; settle"
OTHER_WRITES = 25


def as_of_managers(moves: str) -> StepHistory:
    """Return the lab's steps without its client's notes. A write of a number puts the key `count`."""
    lab = lab_history(moves)
    history = StepHistory()
    for entry in lab.entries.values():
        value = entry.brief.removeprefix("x=") if entry.key else ""
        history.add_entries([replace(entry, key="count" if value.isdigit() else entry.key, value=value)])
    for step in lab.steps:
        if step.cause != Cause.NOTE:
            history.add(step)
    return history


@pytest.fixture(scope="module")
def busy() -> StepHistory:
    """Return a history in which the writes of x are followed by those of another key."""
    return as_of_managers("; ".join([CUT_OFF, *(f"write n2 {number}; settle" for number in range(OTHER_WRITES))]))


def live(history: StepHistory, **fields) -> RaftPicture:
    values = {place: entry.value for place, entry in history.entries.items() if entry.key == "x"}
    last = history.last_position
    return RaftPicture(history, last, last, **{"folds": True, "key": "x", "values": values, **fields})


@pytest.mark.parametrize("size", [(80, 22), (120, 38)])
def test_the_last_write_and_the_place_where_the_logs_differ_stay(busy, size):
    screen = "\n".join(drawn(live(busy), *size))
    assert "a client writes entry 5: kept" in screen
    assert f"other entries, last put count = {OTHER_WRITES - 1}" in screen
    assert re.search(r"n1 .*!2 lost!", screen)
    assert re.search(r"n2 .*\[3 kept\].* … .*\[3\]", screen)


def test_the_caption_names_the_last_action_and_what_came_of_it(busy):
    summary = "A client asks n2 to write x = kept. Then n2 commits entry 5, with 3 of 5 copies."
    assert summarize(past_rows(live(busy))) == summary


@pytest.mark.parametrize(
    ("moves", "sentence"),
    [("", ""), ("; heal", ""), ("; heal; timeout n2; settle; timeout n2; settle", " n1 has caught up.")],
)
def test_the_caption_of_a_heal_says_who_has_caught_up(moves, sentence):
    history = as_of_managers(CUT_OFF + moves)
    assert catch_up_sentence(past_rows(live(history)), history, history.last_position) == sentence


def test_rows_outlast_their_steps(busy):
    history = StepHistory()
    history.add_entries(busy.entries.values())
    for step in busy.steps:
        history.add(replace(step))
    first = live(history)
    texts = [row.text for row in past_rows(first)]
    history.drop_before(history.last_position - 5)
    assert [row.text for row in past_rows(live(history, kept_rows=first.kept_rows))] == texts


def test_stepping_back_and_forth_gives_the_rows_of_a_new_screen(busy):
    kept_rows = live(busy).kept_rows
    for position in (busy.last_position, 20, 21, 90, 60, busy.last_position - 3):
        new = attrs.evolve(live(busy), position=position, current=position)
        assert drawn(attrs.evolve(new, kept_rows=kept_rows)) == drawn(new)


def test_without_a_key_a_rare_write_is_kept_and_a_frequent_one_is_not():
    history = as_of_managers(ELECTION)
    assert "a client writes entry 3:" in [row.text for row in past_rows(live(history, key=""))]
    history = as_of_managers("; ".join([ELECTION, *["write n1 blue; settle"] * 5]))
    assert "a client writes entry 3:" not in [row.text for row in past_rows(live(history, key=""))]
    assert "a client writes entry 8:" in [row.text for row in past_rows(live(history, key=""), room=20)]


def test_a_number_is_not_mistaken_for_an_index(busy):
    position = max(at for at, step in enumerate(busy.steps) if step.received and step.received.entry_count)
    picture = attrs.evolve(live(busy, key=""), position=position, current=position)
    assert f"AppendEntries {5 + OTHER_WRITES} count={OTHER_WRITES - 1}" in "".join(drawn(picture))


def test_a_fault_stays_at_the_top_when_its_consequences_do_not_fit():
    lines = drawn(live(lab_history(f"{ELECTION}; crash n1; timeout n2; settle")))
    first = next(number for number, line in enumerate(lines) if "Messages" in line) + 1
    assert "crashes" in lines[first]
    assert "more rows" in lines[first + 1]


def test_a_large_screen_has_a_wall_between_the_cards_and_whole_rows(busy):
    lines = drawn(live(busy), 120, 38)
    assert re.search(r"n5 .*╳.* n1 ", lines[0])
    assert not any(line.endswith("…│") for line in lines)


def test_each_row_can_be_clicked(busy):
    block = draw_raft_screen(live(busy), 80, 22)
    y = next(number for number, line in enumerate(drawn(live(busy))) if "AppendEntries 5 kept" in line)
    target = block.target_at(40, y)
    assert isinstance(target, StepTarget)
    assert 5 in busy.steps[target.position].received.indexes
