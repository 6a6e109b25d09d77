"""Regenerate the manual's pictures of the console from real clusters: `python -m tests.system.docs.pictures`.

It takes about three minutes, and needs the ports 5432, 6379, 8000 and 8080. The project in `shop/` needs the extra
`examples`, and the programs of Redis and PostgreSQL on the PATH.
"""

import asyncio
import os
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from urllib.parse import urlencode
from urllib.request import urlopen

from swarmtui.cli.lesson import run_command
from swarmtui.client.discovery import read_manifest
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.local.teaching.own_cluster import lesson_cluster
from swarmtui.commands.local.teaching.player import Player
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.console.app import ConsoleApp
from swarmtui.console.lesson_app import LessonApp
from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.terminal.screen_files import screen_text
from tests.console.support.live_console import Console
from tests.system.cluster.real_cluster import ROOT, RealCluster, ended
from tests.system.docs.screen_image import screenshot

IMAGES = ROOT / "docs/images"
HISTORY_S = 62  # until the chart is full, and no longer shows the start-up
SHOP = Path(__file__).with_name("shop")
ORDERS = [
    ("a kettle", 39, "DE"),
    ("two mugs", 14, "FR"),
    ("a teapot", 27, "NL"),
    ("a jug", 9, "DE"),
    ("a tray", 18, "CH"),
]


@contextmanager
def own_home() -> Iterator[Path]:
    """Use a new directory in place of the user's own settings and state."""
    with tempfile.TemporaryDirectory() as home:
        os.environ.update(XDG_CONFIG_HOME=home, XDG_STATE_HOME=home, TEXTUAL_ANIMATIONS="none")
        os.environ.pop("NO_COLOR", None)
        yield Path(home)


@contextmanager
def running(name: str, files: dict[str, str]) -> Iterator[RealCluster]:
    """Run a project with these files."""
    with own_home() as home:
        directory = home / name
        directory.mkdir()
        home.chmod(0o755)  # under root, PostgreSQL runs as another user
        for file, text in files.items():
            (directory / file).write_text(text)
        real = RealCluster(directory)
        try:
            real.run("up", "-d")
            yield real
        finally:
            ended(real)


def demo_files() -> dict[str, str]:
    return {"cluster.toml": (ROOT / "cluster.toml").read_text()}


def shop_files() -> dict[str, str]:
    return {path.name: path.read_text() for path in SHOP.iterdir() if path.is_file()}


@asynccontextmanager
async def console_of(real: RealCluster, size: tuple[int, int]) -> AsyncIterator[Console]:
    app = ConsoleApp(read_manifest(real.data), ClusterLink(real.data, role="admin"), directory=real.data)
    async with app.run_test(size=size) as pilot:
        console = Console(app, pilot)
        await console.whole()
        yield console


async def until_majority_shows(console: Console, colour: str) -> None:
    def is_shown(picture: ClusterSnapshot) -> bool:
        periods = picture.key_values.latest.values() if picture.key_values else ()
        return sum(period.value.text == colour for period in periods) >= picture.quorum.needed

    await console.until(f"{colour} on the cards", is_shown)


async def write_colour(console: Console, colour: str) -> None:
    console.app.run_typed_command(["kv", "put", "colour", colour])  # the pilot takes seconds to type it
    await until_majority_shows(console, colour)


async def press_write(console: Console, colour: str) -> None:
    """Press W, which is expected to write this colour."""
    console.app.simulate_key("W")  # the pilot would also wait until the process is idle
    await until_majority_shows(console, colour)


async def draw_messages(real: RealCluster) -> None:
    """Press the keys of the README's table, up to the row that mentions the picture."""
    async with console_of(real, (120, 42)) as console:
        leader = console.snapshot.leadership.name
        await console.pilot.press("f")
        await console.until("the diagram", lambda _: "heartbeats" in screen_text(console.app))
        await press_write(console, "red")
        await console.pilot.press("X", "enter")
        await console.until("a new leader", lambda picture: picture.leadership.name not in ("", leader))
        await console.pilot.pause(2)
        await press_write(console, "green")
        await console.pilot.pause(3)
        screenshot(console.app).save(IMAGES / "messages.png", optimize=True)


