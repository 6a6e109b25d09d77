"""Loads a scene, and draws a run."""

from pathlib import Path

import attrs

from swarmtui.lab.run import LabRun
from swarmtui.lab.screen.keys import draw_keys
from swarmtui.lab.screen.layout import draw_body, draw_header
from swarmtui.lab.screen.view import LabView
from swarmtui.lab.script import find_script


def scene(name: str, without: str = "") -> LabRun:
    return LabRun(attrs.evolve(find_script(name, Path()), without=without))


def screen_lines(run: LabRun, width: int = 160, height: int = 48, **selections) -> list[str]:
    view = LabView(run, **{"is_stepping": True, **selections})
    keys = draw_keys(view, width)
    assert sum(ink == "key" for _, ink in keys) <= 8
    spans = [draw_header(run, width), *draw_body(view, width, height - 2).lines, keys]
    lines = ["".join(text for text, _ in line) for line in spans]
    assert len(lines) == height
    assert max(map(len, lines)) <= width
    return lines
