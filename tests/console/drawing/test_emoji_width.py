"""No character whose width terminals disagree on reaches the screen, and the program's text is kept."""

import pytest
from rich.cells import cell_len

from swarmtui.console.drawing.emoji_width import without_modifiers
from swarmtui.console.drawing.ink import to_ascii
from swarmtui.console.modals.text import TextPage
from tests.console.support.driver import shown, wait_for_text

SELECTOR = "\ufe0f"
WARNING = f"⚠{SELECTOR}"


@pytest.mark.parametrize(
    ("text", "visible"),
    [
        (f"{WARNING}❤{SELECTOR}!", "⚠❤!"),
        (f"✅{SELECTOR}", "✅"),
        (f"1{SELECTOR}\u20e3", "1"),
        ("👍\U0001f3fd", "👍"),
        (f"{SELECTOR}cut", "cut"),
        ("界🚀e\u0301", "界🚀e\u0301"),
    ],
)
def test_a_text_keeps_its_width_without_modifiers_and_in_ascii(text, visible):
    plain = without_modifiers(text)
    assert plain.replace(" ", "") == visible
    assert sum(map(cell_len, plain)) == cell_len(text)
    assert len(to_ascii(text)) == cell_len(text)


@pytest.mark.slow
def test_panes_and_dialogs_stay_straight_while_filters_searches_and_copies_keep_the_emoji(ui):
    line = f"{WARNING} deprecated {WARNING}"

    def assert_straight(app):
        assert SELECTOR not in shown(app)
        assert {len(row) for row in shown(app).splitlines()} == {app.size.width}

    async def scene(app, cluster, pilot):
        await pilot.press("4", "f")
        await wait_for_text(app, pilot, "GET / 200")
        cluster.print_lines(line, "⚠ bare")
        await wait_for_text(app, pilot, "bare")
        assert_straight(app)

        await pilot.press("ctrl+f")
        app.focused.value = WARNING
        await pilot.pause()
        assert_straight(app)
        await pilot.press("enter")
        await wait_for_text(app, pilot, "1 of 1")
        await pilot.press("c")
        assert app.clipboard == line

        app.main_screen.output_view.set_filter(WARNING)
        assert "bare" not in await wait_for_text(app, pilot, "deprecated")
        await app.push_screen(TextPage(f"Title {WARNING}", line, ascii_only=False))
        await wait_for_text(app, pilot, "Title")
        assert_straight(app)

    ui(scene)
