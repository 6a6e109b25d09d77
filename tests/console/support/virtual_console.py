"""Feeds the console's model from the virtual cluster, through the console's real connection."""

import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import trio

from swarmtui.client.discovery import read_manifest
from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import Observation
from tests.system.virtual.world import World

PATIENCE_S = 30.0


class VirtualConsole:
    def __init__(self, world: World, *, is_shared: bool = False) -> None:
        self.world = world
        self.model = Model(read_manifest(world.cluster_directory))
        self.link = ClusterLink(world.cluster_directory, is_shared=is_shared)
        self.observed: list[tuple[float, Observation]] = []

    def take(self, observation: Observation) -> None:
        self.observed.append((time.time(), observation))
        self.model.apply_observation(observation, time.time())

    @property
    def snapshot(self) -> ClusterSnapshot:
        return self.model.snapshot(time.time())

    async def until(self, what: str, condition: Callable[[ClusterSnapshot], object]) -> ClusterSnapshot:
        await self.world.until(lambda: condition(self.snapshot), PATIENCE_S, what)
        return self.snapshot


@asynccontextmanager
async def watching(world: World, console: VirtualConsole | None = None) -> AsyncIterator[VirtualConsole]:
    console = console or VirtualConsole(world)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(console.link.observe, console.take)
        await console.until("the records", lambda snapshot: snapshot.has_records)
        yield console
        nursery.cancel_scope.cancel()
