"""Record the README's animation on the real demo cluster, in real time: `python -m tests.system.docs.animation`.

It takes about a minute, and needs port 8080.
"""

import asyncio
import io
import re
import time
from collections.abc import Coroutine
from itertools import pairwise

from PIL import Image
from textual.strip import Strip

from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.console.terminal.textual_internals import render_screen_strips
from tests.console.support.live_console import Console
from tests.system.cluster.real_cluster import RealCluster
from tests.system.docs.pictures import IMAGES, console_of, demo_files, press_write, running
from tests.system.docs.screen_image import image_of

FILE = IMAGES / "demo.gif"
BYTES_MAX = 1_500_000
SECONDS_MAX = 25
SIZE = (100, 28)
FRAME_S = 0.06
COLOURS = 255  # one more is needed for the pixels that a frame leaves unchanged
PALETTE_SAMPLES = 12

Frame = tuple[float, list[Strip]]  # how many seconds it is shown, and its rows


async def until_shown(console: Console, pattern: str) -> None:
    await console.until(pattern, lambda _: re.search(pattern, screen_text(console.app)))


async def write_and_kill_leader(console: Console) -> None:
    """Write a colour, kill the leader, and wait until its successor has committed an entry."""
    await asyncio.sleep(1)
    await press_write(console, "red")
    await asyncio.sleep(1)
    console.app.simulate_key("K")
    await asyncio.sleep(0.3)
    if console.app.screen is not console.app.main_screen:  # the leader runs a service's only task
        console.app.simulate_key("y")
    await until_shown(console, r"(?s)leads term \d+, with.*commits entr")
    await asyncio.sleep(2.5)


async def record_scene(console: Console, scene: Coroutine[None, None, None]) -> list[Frame]:
    """Return the frames of a scene. They become images later, so that drawing does not slow the cluster."""
    playing = asyncio.create_task(scene)
    screens = []
    while not playing.done():
        await asyncio.sleep(FRAME_S)
        if strips := render_screen_strips(console.app.screen):  # a new dialog has none until it is laid out
            screens.append((time.monotonic(), strips))
    await playing
    return [(end - start, strips) for (start, strips), (end, _) in pairwise(screens)]


async def record(real: RealCluster) -> list[Frame]:
    async with console_of(real, SIZE) as console:
        await console.pilot.press(*"---")
        await until_shown(console, "SLOW 10x")
        await asyncio.sleep(1)
        return await record_scene(console, write_and_kill_leader(console))


def as_gif(frames: list[Frame]) -> bytes:
    """Encode the frames with one shared palette, so that each stores only the pixels that changed."""
    images = [image_of(strips) for _, strips in frames]
    width, height = images[0].size
    samples = Image.new("RGB", (width, height * PALETTE_SAMPLES))
    for at in range(PALETTE_SAMPLES):
        samples.paste(images[at * len(images) // PALETTE_SAMPLES], (0, at * height))
    palette = samples.quantize(COLOURS, Image.Quantize.FASTOCTREE)
    first, *rest = (image.quantize(palette=palette, dither=Image.Dither.NONE) for image in images)
    durations_ms = [round(1000 * seconds) for seconds, _ in frames]
    gif = io.BytesIO()
    first.save(gif, "GIF", save_all=True, append_images=rest, duration=durations_ms, loop=0, optimize=True)
    return gif.getvalue()


def main() -> None:
    with running("demo", demo_files()) as real:
        frames = asyncio.run(record(real))
    seconds = sum(duration_s for duration_s, _ in frames)
    size = FILE.write_bytes(as_gif(frames))
    print(f"{FILE.name}: {seconds:.1f} s, {size:,} bytes")
    if size > BYTES_MAX:
        raise SystemExit(f"larger than {BYTES_MAX:,} bytes: raise FRAME_S or lower COLOURS")
    if seconds > SECONDS_MAX:
        raise SystemExit(f"longer than {SECONDS_MAX} s: record it again on a quiet machine")


if __name__ == "__main__":
    main()
