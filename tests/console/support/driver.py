"""Helpers that drive the application in a test: press keys, wait, and read the screen."""

import asyncio

from swarmtui.console.app import ConsoleApp
from swarmtui.console.terminal.screen_files import screen_text
from tests.console.support.fake_cluster import ScriptedCluster
from tests.console.support.fake_nodes import fake_manifest
from tests.console.support.scenes import run_for
from tests.support.last_seen import last_seen
from tests.support.waiting import PATIENCE_S

TURNS_MAX = 50


def shown(app) -> str:
    """Return the screen's text."""
    return "\n".join(
        "".join(segment.text for segment in strip) for strip in app.screen._compositor.render_strips(app.screen.size)
    )


async def until(app, pilot, holds) -> None:
    """Run the application until `holds()` is true, or fail with the screen's text."""
    for _ in range(TURNS_MAX):
        await pilot.pause()
        if holds():
            return
        app.paint()
    raise AssertionError(f"never came true; {last_seen(holds)}\nthe screen shows\n{shown(app)}")


async def settle(app, pilot) -> None:
    """Wait until all commands have finished, then repaint."""
    await until(app, pilot, lambda: all(worker.is_finished for worker in app.workers))
    app.paint()
    await pilot.pause()


async def wait_for_dialog(app, pilot, kind) -> None:
    """Wait until a dialog of this class is open."""
    await until(app, pilot, lambda: isinstance(app.screen, kind))


async def resize(pilot, width: int, height: int) -> None:
    """Resize the terminal, and wait until the screen has followed. Textual tells it only after a timer."""
    await pilot.resize_terminal(width, height)
    async with asyncio.timeout(PATIENCE_S):
        while pilot.app.screen.outer_size != (width, height):
            await pilot.pause()
    await pilot.pause()


async def wait_for_text(app, pilot, text):
    """Wait until the screen contains the text, and return the screen."""
    for _ in range(100):
        app.paint()
        await pilot.pause()
        if text in (screen := screen_text(app)):
            return screen
    raise AssertionError(f"no {text!r} in\n{screen}")


async def press(app, pilot, *keys: str) -> str:
    """Press the keys and return the screen's text. It paints twice, because the first paint may only request data."""
    await pilot.press(*keys)
    for _ in range(2):
        app.paint()
        await pilot.pause()
    return screen_text(app)


async def lines_after(app, cluster, pilot, seconds: int = 2) -> list[str]:
    """Let the cluster run for this many seconds, and return the screen's lines."""
    await run_for(app, cluster, seconds)
    await settle(app, pilot)
    await settle(app, pilot)
    return shown(app).splitlines()


def on_cluster(scene, managers: int, workers: int, size: tuple[int, int] = (80, 24)) -> None:
    """Run a scene like the `ui` fixture does, on a cluster of another size and without painting first."""
    cluster = ScriptedCluster(fake_manifest(managers, workers))
    app = ConsoleApp(cluster.manifest, cluster, now=lambda: cluster.now, paint_interval_s=None, ascii_only=False)

    async def perform() -> None:
        async with app.run_test(size=size) as pilot:
            await cluster.wait_until_started()
            cluster.open()
            await scene(app, cluster, pilot)

    asyncio.run(perform())
