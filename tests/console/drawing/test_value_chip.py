"""Chips can be told apart by their text alone, and by their colour alone in every theme."""

import itertools
from functools import partial

import pytest
from hypothesis import given
from hypothesis import strategies as st
from textual.color import Color

from swarmtui.console.drawing.ink import line_width, to_ascii
from swarmtui.console.drawing.node_card import Card, CardStyle, node_card
from swarmtui.console.drawing.styles import nearest_of_256, resolve_style
from swarmtui.console.drawing.value_chip import TALL_CHIP_ROWS, Chip, chip_rows, make_chips
from swarmtui.console.model.value_colours import UNSET, VALUE_COLOURS, Value, assign_colours
from swarmtui.console.terminal.sixteen_colours import in_16_colours
from swarmtui.console.theming import load_themes
from swarmtui.objects.line_text import describe_value
from tests.console.support.colour_distance import DEUTERANOPIA, PROTANOPIA, as_seen_with, colour_distance

THEMES = {theme.name: theme for theme in load_themes().themes}
COMMON_PAIRS = [*itertools.combinations(("red", "green", "blue"), 2), VALUE_COLOURS[:2]]


def chips_of(stored: list[bytes | None], width: int, unsure=()) -> list[Chip]:
    values = [UNSET if data is None else Value(describe_value(data), data.hex()) for data in stored]
    by_node = {str(number): value for number, value in enumerate(values)}
    return list(make_chips(by_node, assign_colours(values, {}), width, unsure).values())


def filled(rows) -> tuple[str, str]:
    return next(span for row in rows for span in row if span[1].endswith("-fill"))


def closest(theme: str, pairs, shown=lambda colour: colour) -> tuple[float, str, str]:
    colours = {name: shown(Color.parse(THEMES[theme].variables[f"value-{name}"])) for name in VALUE_COLOURS}
    return min((colour_distance(colours[one], colours[other]), one, other) for one, other in pairs)


@pytest.mark.parametrize(
    ("stored", "texts"),
    [
        ([b"red", b"red", None], ["red", "red", "unset"]),
        ([b"a long value", b"another one"], ["a long…", "another…"]),
        ([b"release-0001", b"release-0002"], ["…se-0001", "…se-0002"]),
        ([b"\xff\x01", b"\xff\x02"], ["2 by… #1", "2 by… #2"]),
        ([b"unset", b"why?", b"a ", b""], ['"unset"', '"why?"', '"a "', '""']),
    ],
)
def test_a_text_is_shortened_where_the_values_still_differ(stored, texts):
    assert [chip.text.replace(" …", "…") for chip in chips_of(stored, 10)] == texts


@given(
    st.lists(st.none() | st.text("a 界?#1\x1b", max_size=45).map(str.encode), min_size=1, max_size=7),
    st.integers(9, 24),
    st.sampled_from([1, TALL_CHIP_ROWS]),
)
def test_chips_are_equal_exactly_if_their_values_are_and_always_fit(stored, width, height):
    drawn = [chip_rows(chip, width, height) for chip in chips_of(stored, width)]
    for (one, one_rows), (other, other_rows) in itertools.combinations(zip(stored, drawn, strict=True), 2):
        (one_text, one_ink), (other_text, other_ink) = filled(one_rows), filled(other_rows)
        assert (one == other) == (one_text.strip() == other_text.strip()) == (one_ink == other_ink)
    assert all(line_width(row) == width for rows in drawn for row in rows)


def test_the_question_mark_is_never_cut_off_and_leaves_the_colour():
    sure, unsure = chips_of([b"a long value"] * 2, 9, unsure=["1"])
    assert unsure == Chip(f"{sure.text}?", sure.colour, is_dim=True)
    assert chip_rows(unsure, 9)[0][1][0].endswith("?")


def test_a_chip_has_an_ascii_form():
    rows = chip_rows(Chip("red", "red"), 7, TALL_CHIP_ROWS)
    assert [to_ascii("".join(text for text, _ in row)) for row in rows] == [" ::::: ", "[ red ]", " ::::: "]


@pytest.mark.parametrize("shown", [lambda colour: colour, nearest_of_256], ids=["true colour", "256 colours"])
@pytest.mark.parametrize("theme", THEMES)
def test_the_colours_differ_from_each_other_and_from_the_background(theme, shown):
    assert closest(theme, COMMON_PAIRS, shown)[0] >= 15
    if theme != "mono":
        assert closest(theme, itertools.combinations(VALUE_COLOURS, 2), shown)[0] >= 10
    background = shown(Color.parse(THEMES[theme].background))
    for name in VALUE_COLOURS:
        assert colour_distance(shown(Color.parse(THEMES[theme].variables[f"value-{name}"])), background) >= 5, name


@pytest.mark.parametrize("deficiency", [PROTANOPIA, DEUTERANOPIA])
def test_the_colour_blind_theme_keeps_the_common_values_apart_for_its_users(deficiency):
    assert closest("colour-blind", COMMON_PAIRS, partial(as_seen_with, deficiency))[0] >= 15


@pytest.mark.parametrize("theme", sorted(THEMES.keys() - {"mono"}))
def test_the_common_values_keep_different_fills_in_16_colours(theme):
    variables = {**THEMES[theme].to_color_system().generate(), **THEMES[theme].variables}
    background, cursor = Color.parse(THEMES[theme].background), Color.parse(variables["cursor"])
    inks = [f"value-{name}-fill" for name in ("red", "green", "blue", "orange", "unset")]
    fills = [in_16_colours(resolve_style(ink, variables), background, cursor).bgcolor for ink in inks]
    assert len(set(fills)) == len(fills)


def test_the_chip_of_a_silent_manager_is_dim():
    live, silent = (chip_rows(Chip("red", "red", is_dim), 20)[0] for is_dim in (False, True))
    assert "value-red-fill" in dict(live).values()
    assert {ink for _, ink in silent} == {"", "value-red-dim", "value-red-dim-fill"}
    red = Value("red", "")
    chips = make_chips({"n1": red, "n2": red}, {red: "red"}, 20, unsure=["n2"])
    assert [chip.is_dim for chip in chips.values()] == [False, True]


def test_a_red_chip_has_neither_the_shape_nor_the_background_of_killed():
    card = Card("n1", CardStyle.DEAD, "✗ KILLED", chip=Chip("red", "red"))
    _, status, _, chip, _ = node_card(card, 26, chip_height=1)
    assert not any(ink.endswith("-fill") for _, ink in status)
    assert [text for text, ink in chip if ink.endswith("-fill")] == ["  red  "]
