"""The sequence diagram's arrows, events and labels."""

from swarmtui.console.drawing.ink import PLAIN, line_width, term_ink, to_ascii
from swarmtui.console.drawing.sequence_diagram import Lifelines, lane_rows, narrow_lifelines, narrow_row
from swarmtui.console.model.exchange import Arrow, Delivery, event_at, messages


def sequence_diagram(names, exchanges, width):
    heading, lifelines = narrow_lifelines(names, width)
    return [heading, *(narrow_row(exchange, lifelines, width) for exchange in exchanges)]


def test_rows_are_drawn_between_their_lifelines():
    rows = [
        messages("ask", [Arrow("n1", "n3")], detail="term=2"),
        messages("reply", [Arrow("n2", "n1", Delivery.LOST)]),
        event_at("n2", "crash"),
    ]
    lines = sequence_diagram(["n1", "n2", "n3"], rows, 40)
    texts = ["".join(text for text, _ in line).rstrip() for line in lines]
    assert texts == [" n1  n2  n3", " ├──────▸│  ask term=2", " │✗┄┄┤   │  reply", " │   ●   │  crash"]
    assert "?" not in to_ascii("".join(texts))


def test_only_the_arrow_of_a_message_has_the_colour_of_its_term():
    _, row = sequence_diagram(["n1", "n2"], [messages("ask", [Arrow("n1", "n2")], term_ink(5))], 40)
    assert ("ask", PLAIN) in row
    assert any("▸" in text and ink == term_ink(5) for text, ink in row)


LANES = Lifelines({"n1": 1, "n2": 15, "n3": 29}, 31)


def lanes(exchange, progress=1.0):
    return ["".join(text for text, _ in line).rstrip() for line in lane_rows(exchange, LANES, progress)]


def test_no_label_covers_the_head_of_an_arrow():
    for length in range(1, 30):
        for source, target, head in (("n1", "n2", "▶"), ("n2", "n1", "◀"), ("n3", "n2", "◀")):
            lines = lanes(messages("x" * length, [Arrow(source, target)]))
            assert head in lines[-1]
            assert "●" in lines[-1]
            assert "x" * length in "".join(lines)


def test_a_message_moves_along_its_arrow_with_its_name():
    ask = messages("ask", [Arrow("n1", "n3")])
    assert [*lanes(ask, 0.4), *lanes(ask, 0.8), *lanes(ask)] == [
        " ●───── ask ▶  │             │",
        " ●──────────────── ask ▶     │",
        " ●─────────── ask ──────────▶│",
    ]


def test_a_name_that_fits_nowhere_in_the_row_is_written_above_it():
    assert lanes(messages("AppendEntries", [Arrow("n2", "n1"), Arrow("n2", "n3")])) == [
        " │       AppendEntries       │",
        " │◀────────────●────────────▶│",
    ]


def test_wide_characters_do_not_shift_the_lanes():
    for node in LANES.columns:
        for text in ("色", "色" * 40):
            assert [line_width(line) for line in lane_rows(event_at(node, text), LANES)] == [LANES.width]
