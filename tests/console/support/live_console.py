"""The console on a real cluster, without a terminal."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import Any

from swarmtui.client.discovery import read_manifest
from swarmtui.console.app import ConsoleApp
from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.health.managers.quorum import QuorumHealth
from tests.support.last_seen import last_seen
from tests.system.cluster.real_cluster import RealCluster

PATIENCE_S = 40.0


class Console:
    """A headless console on a real cluster."""

    def __init__(self, app: ConsoleApp, pilot: Any) -> None:
        self.app = app
        self.pilot = pilot

    @property
    def snapshot(self) -> Any:
        return self.app.state.live_snapshot()

    async def until(self, what: str, holds: Callable[[Any], Any]) -> Any:
        """Wait until `holds(picture)` is truthy, and return its result."""
        deadline = time.monotonic() + PATIENCE_S
        while time.monotonic() < deadline:
            snapshot = self.snapshot
            if found := holds(snapshot):
                return found
            await asyncio.sleep(0.02)
        seen = last_seen(lambda: holds(snapshot))
        raise AssertionError(f"{what} did not come about; quorum {snapshot.quorum}, banner {snapshot.banner}; {seen}")

    async def whole(self) -> None:
        def is_whole(snapshot: Any) -> bool:
            is_short = any(service.is_below_desired for service in snapshot.services)
            return snapshot.quorum.health is QuorumHealth.HEALTHY and bool(snapshot.services) and not is_short

        await self.until("a healthy cluster with all its services", is_whole)


def run_console(live: RealCluster, scene: Callable[[Console], Awaitable[None]], *, watch: bool = False) -> None:
    """Run a scene in a headless console once the cluster is healthy."""
    manifest = read_manifest(live.data)
    app = ConsoleApp(manifest, ClusterLink(live.data, role="observer" if watch else "admin"), watch=watch)

    async def perform() -> None:
        async with app.run_test(size=(120, 36)) as pilot:
            console = Console(app, pilot)
            await console.whole()
            await scene(console)

    asyncio.run(perform())
