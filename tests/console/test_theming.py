"""All built-in themes are valid and legible, and an invalid theme is reported and skipped."""

import itertools
import math
import os
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest
from textual.color import Color, Lab, rgb_to_lab

from swarmtui.console.drawing.contrast import contrast_ratio
from swarmtui.console.drawing.ink import TERM_INKS, term_ink
from swarmtui.console.drawing.styles import CELL_STRENGTH, INKS, nearest_of_256, resolve_style
from swarmtui.console.terminal.sixteen_colours import in_16_colours
from swarmtui.console.theming import (
    DEFAULT_THEME,
    REQUIRED_COLOURS,
    VARIABLE_DEFAULTS,
    BrokenTheme,
    in_256_colours,
    load_themes,
    parse_theme,
    theme_files,
)
from tests.console.support.colour_distance import DEUTERANOPIA, PROTANOPIA, as_seen_with, ciede2000, colour_distance

SHIPPED = {"dark", "light", "paper", "high-contrast", "colour-blind", "mono"}
READ_AT_ONCE = ("role-leader", "role-follower", "role-candidate", "role-down", "role-paused", "role-unsure")


def contrast(one: str, other: str) -> float:
    return contrast_ratio(Color.parse(one), Color.parse(other))


def test_all_shipped_themes_load_and_the_default_comes_first() -> None:
    themes = load_themes()
    assert not themes.problems
    assert themes.names[0] == DEFAULT_THEME
    assert set(themes.names) == SHIPPED


@pytest.mark.parametrize("name", sorted(SHIPPED))
def test_text_has_enough_contrast(name: str) -> None:
    theme = next(theme for theme in load_themes().themes if theme.name == name)
    values = theme.variables
    assert theme.background is not None
    wanted = 7.0 if name in ("paper", "high-contrast") else 4.5
    texts = [theme.foreground, theme.success, theme.warning, theme.error, *(values[key] for key in READ_AT_ONCE)]
    for text in texts:
        assert text is not None
        assert contrast(text, theme.background) >= wanted, (name, text)
    for number in range(6):
        term = values[f"term-{number}"]
        assert contrast(values["term-ink"], term) >= 4.5, (name, number)
        assert contrast(term, theme.background) >= 4.5, (name, number)
    for number in range(8):
        assert contrast(values["chip"], values[f"service-{number}"]) >= 4.5, (name, number)
    for fill in (theme.success, theme.warning, theme.error, theme.accent):
        assert fill is not None
        assert contrast(values["alert-ink"], fill) >= 4.5, (name, fill)
    assert contrast(values["quiet"], theme.background) >= (7.0 if name == "paper" else 4.5), name


@pytest.mark.parametrize("name", sorted(SHIPPED))
def test_text_has_enough_contrast_on_every_background(name: str) -> None:
    """Covers the cursor row, the header, the key bar, dialogs and the log's filled cells."""
    theme = next(theme for theme in load_themes().themes if theme.name == name)
    values = theme.variables
    wanted = 7.0 if name in ("paper", "high-contrast") else 4.5
    assert theme.background
    assert theme.foreground
    assert theme.surface
    assert theme.panel
    texts = {"primary": theme.primary, "success": theme.success, "warning": theme.warning, "error": theme.error}
    texts |= {"foreground": theme.foreground, "quiet": values["quiet"], **{key: values[key] for key in READ_AT_ONCE}}
    for ground in (theme.background, theme.surface, theme.panel, values["cursor"]):
        for what, text in texts.items():
            assert text is not None
            assert contrast(text, ground) >= wanted, (what, ground)
        for number in range(8):
            assert contrast(values[f"service-{number}"], ground) >= 4.5, (number, ground)
    for number in range(6):
        cell = Color.parse(theme.background).blend(Color.parse(values[f"term-{number}"]), CELL_STRENGTH).hex
        assert contrast(theme.foreground, cell) >= wanted, number
        assert contrast(cell, theme.background) >= 1.4, number  # a filled cell must differ from an empty one


@pytest.mark.parametrize("name", sorted(SHIPPED))
def test_red_yellow_and_green_mean_states_and_nothing_else(name: str) -> None:
    """A term or service drawn in red would be mistaken for a failure."""
    theme = next(theme for theme in load_themes().themes if theme.name == name)
    kept = {key: value for key, value in theme.variables.items() if key.startswith(("term-", "service-"))}
    for key, value in {**kept, "primary": str(theme.primary), "accent": str(theme.accent)}.items():
        colour = Color.parse(value)
        hue, saturation = colour.hsl.h * 360, colour.hsv.s
        assert saturation < 0.2 or 170 <= hue <= 330, (name, key, value)


@pytest.mark.parametrize("name", sorted(set(SHIPPED) - {"mono"}))
def test_the_first_services_have_clearly_different_colours(name: str) -> None:
    theme = next(theme for theme in load_themes().themes if theme.name == name)
    colours = [rgb_to_lab(Color.parse(theme.variables[f"service-{number}"])) for number in range(5)]
    assert min(math.dist(*pair) for pair in itertools.combinations(colours, 2)) >= 15


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("primary = [", "theme x:"),
        ('primary = "#123456"', "foreground, background"),
        ("", "primary"),
    ],
)
def test_an_incomplete_or_malformed_theme_is_rejected_with_a_reason(text: str, reason: str) -> None:
    with pytest.raises(BrokenTheme, match=reason):
        parse_theme("x", text)


