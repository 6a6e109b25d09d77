"""Gives each pinned image a tag (`engine.pin_tags`), and removes the tag once no spec needs it.

Removing an image's last tag deletes the image, and the host's view can be old, as when the managers replay their logs.
So a tag is added on the strength of that view, but removed only after a linearizable read. Tags outlive `down`.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import aclosing
from pathlib import Path

import trio

from swarmtui.datadir.markers.image_engines import record_image_engine
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.leftovers import node_engines
from swarmtui.engine.pin_tags import needed_tags
from swarmtui.objects.records import Service

RETRY_S = 5.0


class PinnedImages:
    """Keeps the tags in `repository` in step with the services.

    `services` returns the host's view of them, and `next_change` an event that is set when any record changes.
    `read_services` returns them as of now, or None without a quorum.
    """

    def __init__(
        self,
        directory: Path,
        repository: str,
        services: Callable[[], Iterable[Service]],
        next_change: Callable[[], trio.Event],
        read_services: Callable[[], Awaitable[Iterable[Service] | None]],
    ) -> None:
        self._directory, self._repository = directory, repository
        self._services, self._next_change, self._read_services = services, next_change, read_services

    async def run(self) -> None:
        """Update the tags until cancelled. Raises OSError, and can then be restarted."""
        applied: tuple[Mapping[str, str], list[str]] = ({}, [])
        retry_at = math.inf
        while True:
            changed, needed = self._next_change(), needed_tags(self._services())
            engines = node_engines(self._directory) if needed else applied[1]
            if (needed, engines) != applied or trio.current_time() >= retry_at:
                applied = (needed, engines)
                is_done = all([await self._update_tags(address, needed) for address in engines])
                retry_at = math.inf if is_done else trio.current_time() + RETRY_S
            with trio.move_on_at(retry_at):
                await changed.wait()

    async def _update_tags(self, address: str, needed: Mapping[str, str]) -> bool:
        """Return False if something is left for a later try. The tasks report an unreachable engine."""
        try:
            async with aclosing(Engine(address)) as engine:
                present = set(await engine.tags(self._repository))
                for tag in sorted(needed.keys() - present):
                    record_image_engine(self._directory, address)
                    await engine.add_tag(needed[tag], self._repository, tag)
                surplus = present - needed.keys()
                return not surplus or await self._remove_tags(engine, surplus)
        except (EngineAway, EngineRefused):
            return False

    async def _remove_tags(self, engine: Engine, tags: set[str]) -> bool:
        services = await self._read_services()
        if services is None:
            return False
        unneeded = sorted(tags - needed_tags(services).keys())
        return all([await engine.remove_tag(self._repository, tag) for tag in unneeded])
