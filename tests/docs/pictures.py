"""Regenerate the manual's pictures from the real demo cluster: `python -m tests.docs.pictures`.

It takes about a minute, and needs port 8080, cairosvg and the font DejaVu Sans Mono.
"""

from __future__ import annotations

import asyncio
import os
import re
import tempfile
from collections.abc import Awaitable, Callable
from pathlib import Path

import cairosvg

from swarmtui.client.discovery import read_manifest
from swarmtui.console.app import ConsoleApp
from swarmtui.console.live.cluster_link import ClusterLink
from tests.cluster.conftest import ROOT, RealCluster, ended
from tests.console.test_live import Console

HISTORY_S = 45  # so that the lanes of the last minute have something to show
CELL_PIXELS = 10
FONT, ADVANCE = "DejaVu Sans Mono", 0.60205  # of its size is what a letter takes
CELL = 12.2  # a cell's width in the SVG, for a font that is a little wider


def as_png(svg: str, cell: int) -> bytes:
    """The SVG of a screen as Textual exports it, with cells so many pixels wide: letters stand on whole pixels."""
    svg = re.sub(r"@font-face\s*{.*?}", "", svg, flags=re.DOTALL)
    svg = svg.replace("Fira Code", FONT).replace("font-size: 20px", f"font-size: {CELL / ADVANCE:.3f}px")
    png = cairosvg.svg2png(bytestring=svg.encode(), scale=cell / CELL)
    assert png is not None
    return png


async def partition(console: Console, real: RealCluster) -> None:
    """The leader and one follower are cut off, and the majority has elected another leader."""
    await asyncio.sleep(HISTORY_S)
    leader = console.picture.leadership.name
    follower = next(name for name in console.picture.voters if name != leader)
    await asyncio.to_thread(real.run, "partition", leader, follower)
    await console.until("the recovery", lambda picture: picture.banner and picture.banner.settled)


async def services(console: Console, real: RealCluster) -> None:
    """The layout for services, with one that fits on no node."""
    create = "service create -d --name render --constraint node.labels.gpu==yes -- python render.py"
    await asyncio.to_thread(real.run, *create.split())
    await console.pilot.press("v")
    await asyncio.sleep(5)  # two samples of processor time, and some output


async def draw(
    real: RealCluster, scene: Callable[[Console, RealCluster], Awaitable[None]], size: tuple[int, int]
) -> bytes:
    app = ConsoleApp(read_manifest(real.data), ClusterLink(real.data, role="admin"))
    async with app.run_test(size=size) as pilot:
        console = Console(app, pilot)
        await console.whole()
        await scene(console, real)
        await pilot.pause(0.3)  # the next frame
        return as_png(app.export_screenshot(title="swarmtui"), CELL_PIXELS)


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        os.environ.update(XDG_CONFIG_HOME=directory, XDG_STATE_HOME=directory, TEXTUAL_ANIMATIONS="none")
        real = RealCluster(Path(directory))
        try:
            real.up((ROOT / "cluster.toml").read_text())
            for name, scene, size in (("console", partition, (160, 48)), ("console-services", services, (120, 35))):
                (ROOT / "docs/images" / f"{name}.png").write_bytes(asyncio.run(draw(real, scene, size)))
                real.run("heal")
        finally:
            ended(real)


if __name__ == "__main__":
    main()
