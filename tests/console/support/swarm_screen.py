"""Presses keys in the console of a Docker swarm, and waits for what its screen shows."""

import asyncio
import time

import trio

from swarmtui.console.live.swarm_link import SwarmLink
from swarmtui.console.swarm_app import SwarmApp
from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.docker_swarm.client import DockerSwarm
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


def run_scene(scene, contexts, *, write=False, size=(160, 48)):
    """Open the console, and call `scene` with its `Screen` once that shows a healthy swarm."""
    swarm = DockerSwarm(contexts, write)
    trio.run(swarm.open)
    app = SwarmApp(SwarmLink(swarm), ascii_only=False, paint_interval_s=None)

    async def perform():
        async with app.run_test(size=size, notifications=True) as pilot:
            screen = Screen(app, pilot)
            await screen.shows("HEALTHY")
            await scene(screen)

    try:
        asyncio.run(perform())
    finally:
        trio.run(swarm.aclose)
