"""Asks a node's engine whether an ended task's container failed its health check. The managers do not record that.

`State.Health.Status` is `unhealthy` after any exit, so only the count of failed checks tells. The response also has the
container's variables and the output of its checks. Both may hold credentials, so they are never decoded.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress

import trio
from msgspec import Struct

from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import SwarmError, SwarmRefused
from swarmtui.objects.health import HealthTiming
from swarmtui.objects.records import Task
from swarmtui.util.exception_groups import open_unwrapping_nursery

INSPECT_LIMIT_S = 15.0  # includes a login on a slow link


class _Health(Struct, frozen=True, rename="pascal"):
    failing_streak: int = 0


class _State(Struct, frozen=True, rename="pascal"):
    health: _Health | None = None


class _Check(Struct, frozen=True, rename="pascal"):
    retries: int = 0


class _Config(Struct, frozen=True, rename="pascal"):
    healthcheck: _Check | None = None  # the service's check, merged with the image's


class _Container(Struct, frozen=True, rename="pascal"):
    state: _State
    config: _Config

    @property
    def has_failed_check(self) -> bool:
        if self.state.health is None or self.config.healthcheck is None:
            return False
        retries = self.config.healthcheck.retries or HealthTiming().retries
        return self.state.health.failing_streak >= retries


async def read_check_failures(swarm: DockerSwarm, tasks: Collection[Task]) -> dict[str, bool]:
    """Return whether each task failed its check, by task ID. Tasks whose containers cannot be read are left out."""
    tasks_by_node = defaultdict[str, list[Task]](list)
    for task in tasks:
        if task.status.container_id:
            tasks_by_node[task.node_id].append(task)
    if not tasks_by_node:
        return {}
    failures = {}

    async def ask_node(node_id: str, context: str) -> None:
        with suppress(SwarmError):
            for task in tasks_by_node[node_id]:
                with suppress(SwarmRefused):  # the container may have been removed
                    container = await swarm.inspect_container(context, task.status.container_id, _Container)
                    failures[task.id] = container.has_failed_check

    with trio.move_on_after(INSPECT_LIMIT_S):
        contexts = await swarm.find_contexts(tasks_by_node.keys())
        async with open_unwrapping_nursery() as nursery:
            for node_id, context in contexts.items():
                nursery.start_soon(ask_node, node_id, context)
    return failures
