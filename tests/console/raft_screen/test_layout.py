"""The Raft screen's rows and sizes, with steps from the lab."""

import re

import attrs
import pytest
from msgspec.structs import replace

from swarmtui.console.drawing.ink import to_ascii
from swarmtui.console.raft_screen.picture import Flight, RaftPicture
from swarmtui.console.raft_screen.picture_rows import past_rows
from swarmtui.steps.narration import narrate
from swarmtui.steps.step import Message, MessageKind
from tests.console.raft_screen.drawing import drawn
from tests.console.support.lab_steps import ELECTION, OVERWRITE, lab_history


def picture_after(moves: str, nodes: int = 5, **fields) -> RaftPicture:
    history = lab_history(moves, nodes)
    last = history.last_position
    return RaftPicture(history, last, last, **{"folds": True, **fields})


def rows_of(picture: RaftPicture) -> list[str]:
    return [f"{row.text} {len(row.arrows) or ''}".strip() for row in past_rows(picture)]


def test_a_write_has_a_row_for_the_broadcast_and_one_for_the_replies_on_each_side_of_the_commit():
    assert rows_of(picture_after(ELECTION))[-6:] == [
        "a client writes entry 3:",
        "AppendEntries 3 4",
        "AppendEntries reply 2",
        "commits entry 3, with 3 of 5 copies",
        "acknowledges x=red",
        "AppendEntries reply 2",
    ]


def test_a_reply_never_stands_above_the_message_that_it_answers():
    moves = f"{ELECTION}; write n1; deliver n1>n2; deliver n2>n1; deliver n1>n3; deliver n3>n1; deliver n1>n4"
    picture = picture_after(moves)
    rows = past_rows(picture)
    row_of = {position: number for number, row in reversed(list(enumerate(rows))) for position in row.positions}
    for position, step in enumerate(picture.history.steps):
        for message in step.sent:
            if position in row_of and (arrival := picture.history.arrival_of(message)):
                assert row_of[picture.history.position_of(arrival)] >= row_of[position]


def test_a_fault_is_a_row_and_managers_keep_their_places():
    lines = drawn(picture_after(f"{ELECTION}; partition n2; write n1"))
    assert re.findall(r"(n\d) (?:LEADER|follower)", "".join(lines)) == ["n1", "n2", "n3", "n4", "n5"]
    (wall,) = (line for line in lines if "╳" in line)
    assert "partition n2 | n1 n3 n4 n5" in wall
    assert re.search(r"├┄+✗│.*AppendEntries 4 x=2 dropped", lines[lines.index(wall) + 2])


@pytest.mark.parametrize(
    ("moves", "notice"),
    [
        (f"{ELECTION}; crash n1; crash n2; crash n3", "majority lost: 2 of 5 up, needs 3"),
        (f"{ELECTION}; crash n1; partition n2 n3", "majority lost: 2 of 5 connected, needs 3"),
        ("crash n1; timeout n2; timeout n3; deliver n2>n4; deliver n3>n5", "split vote: nobody can get 3 votes"),
    ],
)
def test_what_stops_an_election_is_named_but_not_one_move_earlier(moves, notice):
    assert notice in drawn(picture_after(moves))[0]
    assert "committed" in drawn(picture_after(moves.rpartition("; ")[0]))[0]


@pytest.mark.parametrize("nodes", [1, 3, 5, 9, 15])
@pytest.mark.parametrize("size", [(60, 12), (80, 15), (80, 22), (100, 28), (120, 38), (200, 58)])
def test_every_size_is_filled_and_can_be_ascii(nodes, size):
    history = lab_history(OVERWRITE if nodes > 1 else "write n1", nodes)
    for position in range(-1, len(history), 1 + len(history) // 6):
        picture = RaftPicture(history, position, position - 1, current=position, folds=True)
        if position >= 0:
            step = history.steps[position]
            sentence = narrate(step, history.state_before(step), history.entries)
            picture = attrs.evolve(picture, message=step.received, sentence=sentence)
        text = "".join(drawn(picture, *size))
        assert to_ascii(text).count("?") == text.count("?")


def test_a_shared_lesson_with_five_managers_has_five_messages_at_80x24():
    lines = drawn(picture_after(ELECTION, sentence="A sentence."), 80, 14)
    assert sum("follower" in line or "LEADER" in line for line in lines) == 5
    assert len(lines) - next(number for number, line in enumerate(lines) if "Messages" in line) - 2 == 5


def test_fifteen_managers_have_a_line_each_and_the_log_of_the_one_that_acts():
    picture = picture_after("timeout n1; deliver n1>n15", 15)
    lines = drawn(attrs.evolve(picture, current=picture.position))
    assert any("n15 follower" in line for line in lines)
    assert any(re.search("├─{26}▶│", line) for line in lines)


@pytest.mark.parametrize(("progress", "arrow"), [(0.1, "├╌▷ "), (0.5, "├╌╌╌╌╌╌╌╌▷│"), (1.0, "╌▷│")])
def test_a_slow_message_travels(progress, arrow):
    flight = Flight(Message(MessageKind.APPEND, "n1", "n5", 2), progress)
    (row,) = (line for line in drawn(picture_after(ELECTION, flights=(flight,))) if "in flight" in line)
    assert arrow in row


def test_the_live_logs_show_the_newest_entry_while_a_follower_lags():
    writes = "; ".join(f"write n1 v{number}; settle" for number in range(12))
    heartbeat = Message(MessageKind.APPEND, "n1", "n5", 2, index=3)
    picture = picture_after(f"{ELECTION}; crash n5; {writes}", message=heartbeat)
    assert " 15 " in drawn(picture)[1]
    assert " 3 " in drawn(attrs.evolve(picture, current=picture.position))[1]


def test_the_legend_explains_an_entry_that_will_be_overwritten_while_there_is_one():
    before_the_repair = OVERWRITE.partition("; heal")[0]
    assert "!2! will be overwritten" in drawn(picture_after(before_the_repair))[0]
    assert "overwritten" not in drawn(picture_after(OVERWRITE))[0]


def test_an_entry_that_others_have_committed_is_not_said_to_be_overwritten():
    picture = picture_after(OVERWRITE.partition("; heal")[0])
    twin = replace(picture.states["n1"], commit=4)  # as if a rule were switched off
    picture.states["n5"] = twin
    assert "!2!" not in "".join(drawn(picture))


def test_no_row_moves_when_a_heartbeat_takes_off():
    idle = picture_after(ELECTION, expects_flights=True)
    flying = attrs.evolve(idle, flights=(Flight(Message(MessageKind.APPEND, "n1", "n2", 2), 0.5),))
    assert sum(one != other for one, other in zip(drawn(idle), drawn(flying), strict=True)) == 1
