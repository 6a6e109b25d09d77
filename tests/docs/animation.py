"""Record the README's animation from the tour of `swarmtui demo`: `python -m tests.docs.animation`.

It takes about three minutes, and needs cairosvg, Pillow and the font DejaVu Sans Mono.
"""

from __future__ import annotations

import asyncio
import io
import os
import tempfile
import time
from itertools import pairwise
from pathlib import Path

from PIL import Image

from swarmtui.cli.lesson import check_command, run_command
from swarmtui.commands.framework.command import Context, Place
from swarmtui.commands.framework.output import Recorder
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.teaching.catalogue import load_tour
from swarmtui.commands.teaching.own_cluster import own_cluster
from swarmtui.commands.teaching.player import Player
from swarmtui.console.tour_app import TourApp
from tests.cluster.conftest import ROOT
from tests.docs.pictures import as_png

FILE = ROOT / "docs/images/demo.gif"
BYTES_MAX = 1_500_000
SIZE = (100, 30)
CELL_PIXELS = 8
FRAME_S = 0.6
COLOURS = 127  # one more is needed for the pixels that a frame leaves unchanged
PALETTE_SAMPLES = 12


async def record(app: TourApp) -> list[tuple[float, str]]:
    """Return each frame's time and SVG. Rendering comes later, so that it does not slow the cluster."""
    frames = []
    async with app.run_test(size=SIZE):
        while not app.course.page.is_last:
            await asyncio.sleep(FRAME_S)
            if app.live_picture().has_records:
                frames.append((time.monotonic(), app.export_screenshot(title="swarmtui demo", simplify=True)))
    if app.course.page.is_off_course:
        raise SystemExit(app.course.page.text)
    return frames


def as_gif(frames: list[tuple[float, str]]) -> bytes:
    """All frames share one palette, so that each stores only the pixels that changed."""
    images = [Image.open(io.BytesIO(as_png(svg, CELL_PIXELS))).convert("RGB") for _, svg in frames[:-1]]
    width, height = images[0].size
    samples = Image.new("RGB", (width, height * PALETTE_SAMPLES))
    for at in range(PALETTE_SAMPLES):
        samples.paste(images[at * len(images) // PALETTE_SAMPLES], (0, at * height))
    palette = samples.quantize(COLOURS, Image.Quantize.FASTOCTREE)
    first, *rest = (image.quantize(palette=palette, dither=Image.Dither.NONE) for image in images)
    durations_ms = [round(1000 * (end - start)) for (start, _), (end, _) in pairwise(frames)]
    gif = io.BytesIO()
    first.save(gif, "GIF", save_all=True, append_images=rest, duration=durations_ms, loop=0, optimize=True)
    return gif.getvalue()


def main() -> None:
    with tempfile.TemporaryDirectory() as home:
        os.environ.update(XDG_CONFIG_HOME=home, XDG_STATE_HOME=home)
        os.environ.pop("NO_COLOR", None)
        context = Context(
            out=Recorder(), place=Place(selector=None, start=Path(home), environment=os.environ), machine=ThisMachine()
        )
        tour, player = load_tour(check_command), Player(run_command)
        with own_cluster(context, tour, player) as directory:
            frames = asyncio.run(record(TourApp.for_cluster(directory, tour, player, ascii_only=False)))
    size = FILE.write_bytes(as_gif(frames))
    print(f"{FILE.name}: {frames[-1][0] - frames[0][0]:.0f} s, {size:,} bytes")
    if size > BYTES_MAX:
        raise SystemExit(f"larger than {BYTES_MAX:,} bytes: raise FRAME_S or lower COLOURS")


if __name__ == "__main__":
    main()
