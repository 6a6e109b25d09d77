"""The console's real connection and model on the virtual cluster, without a screen."""

import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock, patch

import trio

from swarmtui.client.discovery import read_manifest
from swarmtui.console.live import cluster_link
from swarmtui.console.model.fold import Model
from tests.system.virtual.world import World


@asynccontextmanager
async def open_console(world: World, role: str = "admin") -> AsyncIterator[Callable[[], str]]:
    """Follow the cluster, and yield a function that returns the present headline."""
    model = Model(read_manifest(world.cluster_directory))
    link = cluster_link.ClusterLink(world.cluster_directory, role=role)
    with patch.object(cluster_link, "report_usage", AsyncMock()):  # it would read this machine's real processes
        async with trio.open_nursery() as nursery:
            nursery.start_soon(link.observe, lambda observation: model.apply_observation(observation, time.time()))
            yield lambda: str(model.snapshot(time.time()).headline)
            nursery.cancel_scope.cancel()
