"""Regenerate the picture of the console on a real Docker swarm: `python -m tests.system.docs.swarm_picture`.

It needs root and dockerd.
"""

import asyncio
import os

import trio

from swarmtui.console.live.swarm_link import SwarmLink
from swarmtui.console.swarm_app import SwarmApp
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.objects.stacks import STACK_LABEL
from tests.docker_swarm.real_swarm import IMAGE, RealSwarm, real_swarm
from tests.system.docs.pictures import IMAGES
from tests.system.docs.screen_image import screenshot

BEFORE_S = 20
PATIENCE_S = 90  # Docker needs about 20 s to notice a dead node and replace its tasks
PROGRAM = "while :; do echo request $((n=n+1)); sleep 2; done"
# The services of the guide. Each image is a tag of the test image, which runs PROGRAM.
SERVICES = {
    "shop_web": ("shop-web:v1", "--replicas=3", "--publish=8080:8000"),
    "shop_cache": ("redis:alpine", "--constraint=node.hostname==m3"),
}


async def draw(real: RealSwarm, swarm: DockerSwarm) -> None:
    app = SwarmApp(SwarmLink(swarm))
    async with app.run_test(size=(120, 35)) as pilot:
        await asyncio.sleep(BEFORE_S)
        await asyncio.to_thread(real.nodes[1].kill)
        await pilot.press("down")
        async with asyncio.timeout(PATIENCE_S):
            while not any(move.settled_at for move in app.state.live_snapshot().moves):
                await pilot.pause(0.5)
        await pilot.pause(2)
        screenshot(app).save(IMAGES / "docker-swarm.png", optimize=True)


def main() -> None:
    with real_swarm(managers=3, prefix="m") as real:  # as in the guide
        os.environ.update(real.environment, XDG_CONFIG_HOME=str(real.directory), XDG_STATE_HOME=str(real.directory))
        for name, (image, *options) in SERVICES.items():
            for node in real.nodes:
                node.docker("tag", IMAGE, image)
            stack = f"--label={STACK_LABEL}={name.partition('_')[0]}"
            create = ("service", "create", "--detach", "--no-resolve-image", f"--name={name}", stack)
            real.docker(*create, *options, image, "sh", "-c", PROGRAM)
        swarm = DockerSwarm(",".join(node.name for node in real.nodes))
        trio.run(swarm.open)
        asyncio.run(draw(real, swarm))
        trio.run(swarm.aclose)


if __name__ == "__main__":
    main()
