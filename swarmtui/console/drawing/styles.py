"""Turns each ink (a style name) into a Rich style, using the theme's variables.

Every ink is derived from variables that all themes have, so a theme needs no change when an ink is added.
"""

from collections.abc import Mapping

import attrs
from rich.style import Style
from textual.color import BLACK, WHITE, Color

from swarmtui.console.drawing.ink import CHANGED, DIMMED_INK, LITERAL_INK, TERM_INKS
from swarmtui.console.model.service_colours import SERVICE_INKS
from swarmtui.console.model.value_colours import VALUE_COLOURS

# The opacities of a Raft term's or a service's colour.
CELL_STRENGTH = 0.34
TINT_STRENGTH = 0.16
DIM_STRENGTH = 0.5
FADED_STRENGTH = 0.8
GLOBAL_TASK_STRENGTH = 0.7
DIMMED_STRENGTH = 0.62
DIM_CHIP_STRENGTH = 0.22

LIGHT_FILL_BRIGHTNESS = 0.45  # from here on, black text is easier to read than white

# xterm's 256 colours include a cube with six levels each of red, green and blue, and a ramp of greys.
CUBE_LEVELS = (0, 95, 135, 175, 215, 255)
GREY_LEVELS = range(8, 239, 10)


@attrs.frozen
class Ink:
    """A style whose `text` and `background` colours are names of theme variables.

    `strength` is the opacity of the background colour. If there is none, it is the opacity of the text.
    """

    text: str = ""
    background: str = ""
    bold: bool = False
    strike: bool = False
    strength: float = 1.0
    is_text: bool = True  # false for lines and bars, which need less contrast
    has_plain_text: bool = False  # whether the text is black or white, whichever suits the background


def _styles_for_service(service: str) -> dict[str, Ink]:
    return {
        service: Ink(service),
        f"{service}-fill": Ink("background", service, bold=True),
        f"{service}-tint": Ink(service, service, bold=True, strength=TINT_STRENGTH),
        f"{service}-faded": Ink(service, strength=GLOBAL_TASK_STRENGTH),
    }


def _styles_for_term(term: str) -> dict[str, Ink]:
    return {
        term: Ink(term),
        f"{term}-fill": Ink("term-ink", term, bold=True),
        f"{term}-cell": Ink("foreground", term, strength=CELL_STRENGTH),
        f"{term}-tint": Ink(term, term, bold=True, strength=TINT_STRENGTH),
        f"{term}-dim": Ink(term, strength=DIM_STRENGTH, is_text=False),
        f"{term}-faded": Ink(term, strength=FADED_STRENGTH),
    }


def _styles_for_value(value: str) -> dict[str, Ink]:
    return {
        value: Ink(value, is_text=False),
        f"{value}-fill": Ink(background=value, bold=True, has_plain_text=True),
        f"{value}-dim": Ink(value, strength=DIM_CHIP_STRENGTH, is_text=False),
        f"{value}-dim-fill": Ink("foreground", value, strength=DIM_CHIP_STRENGTH),
    }


INKS: Mapping[str, Ink] = {
    "quiet": Ink("quiet"),
    "faint": Ink("faint", is_text=False),
    "frame": Ink("quiet", strength=0.6, is_text=False),
    "frame-focus": Ink("primary"),
    "strong": Ink(bold=True),
    "struck": Ink("quiet", strike=True),
    "title": Ink("foreground", bold=True),
    "title-focus": Ink("background", "primary", bold=True),
    "task-focus": Ink("background", "foreground", bold=True),  # the primary colour could be taken for a service's
    "key": Ink("primary", bold=True),
    CHANGED: Ink("warning", bold=True),
    "key-fill": Ink("alert-ink", "success", bold=True),
    "leader": Ink("role-leader", bold=True),
    "leader-fill": Ink("alert-ink", "role-leader", bold=True),
    "link": Ink("role-leader"),
    "follower": Ink("role-follower"),
    **{role: Ink(f"role-{role}", bold=True) for role in ("candidate", "unsure", "paused", "down")},
    "good": Ink("success"),
    "warn": Ink("warning"),
    "bad": Ink("error", bold=True),
    "error": Ink("error"),
    "echo": Ink("quiet"),
    "good-fill": Ink("alert-ink", "success", bold=True),
    "warn-fill": Ink("alert-ink", "warning", bold=True),
    "bad-fill": Ink("alert-ink", "error", bold=True),
    "held-fill": Ink("alert-ink", "accent", bold=True),
    "quiet-fill": Ink("chip-ink", "chip"),
    "cursor": Ink(background="cursor", bold=True),
    **{name: ink for number in range(TERM_INKS) for name, ink in _styles_for_term(f"term-{number}").items()},
    **{name: ink for number in range(SERVICE_INKS) for name, ink in _styles_for_service(f"service-{number}").items()},
    **{name: ink for colour in VALUE_COLOURS for name, ink in _styles_for_value(f"value-{colour}").items()},
    "value-unset": Ink("chip", is_text=False),
    "value-unset-fill": Ink("chip-ink", "chip"),
}


def is_themed_text(name: str) -> bool:
    """Whether the ink is for text in the theme's colours. A program's own colours are shown as it chose them."""
    if name in INKS:
        return INKS[name].is_text
    return not name.startswith(LITERAL_INK)


def resolve_style(name: str, variables: Mapping[str, str], *, has_256_colours: bool = False) -> Style:
    if name.startswith(LITERAL_INK):
        return Style.parse(name.removeprefix(LITERAL_INK))
    if name.startswith(DIMMED_INK):
        full = INKS[name.removeprefix(DIMMED_INK) or "title"]
        ink = Ink(full.text or "foreground", strength=DIMMED_STRENGTH)
    else:
        ink = INKS[name]

    def colour(variable: str, strength: float) -> Color:
        mixed = Color.parse(variables["background"]).blend(Color.parse(variables[variable]), strength)
        return nearest_of_256(mixed) if has_256_colours else mixed

    text_strength = 1.0 if ink.background else ink.strength
    text = colour(ink.text, text_strength) if ink.text else None
    fill = colour(ink.background, ink.strength) if ink.background else None
    if fill is not None and ink.has_plain_text:
        text = BLACK if fill.brightness >= LIGHT_FILL_BRIGHTNESS else WHITE
    return Style(
        color=None if text is None else text.rich_color,
        bgcolor=None if fill is None else fill.rich_color,
        bold=ink.bold or None,
        strike=ink.strike or None,
    )


def nearest_of_256(colour: Color) -> Color:
    """Return the closest colour in xterm's palette. Rich's own mapping turns a bluish dark grey into navy."""
    cube = [min(CUBE_LEVELS, key=lambda level: abs(level - part)) for part in colour.rgb]
    brightness = sum(colour.rgb) / len(colour.rgb)
    grey = min(GREY_LEVELS, key=lambda level: abs(level - brightness))

    def distance(rgb: list[int]) -> int:
        return sum((level - wanted) ** 2 for level, wanted in zip(rgb, colour.rgb, strict=True))

    red, green, blue = min(cube, [grey] * 3, key=distance)
    return Color(red, green, blue)
