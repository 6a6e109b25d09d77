"""Regenerate the pictures of the tutorial and the concepts page: `python -m tests.system.docs.tutorial_pictures`.

It follows the tutorial on the real demo. That takes about a minute, and needs the port 8080.
"""

import asyncio
import re

from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.health.managers.quorum import QuorumHealth
from tests.system.cluster.real_cluster import RealCluster
from tests.system.docs.labels import labelled
from tests.system.docs.pictures import IMAGES, Console, console_of, demo_files, press_write, running
from tests.system.docs.screen_image import screenshot

TUTORIAL_SIZE = (80, 24)
LABELLED_SIZE = (96, 32)  # large enough for every part that has a label
GRANTED_VOTES = re.compile(r"RequestVote reply( ×\d)?: granted")  # one row may have several replies
VOTES_UNDER_WAY_S = 0.25
CHART_S = 10  # how long a state lasts before its picture, so that the chart shows it


async def save(console: Console, name: str) -> None:
    await console.pilot.pause(0.5)
    screenshot(console.app).save(IMAGES / name, optimize=True)


async def save_labelled(console: Console) -> None:
    await console.pilot.resize_terminal(*LABELLED_SIZE)
    await console.pilot.pause(1)
    screen = console.app.main_screen
    labels = {
        screen.status: "A Health",
        screen.nodes: "B Nodes and tasks",
        screen.log_grid: "C The log",
        screen.writes: "D The chart",
        screen.what_happened: "E What happened",
        screen.key_bar: "F Keys",
    }
    labelled(screenshot(console.app), labels).save(IMAGES / "console-labelled.png", optimize=True)
    await console.pilot.resize_terminal(*TUTORIAL_SIZE)


async def save_votes_in_flight(console: Console, real: RealCluster) -> None:
    await console.pilot.press(*"----")
    await console.until("slow motion", lambda _: "SLOW 20x" in screen_text(console.app))
    await press_write(console, "red")
    await asyncio.to_thread(real.run, "kill", "--yes", "leader")
    await console.until("the votes", lambda _: GRANTED_VOTES.search(screen_text(console.app)))
    await asyncio.sleep(VOTES_UNDER_WAY_S)
    screenshot(console.app).save(IMAGES / "tutorial-votes.png", optimize=True)
    await asyncio.to_thread(real.run, "heal")
    await console.whole()
    await console.pilot.press("escape", "escape")  # closes the diagram, and puts the chips away


async def follow_tutorial(real: RealCluster) -> None:
    async with console_of(real, TUTORIAL_SIZE) as console:
        await asyncio.sleep(CHART_S)
        await console.whole()
        await save(console, "tutorial-start.png")

        await asyncio.to_thread(real.run, "kill", "--yes", "leader")
        await console.until("the recovery", lambda snapshot: snapshot.banner and snapshot.banner.settled)
        await save(console, "tutorial-kill.png")
        await save_labelled(console)

        await asyncio.to_thread(real.run, "heal")
        await console.whole()
        await save_votes_in_flight(console, real)
        await asyncio.sleep(CHART_S)
        await asyncio.to_thread(real.run, "kill", "--yes", "n1", "n2", "n3")
        await console.until("the lost quorum", lambda snapshot: snapshot.quorum.health is QuorumHealth.NO_QUORUM)
        await asyncio.sleep(CHART_S)
        await save(console, "tutorial-no-quorum.png")


def main() -> None:
    with running("demo", demo_files()) as real:
        asyncio.run(follow_tutorial(real))


if __name__ == "__main__":
    main()
