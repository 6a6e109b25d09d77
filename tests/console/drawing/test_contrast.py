"""All text has a contrast of 4.5:1 in the bundled themes, in the console and in the lab."""

import asyncio
import re
from pathlib import Path

import attrs
import pytest
from rich.style import Style
from textual.color import Color

from swarmtui.console.drawing.contrast import contrast_ratio, readable
from swarmtui.console.drawing.styles import INKS, is_themed_text, nearest_of_256, resolve_style
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.terminal.textual_internals import render_screen_strips
from swarmtui.console.theming import load_themes
from swarmtui.lab.run import LabRun
from swarmtui.lab.screen.app import LabApp
from swarmtui.lab.script import find_script
from tests.console.support.driver import press

THEMES = load_themes().themes


def contrast_of(style: Style) -> float:
    return contrast_ratio(Color.from_rich_color(style.color), Color.from_rich_color(style.bgcolor))


def faint_texts(app) -> list[str]:
    segments = (segment for strip in render_screen_strips(app.screen) for segment in strip)
    return [text for text, style, _ in segments if re.search("[A-Za-z0-9]", text) and contrast_of(style) < 4.5]


def test_only_text_below_the_limit_is_changed():
    palest_allowed = Style.parse("#767676 on #ffffff")
    assert contrast_of(palest_allowed) == pytest.approx(4.54, abs=0.01)
    assert readable(palest_allowed) == palest_allowed
    assert 4.5 <= contrast_of(readable(Style.parse("#777777 on #ffffff"))) < 4.8


@pytest.mark.parametrize("theme", THEMES, ids=lambda theme: theme.name)
def test_every_ink_is_readable_on_the_cursors_row_in_256_colours(theme):
    variables = {**theme.to_color_system().generate(), **theme.variables}
    row = resolve_style("title", variables, has_256_colours=True)
    row += resolve_style("cursor", variables, has_256_colours=True)
    for ink in filter(is_themed_text, INKS):
        style = readable(row + resolve_style(ink, variables, has_256_colours=True), has_256_colours=True)
        assert contrast_of(style) >= 4.5, ink
        colour = Color.from_rich_color(style.color)
        assert nearest_of_256(colour) == colour, ink


@pytest.mark.slow
def test_the_console_is_readable_also_while_it_is_disconnected(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1")
        await press(app, pilot, "2")
        view = app.view()
        stale = attrs.evolve(view, snapshot=attrs.evolve(view.snapshot, connection=ConnectionState.STALE))
        for theme in THEMES:
            app.theme = theme.name
            await pilot.pause()
            cards = []
            for shown_view in (view, stale):
                app.main_screen.show(shown_view)
                await pilot.pause()
                assert not faint_texts(app), theme.name
                cards.append(app.main_screen.nodes.render_line(3))
            assert cards[0] != cards[1]

    ui(scene, size=(120, 36))


@pytest.mark.slow
def test_the_lab_is_readable():
    run = LabRun(find_script("figure-8", Path()).with_setting("without", "commit-own-term"))
    while not run.violations:
        run.next_page()
    app = LabApp(run)

    async def look():
        async with app.run_test(size=(120, 36)) as pilot:
            for theme in THEMES:
                app.theme = theme.name
                await pilot.pause()
                assert not faint_texts(app), theme.name

    asyncio.run(look())