def dark() -> str:
    return next(text for name, text in theme_files() if name == "dark")


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ('primary = "#82aaff"', 'primary = "blurple"', "primary = 'blurple' is not a valid colour"),
        ('quiet = "', 'quieter = "', "unknown quieter"),
        ("dark = true", 'dark = "yes"', "dark must be true or false"),
    ],
)
def test_a_bad_value_is_named(old: str, new: str, reason: str) -> None:
    with pytest.raises(BrokenTheme, match=reason):
        parse_theme("dark", dark().replace(old, new))


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (b"\xef\xbb\xbf%s", ""),  # as an editor on Windows saves it
        (b"%s# caf\xe9\n", "theme mine: line 54 contains invalid UTF-8 (0xe9); save the file as UTF-8"),
        (b"%sprimary\n", "theme mine: line 54: invalid TOML: Expected '=' after a key in a key/value pair"),
        (b"%squieter = '#fff'\n", "theme mine, line 54: unknown quieter; did you mean quiet?"),
        (b"%schip = 3\n", "theme mine: line 54: invalid TOML: 'chip' is defined twice; keep one"),
        (b"variables = 3\n", "theme mine, line 1: variables must be a table of colours: [variables]"),
    ],
)
def test_a_file_that_cannot_be_used_says_why_and_where(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, data: bytes, problem: str
) -> None:
    text = dark().encode()
    assert text.count(b"\n") == 53
    (tmp_path / "swarmtui" / "themes").mkdir(parents=True)
    (tmp_path / "swarmtui" / "themes" / "mine.toml").write_bytes(data.replace(b"%s", text))
    monkeypatch.setattr("swarmtui.console.theming.platformdirs.user_config_path", lambda name: tmp_path / name)
    themes = load_themes()
    assert themes.problems == ((problem,) if problem else ())
    assert ("mine" in themes.names) == (not problem)


