"""Saves the screen as SVG or plain text."""

import itertools
import os
import re
import time
from pathlib import Path
from typing import Any

from textual.app import App

from swarmtui.console.terminal.textual_internals import whole_screen

SUFFIXES = (".svg", ".txt")
FONT_SIZE = "20.264px"  # a typical monospace glyph is 0.602 em wide, so this fills the SVG's 12.2 px cell


def screen_svg(app: App[Any]) -> str:
    """Return the screen as SVG, without references to web fonts."""
    svg = re.sub(r"@font-face\s*{.*?}", "", app.export_screenshot(simplify=True), flags=re.DOTALL)
    # Some converters try only the first font, and fall back to a proportional one if it is missing.
    svg = svg.replace("font-family: Fira Code, monospace;", "font-family: monospace;", 1)
    return svg.replace("font-size: 20px;", f"font-size: {FONT_SIZE};", 1)


def screen_text(app: App[Any]) -> str:
    text = "".join(segment.text for segment in app.console.render(whole_screen(app)) if not segment.control)
    return "".join(f"{line.rstrip()}\n" for line in text.split("\n"))


def save_screen(app: App[Any], path: Path) -> None:
    """Write SVG if the suffix is `.svg`, otherwise text. Raises OSError, including when the file exists."""
    content = screen_svg(app) if path.suffix.lower() == ".svg" else screen_text(app)
    with path.open("x", encoding="utf-8") as file:
        file.write(content)


def unused_paths(cluster: str, moment: float, suffixes: tuple[str, ...] = SUFFIXES) -> list[Path]:
    """Return unused paths such as `demo-20261218-140211.svg`, one per suffix, adding a number if necessary."""
    stem = f"{cluster}-{time.strftime('%Y%m%d-%H%M%S', time.localtime(moment))}"
    stems = itertools.chain([stem], (f"{stem}-{number}" for number in itertools.count(2)))
    candidates = ([Path(f"{name}{suffix}") for suffix in suffixes] for name in stems)
    return next(paths for paths in candidates if not any(map(os.path.lexists, paths)))
