"""Loads each `themes/NAME.toml` as a Textual theme with the console's own variables.

The built-in files are beside this module in a wheel, and in the repository's `themes/` in a checkout. User themes go
into `$XDG_CONFIG_HOME/swarmtui/themes`. An invalid file is reported and skipped.
"""

import dataclasses
from collections.abc import Iterable, Iterator, Mapping
from importlib import resources
from pathlib import Path
from typing import Any

import attrs
import platformdirs
from textual.app import App
from textual.color import Color, ColorParseError
from textual.theme import Theme

from swarmtui.console.drawing.styles import nearest_of_256
from swarmtui.parsing.suggestions import did_you_mean
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.parsing.text_files import decode_text, invalid_utf8_message
from swarmtui.parsing.toml import key_lines, line_of, read_toml
from swarmtui.parsing.user_files import read_user_file

DEFAULT_THEME = "dark"
REQUIRED_COLOURS = ("primary", "foreground", "background", "surface", "panel", "warning", "error", "success", "accent")
VARIABLE_DEFAULTS: Mapping[str, str] = {
    "role-leader": "#7fd99a",
    "role-follower": "#aab3bd",
    "role-candidate": "#e6b455",
    "role-down": "#ec7a84",
    "role-paused": "#e6b455",
    "role-unsure": "#e6b455",
    "quiet": "#96a1ad",
    "faint": "#39424c",
    "chip": "#262e37",
    "chip-ink": "#c6ced8",
    "alert-ink": "#0d1014",
    "cursor": "#1c3050",
    "term-ink": "#0d1014",
    "term-0": "#fdc7ff",
    "term-1": "#2db2ff",
    "term-2": "#4cf6ff",
    "term-3": "#ed50ea",
    "term-4": "#7c86ff",
    "term-5": "#2aa79c",
    "value-red": "#e02d2d",
    "value-orange": "#ff8c1a",
    "value-yellow": "#f5dc1e",
    "value-green": "#22a844",
    "value-cyan": "#14b8b8",
    "value-blue": "#1f6bf0",
    "value-purple": "#9a3fe0",
    "value-pink": "#ff7ac0",
    "value-brown": "#96603a",
    "value-grey": "#8c9096",
    "value-white": "#f4f4f4",
    "value-black": "#3a3a3a",
    **{
        f"service-{number}": colour
        for number, colour in enumerate(
            ("#8aaeff", "#ff94d2", "#c6a2ff", "#45d8f5", "#d8dee6", "#f088f8", "#a6ece4", "#f3cdea")
        )
    },
}
"""The console's own variables with the dark theme's values. A theme can override any of them."""


class BrokenTheme(Exception):
    """A theme file is invalid. The message names the file and the reason."""


@attrs.frozen
class Themes:
    """The valid themes in display order, and an error message for each invalid one."""

    themes: tuple[Theme, ...]
    problems: tuple[str, ...]

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(theme.name for theme in self.themes)


def parse_theme(name: str, text: str) -> Theme:
    """Parse a theme file. Raises BrokenTheme, with the line number if it is known."""
    if encoding_problem := invalid_utf8_message(text):
        raise BrokenTheme(f"theme {name}: {encoding_problem}")
    try:
        data = read_toml(text)
    except InvalidClusterFile as error:
        raise BrokenTheme(f"theme {name}: {error}") from None

    def error_at(key: str, problem: str) -> BrokenTheme:
        line = line_of(key_lines(text), key)
        place = f"theme {name}, line {line}" if line else f"theme {name}"
        return BrokenTheme(f"{place}: {problem}")

    variables = data.pop("variables", {})
    dark = data.pop("dark", True)
    title = data.pop("name", name)
    if not isinstance(variables, dict):
        raise error_at("variables", "variables must be a table of colours: [variables]")
    if not isinstance(dark, bool):
        raise error_at("dark", "dark must be true or false")
    if not isinstance(title, str) or not title:
        raise error_at("name", "name must be a string")
    missing = [key for key in REQUIRED_COLOURS if key not in data]
    if missing:
        raise BrokenTheme(f"theme {name}: {', '.join(missing)} missing")
    colour_keys = {*REQUIRED_COLOURS, "secondary", "boost"}
    variable_keys = {*VARIABLE_DEFAULTS, *TEXTUAL_VARIABLES, *RETIRED_VARIABLES}
    for prefix, values, valid in (("", data, colour_keys), ("variables.", variables, variable_keys)):
        for key, value in values.items():
            if key not in valid:
                suggestion = did_you_mean(key, valid)
                raise error_at(prefix + key, f"unknown {key}; {suggestion}" if suggestion else f"unknown {key}")
            try:
                Color.parse(value if isinstance(value, str) else "")
            except ColorParseError:
                raise error_at(prefix + key, f"{key} = {value!r} is not a valid colour") from None
    return Theme(name=title, dark=dark, variables={**VARIABLE_DEFAULTS, **variables}, **data)


RETIRED_VARIABLES = ("service-ink",)  # ignored, but accepted so that older themes still load
TEXTUAL_VARIABLES = (
    "border",
    "scrollbar",
    "scrollbar-background",
    "input-cursor-background",
    "block-cursor-background",
)


def theme_files() -> Iterator[tuple[str, str | OSError]]:
    """Yield the name and text (or read error) of each built-in theme file, then of each user theme file."""
    packaged = resources.files("swarmtui.console").joinpath("themes")
    checkout = Path(__file__).resolve().parents[2] / "themes"  # in the repository's root
    built_in = packaged if packaged.is_dir() else checkout
    for folder in (built_in, platformdirs.user_config_path("swarmtui") / "themes"):
        if folder.is_dir():
            for file in sorted(folder.iterdir(), key=lambda file: file.name):
                if file.name.endswith(".toml"):
                    try:
                        data = read_user_file(file) if isinstance(file, Path) else file.read_bytes()
                        yield file.name.removesuffix(".toml"), decode_text(data)
                    except OSError as error:
                        yield file.name.removesuffix(".toml"), error


def load_themes(files: Iterable[tuple[str, str | OSError]] | None = None) -> Themes:
    """Load all themes, sorted by name with the default first. A user theme replaces a built-in one of the same name."""
    themes: dict[str, Theme] = {}
    problems = []
    if files is None:
        files = theme_files()
    for name, text in files:
        if isinstance(text, OSError):
            problems.append(f"cannot read theme {name}: {text.strerror or text}")
            continue
        try:
            theme = parse_theme(name, text)
        except BrokenTheme as problem:
            problems.append(str(problem))
        else:
            themes[theme.name] = theme
    order = sorted(themes, key=lambda name: (name != DEFAULT_THEME, name))
    return Themes(tuple(themes[name] for name in order), tuple(problems))


def has_256_colours(app: App[Any]) -> bool:
    return app.console.color_system == "256"


def in_256_colours(theme: Theme) -> Theme:
    """Return the theme with its background colours mapped to the 256-colour palette."""
    backgrounds: dict[str, Any] = {
        name: nearest_of_256(Color.parse(getattr(theme, name))).hex for name in ("background", "surface", "panel")
    }
    return dataclasses.replace(theme, **backgrounds)
