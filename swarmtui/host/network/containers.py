"""Asks the engines for the running containers of a cluster's tasks, and their addresses."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import aclosing
from pathlib import Path
from typing import Any

import attrs
import trio

from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, NODE, SLOT, TASK, slot_key
from swarmtui.engine.leftovers import node_engines
from swarmtui.objects.records import Task

LIST_LIMIT_S = 5.0


class ContainersUnknown(Exception):
    """An engine did not list its containers."""


@attrs.frozen
class Container:
    """`task` is None if the host has not heard of its task yet. `addresses` are its IPv4 addresses by network ID."""

    id: str
    engine: str
    task: Task | None
    addresses: Mapping[str, str]


async def running_containers(directory: Path, cluster_id: str, tasks: Collection[Task]) -> list[Container]:
    """`tasks` are those that have not ended. The containers of `run` are left out. Raises ContainersUnknown."""
    found: list[Container] = []
    for address in node_engines(directory):
        try:
            with trio.fail_after(LIST_LIMIT_S):
                async with aclosing(Engine(address)) as engine:
                    listed = await engine.list_containers({CLUSTER: cluster_id}, status=["running", "paused"])
        except (EngineAway, EngineRefused, trio.TooSlowError) as error:
            raise ContainersUnknown(f"cannot list the containers at {address}: {str(error) or 'timed out'}") from None
        found += [
            Container(one["Id"], address, _task_of(one, tasks), _addresses(one))
            for one in listed
            if one["Labels"].get(NODE)
        ]
    return found


def _task_of(container: Mapping[str, Any], tasks: Collection[Task]) -> Task | None:
    """A container that is reused keeps the label of its first task, and runs before its new task reports its ID."""
    labels = container["Labels"]
    own = [task for task in tasks if container["Id"] == task.status.container_id or labels.get(TASK) == task.id]
    in_slot = (task for task in tasks if labels.get(SLOT) == slot_key(task))
    return min(own or in_slot, key=lambda task: task.desired_state, default=None)


def _addresses(container: Mapping[str, Any]) -> dict[str, str]:
    networks = (container.get("NetworkSettings") or {}).get("Networks") or {}
    return {one.get("NetworkID") or name: one["IPAddress"] for name, one in networks.items() if one.get("IPAddress")}
