"""Record the README's animation on the real demo cluster, in real time: `python -m tests.system.docs.animation`.

It takes about two minutes, and needs port 8080.
"""

from __future__ import annotations

import asyncio
import io
import time
from collections.abc import Coroutine
from itertools import pairwise

from PIL import Image
from textual.strip import Strip

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.stories.story import Phase
from swarmtui.console.terminal.textual_internals import render_screen_strips
from tests.console.support.live_console import Console
from tests.system.cluster.real_cluster import RealCluster
from tests.system.docs.pictures import IMAGES, console_of, demo_files, running
from tests.system.docs.screen_image import image_of

FILE = IMAGES / "demo.gif"
BYTES_MAX = 1_500_000
SECONDS_MAX = 25
SIZE = (100, 30)
FRAME_S = 0.06
STEP_S = 1.7  # a little faster than the replay plays by itself
CALM_S = 62  # until the chart is full, and no longer shows the start-up
COLOURS = 255  # one more is needed for the pixels that a frame leaves unchanged
PALETTE_SAMPLES = 12

Frame = tuple[float, list[Strip]]  # how many seconds it is shown, and its rows


async def kill_leader(console: Console) -> None:
    """Kill the leader, and wait for the election and for its task to move."""
    await asyncio.sleep(1)
    leader = console.snapshot.leadership.name
    await console.pilot.press("K")
    await console.pilot.pause()
    if console.app.screen is not console.app.main_screen:  # the leader runs a service's only task
        await console.pilot.press("y")
    await until_moved(console, leader)
    await asyncio.sleep(1.5)


async def open_replay_before_timeout(console: Console) -> None:
    """Open the replay of the takeover, and skip the steps that the live view has already shown."""
    await console.pilot.press("i", "pageup")
    assert console.app.view().story is not None, "the takeover has no replay"
    while next_phase(console) is not Phase.TIMEOUT:
        await console.pilot.press("pagedown")


async def replay_election(console: Console) -> None:
    """Play the steps from the timeout until the new leader has committed an entry."""
    while console.app.view().story.step.phase is not Phase.LEAD:
        console.app.simulate_key("pagedown")  # the pilot would also wait until the process is idle
        await asyncio.sleep(STEP_S)


def next_phase(console: Console) -> Phase:
    frame = console.app.view().story
    return frame.story.steps[frame.position + 1].phase


async def until_moved(console: Console, node: str) -> None:
    def has_moved(picture: ClusterSnapshot) -> bool:
        return any(move.source == node and move.settled_at for move in picture.moves)

    await console.until(f"a task to leave {node}", has_moved)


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
        await asyncio.sleep(CALM_S)
        await console.whole()
        live = await record_scene(console, kill_leader(console))
        await open_replay_before_timeout(console)
        return live + await record_scene(console, replay_election(console))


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
