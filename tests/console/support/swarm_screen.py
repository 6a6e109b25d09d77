"""Presses keys in the console of a Docker swarm, and waits for what its screen shows."""

import asyncio
import time

from swarmtui.console.terminal.screen_files import screen_text
from tests.system.cluster.real_cluster import PATIENCE_S


class Screen:
    def __init__(self, app, pilot):
        self.app, self.press = app, pilot.press

    async def shows(self, *texts):
        deadline = time.monotonic() + PATIENCE_S
        while True:
            self.app.paint()
            await asyncio.sleep(0.02)
            screen = screen_text(self.app)
            if all(text in screen for text in texts):
                return screen
            assert time.monotonic() < deadline, f"not all of {texts} in\n{screen}"

    async def type(self, line):
        await self.press("colon", *line, "enter")
