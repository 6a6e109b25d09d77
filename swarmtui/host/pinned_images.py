"""Gives each pinned image a tag (`engine.pin_tags`), and removes the tag once no spec needs it.

Removing an image's last tag deletes the image, and the host's view of the services can be out of date, as when the
managers replay their logs. So a tag is added as soon as that view needs it, but removed only after a linearizable read
has confirmed that no service does. Tags outlive `down`.
"""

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
        self._directory = directory
        self._repository = repository
        self._services = services
        self._next_change = next_change
        self._read_services = read_services

    async def run(self) -> None:
        """Update the tags until cancelled. Raises OSError, and can then be restarted."""
        applied_tags: Mapping[str, str] = {}
        applied_engines: list[str] = []
        retry_at = math.inf
        while True:
            changed = self._next_change()
            images_by_tag = needed_tags(self._services())
            engines = node_engines(self._directory) if images_by_tag else applied_engines
            if images_by_tag != applied_tags or engines != applied_engines or trio.current_time() >= retry_at:
                applied_tags = images_by_tag
                applied_engines = engines
                is_done = True
                for address in engines:
                    is_done &= await self._update_tags(address, images_by_tag)
                retry_at = math.inf if is_done else trio.current_time() + RETRY_S
            with trio.move_on_at(retry_at):
                await changed.wait()

    async def _update_tags(self, address: str, images_by_tag: Mapping[str, str]) -> bool:
        """Add and remove tags on one engine. Return False if that must be retried.

        An unreachable engine is not reported here, because the tasks report it.
        """
        try:
            async with aclosing(Engine(address)) as engine:
                present = set(await engine.tags(self._repository))
                for tag in sorted(images_by_tag.keys() - present):
                    record_image_engine(self._directory, address)
                    await engine.add_tag(images_by_tag[tag], self._repository, tag)
                surplus = present - images_by_tag.keys()
                if not surplus:
                    return True
                return await self._remove_tags(engine, surplus)
        except EngineAway, EngineRefused:
            return False

    async def _remove_tags(self, engine: Engine, tags: set[str]) -> bool:
        """Remove those of the tags that no service needs now. Return False if that must be retried."""
        services = await self._read_services()
        if services is None:
            return False
        unneeded = sorted(tags - needed_tags(services).keys())
        is_done = True
        for tag in unneeded:
            is_done &= await engine.remove_tag(self._repository, tag)
        return is_done
