"""Records each frame that an application sends to its terminal."""

import itertools
import time

from textual._compositor import ChopsUpdate, LayoutUpdate
from textual.strip import Strip

from tests.bench.frames.frame import Frame, Row


class Camera:
    """Applies the updates to a screen of its own. A widget that is not redrawn stays outdated, as on a terminal."""

    def __init__(self, app) -> None:
        self.frames: list[Frame] = []
        self.inputs: list[str] = []  # since the last frame
        self._began = time.monotonic()
        self._strips: dict[int, Strip] = {}
        self._rows: dict[int, Row] = {}
        app.filter_update = self._take

    def _take(self, update: LayoutUpdate | ChopsUpdate) -> LayoutUpdate | ChopsUpdate:
        if isinstance(update, LayoutUpdate):
            changed = {y: Strip.join(line) for y, line in enumerate(update.strips)}
            self._strips.clear()
            self._rows.clear()
        else:
            changed = {y: self._overwritten(y, chops) for y, chops in enumerate(update.chops) if any(chops.values())}
        self._strips |= changed
        self._rows |= {y: _as_row(strip) for y, strip in changed.items()}
        rows = tuple(self._rows[y] for y in sorted(self._rows))
        if not self.frames or rows != self.frames[-1].rows:
            self.frames.append(Frame(round(time.monotonic() - self._began, 3), tuple(self.inputs), rows))
            self.inputs.clear()
        return update

    def _overwritten(self, y: int, chops: dict[int, Strip | None]) -> Strip:
        line = self._strips.get(y, Strip([]))
        for x, chop in chops.items():
            if chop is not None:
                line = Strip.join([line.crop(0, x), chop, line.crop(x + chop.cell_length)])
        return line


def _as_row(strip: Strip) -> Row:
    runs = itertools.groupby((segment for segment in strip if segment.text), key=lambda segment: str(segment.style))
    return tuple(("".join(segment.text for segment in segments), style) for style, segments in runs)