async def draw_partition(real: RealCluster) -> None:
    """Draw the console after the leader and a follower were cut off and the majority wrote another value."""
    async with console_of(real, (122, 42)) as console:
        await write_colour(console, "blue")
        await asyncio.sleep(HISTORY_S)
        leader = console.snapshot.leadership.name
        follower = next(name for name in console.snapshot.voters if name != leader)
        await asyncio.to_thread(real.run, "partition", leader, follower)
        await console.until("the recovery", lambda picture: picture.banner and picture.banner.settled)
        await write_colour(console, "red")
        await console.pilot.pause(1)
        screenshot(console.app).save(IMAGES / "console.png", optimize=True)


async def draw_replay(real: RealCluster) -> None:
    """Draw the replay of a write, at the step in which the leader commits it."""
    async with console_of(real, (120, 36)) as console:
        await write_colour(console, "blue")
        await write_colour(console, "red")
        await console.pilot.pause(1)
        await console.pilot.press("I")
        while "which a majority has" not in " ".join(screen_text(console.app).replace("│", "").split()):
            await console.pilot.press("left")
        screenshot(console.app).save(IMAGES / "replay.png", optimize=True)


def place_order(item: str, price: int, country: str) -> None:
    form = urlencode({"item": item, "price": price, "country": country})
    urlopen("http://127.0.0.1:8000/orders", form.encode(), timeout=10).close()


async def draw_crash(real: RealCluster) -> None:
    """Draw the console after an order has crashed the shop's worker."""
    async with console_of(real, (112, 16)) as console:
        for order in ORDERS:
            await asyncio.to_thread(place_order, *order)
            await asyncio.sleep(1)
        await console.until("the crash", lambda picture: any(service.is_below_desired for service in picture.services))
        await console.pilot.pause(2.5)
        screenshot(console.app).save(IMAGES / "console-services.png", optimize=True)


@contextmanager
def lesson_app(name: str) -> Iterator[LessonApp]:
    with own_home() as home:
        context = Context(out=CollectedOutput(), place=Place(None, home, os.environ), machine=ThisMachine())
        lesson = find_lesson(name, home)
        player = Player(run_command)
        with lesson_cluster(context, lesson, player) as directory:
            yield LessonApp.for_cluster(directory, lesson, player)


async def draw_exercise(app: LessonApp) -> None:
    """Draw an exercise's task after a test that has failed, because the student has changed nothing yet."""
    async with app.run_test(size=(112, 32)) as pilot:
        console = Console(app, pilot)
        await console.whole()
        for text in ("✓ All managers are up", "Not yet."):
            await pilot.press("pagedown")
            await console.until(text, lambda _, text=text: text in screen_text(app))
        await console.whole()
        await pilot.press("escape")
        await console.until("the task", lambda _: "Make writes survive" in screen_text(app))
        await pilot.pause(2)
        screenshot(app).save(IMAGES / "exercise.png", optimize=True)


async def draw_lesson(app: LessonApp) -> None:
    """Draw the lesson about reads, once a leader that is cut off has answered with its old value."""
    async with app.run_test(size=(100, 26)) as pilot:
        console = Console(app, pilot)
        await console.until("the chips", lambda picture: picture.key_values)
        while "blue, stale" not in screen_text(app):
            await pilot.press("pagedown")
            await console.until("the end of the step", lambda _: not app.panel.is_busy)
            await pilot.pause(0.5)
        screenshot(app).save(IMAGES / "lesson.png", optimize=True)


def main() -> None:
    with lesson_app("reads") as app:
        asyncio.run(draw_lesson(app))
    with lesson_app("three-zones") as app:
        asyncio.run(draw_exercise(app))
    with running("demo", demo_files()) as real:
        asyncio.run(draw_replay(real))
        asyncio.run(draw_partition(real))
    with running("demo", demo_files()) as real:
        asyncio.run(draw_messages(real))
    with running("shop", shop_files()) as real:
        asyncio.run(draw_crash(real))


if __name__ == "__main__":
    main()
