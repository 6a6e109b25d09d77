"""Only changed cells are sent, and the terminal shows the same as with the full output."""

import pyte
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from textual._compositor import LayoutUpdate

from swarmtui.console.terminal.screen_diff import ScreenDiff

STYLES = st.sampled_from(["1", "31;44", "1;38;2;1;2;3;48;2;9;9;9", "4;32"])
WORDS = st.lists(st.tuples(STYLES, st.sampled_from(["a", "ab", "─ ", "aaaaaaaa", "語"])), max_size=4)
UPDATES = st.lists(st.lists(st.tuples(st.integers(1, 2), st.sampled_from([1, 2, 9]), WORDS), max_size=3), max_size=6)


def piece(row, column, words):
    return f"\x1b[{row};{column}H" + "".join(f"\x1b[{style}m{text}\x1b[0m" for style, text in words)


def shown(outputs):
    screen = pyte.Screen(50, 3)
    pyte.Stream(screen).feed("".join(outputs))
    return [[screen.buffer[row][column] for column in range(50)] for row in range(3)], screen.cursor.attrs


@pytest.mark.slow
@settings(max_examples=60)
@given(UPDATES)
def test_a_terminal_shows_the_same_as_if_everything_were_sent(updates):
    outputs = ["\n".join(piece(*one) for one in update) for update in updates * 2]
    assert shown(map(ScreenDiff().diff_output, outputs)) == shown(outputs)


def test_only_the_changed_digit_of_a_counter_is_sent():
    diff = ScreenDiff()
    diff.diff_output(piece(2, 1, [("1", "put ticker = "), ("32", "91")]))
    after = piece(2, 1, [("1", "put ticker = "), ("32", "92")])
    assert diff.diff_output(after) == "\x1b[2;15H\x1b[0;32m2\x1b[0m"
    assert diff.diff_output(after) == ""
    diff.strip_unchanged("a whole screen")
    assert "put ticker" in diff.diff_output(after)


def test_ctrl_l_and_a_resize_repaint_the_whole_screen(ui):
    async def scene(app, cluster, pilot):
        sent = []
        app.screen_diff.strip_unchanged = sent.append
        for cause in (lambda: pilot.press("ctrl+l"), lambda: pilot.resize_terminal(*app.size)):
            await pilot.pause()
            sent.clear()
            await cause()
            await pilot.pause()
            assert LayoutUpdate in map(type, sent)

    ui(scene)
