"""Regenerate the manual's picture of the lab: `python -m tests.system.docs.lab_picture`."""

import asyncio

from swarmtui.lab.run import LabRun
from swarmtui.lab.screen.app import LabApp
from swarmtui.lab.script import find_script
from tests.system.docs.pictures import IMAGES, ROOT
from tests.system.docs.screen_image import screenshot


async def draw() -> None:
    run = LabRun(find_script("double-vote", ROOT).with_setting("without", "vote-once"))
    while not run.violations:
        run.next_page()
    app = LabApp(run)
    app.speaks_ascii = False
    async with app.run_test(size=(100, 26)) as pilot:
        app.theme = "dark"
        await pilot.pause()
        screenshot(app).save(IMAGES / "lab.png", optimize=True)


if __name__ == "__main__":
    asyncio.run(draw())