def test_a_pipe_among_the_user_themes_is_reported_and_skipped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Opening a pipe that has no writer would block the console forever."""
    (tmp_path / "swarmtui" / "themes").mkdir(parents=True)
    os.mkfifo(tmp_path / "swarmtui" / "themes" / "mine.toml")
    monkeypatch.setattr("swarmtui.console.theming.platformdirs.user_config_path", lambda name: tmp_path / name)
    monkeypatch.setattr("swarmtui.parsing.user_files.WRITER_TIMEOUT_S", 0.0)
    assert load_themes().problems == ("cannot read theme mine: it is a pipe with no writer",)


def test_a_users_theme_is_found_and_replaces_one_of_the_same_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = tmp_path / "config" / "swarmtui" / "themes"
    folder.mkdir(parents=True)
    monkeypatch.setattr(
        "swarmtui.console.theming.platformdirs.user_config_path", lambda name: tmp_path / "config" / name
    )
    (folder / "mine.toml").write_text(dark())
    (folder / "light.toml").write_text(dark())
    (folder / "broken.toml").write_text("primary = ")
    themes = load_themes()
    assert "mine" in themes.names
    assert next(theme for theme in themes.themes if theme.name == "light").background == "#11151a"
    assert len(themes.problems) == 1
    assert "broken" in themes.problems[0]


def test_every_ink_is_derived_from_the_colours_that_a_theme_must_have() -> None:
    variables = {**VARIABLE_DEFAULTS, **dict.fromkeys(REQUIRED_COLOURS, "#123456")}
    assert all(resolve_style(ink, variables) for ink in INKS)


@pytest.mark.parametrize(
    ("one", "other", "distance"),
    [
        (Lab(50, 2.6772, -79.7751), Lab(50, 0, -82.7485), 2.0425),
        (Lab(50, 2.5, 0), Lab(73, 25, -18), 27.1492),
        (Lab(22.7233, 20.0904, -46.694), Lab(23.0331, 14.973, -42.5619), 2.0373),
    ],
)
def test_the_distance_of_two_colours_is_the_published_one(one: Lab, other: Lab, distance: float) -> None:
    assert ciede2000(one, other) == pytest.approx(distance, abs=1e-4)


def closest_terms(name: str, shown: Callable[[Color], Color]) -> tuple[float, int, int]:
    """Return the smallest distance between two of five terms in a row, and those terms."""
    values = next(theme for theme in load_themes().themes if theme.name == name).variables
    colours = {term: shown(Color.parse(values[term_ink(term)])) for term in range(1, TERM_INKS + 5)}
    pairs = [(one, other) for one, other in itertools.combinations(colours, 2) if other - one < 5]
    return min((colour_distance(colours[one], colours[other]), one, other) for one, other in pairs)


@pytest.mark.parametrize("name", sorted(SHIPPED))
@pytest.mark.parametrize("shown", [lambda colour: colour, nearest_of_256], ids=["true colour", "256 colours"])
def test_any_five_terms_in_a_row_have_clearly_different_colours(name: str, shown) -> None:
    distance, *terms = closest_terms(name, shown)
    assert distance >= (6 if name == "mono" else 18), terms  # six legible greys can be little further apart


@pytest.mark.parametrize("deficiency", [PROTANOPIA, DEUTERANOPIA], ids=["protanopia", "deuteranopia"])
def test_the_colour_blind_theme_keeps_terms_apart_for_its_users(deficiency) -> None:
    distance, *terms = closest_terms("colour-blind", partial(as_seen_with, deficiency))
    assert distance >= 11, terms


@pytest.mark.parametrize("name", sorted(SHIPPED - {"mono"}))
def test_no_term_looks_like_plain_text(name: str) -> None:
    theme = next(theme for theme in load_themes().themes if theme.name == name)
    text = rgb_to_lab(Color.parse(theme.foreground))
    for number in range(6):
        assert math.dist(rgb_to_lab(Color.parse(theme.variables[f"term-{number}"])), text) >= 25, number


@pytest.mark.parametrize("name", sorted(SHIPPED - {"mono"}))
def test_no_term_has_the_hue_of_a_failure(name: str) -> None:
    theme = next(theme for theme in load_themes().themes if theme.name == name)
    failure = rgb_to_lab(Color.parse(theme.error))
    for number in range(6):
        term = rgb_to_lab(Color.parse(theme.variables[f"term-{number}"]))
        angle = math.degrees(math.atan2(term.b, term.a) - math.atan2(failure.b, failure.a)) % 360
        assert math.hypot(term.a, term.b) < 15 or 50 <= angle <= 310, number


@pytest.mark.parametrize("shown", [lambda colour: colour, nearest_of_256], ids=["true colour", "256 colours"])
def test_the_pale_boxes_of_consecutive_terms_differ_on_a_projector(shown) -> None:
    theme = next(theme for theme in load_themes().themes if theme.name == "paper")
    terms = [Color.parse(theme.variables[f"term-{number % 6}"]) for number in range(7)]
    boxes = [rgb_to_lab(shown(Color.parse(theme.background).blend(term, CELL_STRENGTH))) for term in terms]
    assert min(math.dist(*pair) for pair in itertools.pairwise(boxes)) >= 24


def test_a_dark_grey_background_stays_grey_in_256_colours() -> None:
    assert in_256_colours(load_themes().themes[0]).panel == "#1C1C1C"


@pytest.mark.parametrize("name", sorted(SHIPPED - {"mono"}))
def test_in_16_colours_the_roles_differ_and_no_task_is_grey_on_grey(name: str) -> None:
    theme = next(theme for theme in load_themes().themes if theme.name == name)
    variables = {**theme.to_color_system().generate(), **theme.variables}
    background, cursor = Color.parse(theme.background), Color.parse(variables["cursor"])
    shown = {ink: in_16_colours(resolve_style(ink, variables), background, cursor) for ink in INKS}
    greys = {0, 7, 8, 15}
    roles = {shown[ink].bgcolor.number for ink in ("leader-fill", "warn-fill", "bad-fill")}
    assert len(roles - greys) == 3
    assert shown["cursor"].bgcolor != shown["strong"].bgcolor
    for ink, style in shown.items():
        assert style.color != style.bgcolor, ink
        if ink.endswith("-tint"):
            assert style.bgcolor == shown["strong"].bgcolor, ink


def test_the_style_sheet_has_no_colour_of_its_own() -> None:
    sheet = (Path(__file__).parents[2] / "swarmtui/console/console.tcss").read_text()
    assert "#" not in "".join(line.split("color:")[1] for line in sheet.splitlines() if "color:" in line)


@pytest.mark.slow
def test_the_last_choice_is_remembered(ui) -> None:
    async def choose(app, cluster, pilot):
        assert app.theme == "dark"
        await pilot.press("colon", *"theme paper", "enter")
        await pilot.pause()

    async def find(app, cluster, pilot):
        assert app.theme == "paper"

    ui(choose)
    ui(find)


@pytest.mark.slow
def test_a_broken_theme_keeps_the_old_one_and_says_so(ui, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder = tmp_path / "swarmtui" / "themes"
    folder.mkdir(parents=True)
    monkeypatch.setattr("swarmtui.console.theming.platformdirs.user_config_path", lambda name: tmp_path / name)

    async def scene(app, cluster, pilot):
        await pilot.press("t")
        assert app.theme == "colour-blind"
        (folder / "broken.toml").write_text('primary = "#12"')
        await pilot.press("colon", *"theme broken", "enter")
        await pilot.pause()
        assert app.theme == "colour-blind"
        assert any("unknown theme 'broken'" in str(note.message) for note in app._notifications)
        await pilot.press("t")
        assert app.theme == "high-contrast"
        assert any("theme broken:" in str(note.message) for note in app._notifications)
        await pilot.press("colon", *"theme paper", "enter")
        await pilot.pause()
        assert app.theme == "paper"

    ui(scene)
