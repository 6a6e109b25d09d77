"""Finds out whether the program of a `starting` task runs.

Docker calls a task `starting` from just before it starts the container until that is healthy. The health check may be
the image's, which the spec does not show, so only the task's node knows for certain.
"""

from collections.abc import Iterable
from contextlib import suppress

import trio
from msgspec import Struct

from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.container_ends import QUICK_INSPECT_LIMIT_S
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.health.swarm_migration import disables_health_check
from swarmtui.objects.health import enabled_health_check
from swarmtui.objects.records import Task

START_S = 3.0  # longer than an engine normally takes to start a container, or to fail at that


class _State(Struct, frozen=True, rename="pascal"):
    running: bool = False


class _Container(Struct, frozen=True, rename="pascal"):
    state: _State


async def find_started_tasks(swarm: DockerSwarm, starting: Iterable[Task]) -> set[str]:
    """Return the ID of one task whose program runs, for each service that has one among the `starting` tasks."""
    started_ids: dict[str, str] = {}  # by service ID
    for task in starting:
        if task.service_id not in started_ids and await _has_started(swarm, task):
            started_ids[task.service_id] = task.id
    return set(started_ids.values())


async def _has_started(swarm: DockerSwarm, task: Task) -> bool:
    engine = swarm.container_ends.engines.get(task.node_id)
    starting_s = swarm.now() - task.updated_at
    if engine is not None and task.status.container_id:
        with trio.move_on_after(QUICK_INSPECT_LIMIT_S), suppress(SwarmError):
            path = f"/containers/{task.status.container_id}/json"
            container: _Container = await engine.request_json("GET", path, shape=_Container)
            return container.state.running
    return _likely_waits_for_health(task, starting_s)


def _likely_waits_for_health(task: Task, starting_s: float) -> bool:
    if disables_health_check(task):
        return False
    return enabled_health_check(task.spec.container_spec) is not None or starting_s >= START_S
