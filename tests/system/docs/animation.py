"""Record the README's animation on the real demo cluster, in real time: `python -m tests.system.docs.animation`.

It takes about two minutes, and needs port 8080.
"""

from __future__ import annotations

import asyncio
import io
import time
from itertools import pairwise

from PIL import Image
from textual.strip import Strip

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.terminal.textual_internals import render_screen_strips
from tests.console.support.live_console import Console
from tests.system.cluster.real_cluster import RealCluster
from tests.system.docs.pictures import IMAGES, console_of, demo_files, running
from tests.system.docs.screen_image import image_of

FILE = IMAGES / "demo.gif"
BYTES_MAX = 1_500_000
SECONDS_MAX = 40
SIZE = (100, 30)
FRAME_S = 0.06
STEP_S = 1.9  # a little faster than the replay plays by itself
CALM_S = 62  # until the chart is full, and no longer shows the start-up
COLOURS = 255  # one more is needed for the pixels that a frame leaves unchanged
PALETTE_SAMPLES = 12

Frame = tuple[float, list[Strip]]


async def play(console: Console) -> None:
    """Kill the leader, wait for the election and for its task to move, and replay that takeover."""
    await asyncio.sleep(1)
    leader = console.snapshot.leadership.name
    await console.pilot.press("K")
    await until_moved(console, leader)
    await asyncio.sleep(1.5)
    await console.pilot.press("i")
    assert console.app.view().story is not None, "the takeover has no replay"
    await asyncio.sleep(1)
    while console.app.view().story is not None:
        console.app.simulate_key("pagedown")  # the pilot would also wait until the process is idle
        await asyncio.sleep(STEP_S)


async def until_moved(console: Console, node: str) -> None:
    def has_moved(picture: ClusterSnapshot) -> bool:
        return any(move.source == node and move.settled_at for move in picture.moves)

    await console.until(f"a task to leave {node}", has_moved)


async def record(real: RealCluster) -> list[Frame]:
    """Return each frame with its time. Frames are rendered later, so that rendering does not slow the cluster."""
    async with console_of(real, SIZE) as console:
        await asyncio.sleep(CALM_S)
        await console.whole()
        playing, frames = asyncio.create_task(play(console)), []
        while not playing.done():
            if strips := render_screen_strips(console.app.screen):  # a new dialog has none until it is laid out
                frames.append((time.monotonic(), strips))
            await asyncio.sleep(FRAME_S)
        await playing
    return frames


def as_gif(frames: list[Frame]) -> bytes:
    """Encode the frames with one shared palette, so that each stores only the pixels that changed."""
    images = [image_of(strips) for _, strips in frames[:-1]]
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
    with running("demo", demo_files()) as real:
        real.run("service", "rm", "--yes", "flaky")  # its crashes would distract from the moves
        frames = asyncio.run(record(real))
    seconds, size = frames[-1][0] - frames[0][0], FILE.write_bytes(as_gif(frames))
    print(f"{FILE.name}: {seconds:.1f} s, {size:,} bytes")
    if size > BYTES_MAX:
        raise SystemExit(f"larger than {BYTES_MAX:,} bytes: raise FRAME_S or lower COLOURS")
    if seconds > SECONDS_MAX:
        raise SystemExit(f"longer than {SECONDS_MAX} s: record it again on a quiet machine")


if __name__ == "__main__":
    main()
