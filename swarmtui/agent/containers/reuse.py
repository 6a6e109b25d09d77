"""Keeps a Compose service's stopped container for the next task of its slot, so that a restart keeps the container's own files.

A container's labels, port bindings and mounts cannot be changed. So only the node process that created it reuses it, the next task
takes over its ports, and files of the task's directory are mounted through a symbolic link that is moved to each new task.
"""

from __future__ import annotations

import contextlib
import shutil
from pathlib import Path

import attrs

from swarmtui.agent.containers.create import Made
from swarmtui.agent.task.environment import Surroundings
from swarmtui.agent.task.ports import is_free
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, SLOT
from swarmtui.engine.recreate import recreate_token
from swarmtui.objects.compose_containers import keeps_container
from swarmtui.objects.records import Task

LINKS_NAME = "containers"  # in the node's directory
_SHARED_NAMESPACES = ("NetworkMode", "PidMode", "IpcMode")


@attrs.frozen
class Reused:
    id: str
    started_at: str  # its previous start: while this is unchanged, its exit code is the previous task's


@attrs.define
class _Slot:
    """The task that was last started in a slot on this node."""

    made: Made
    settings: object
    stopped: str = ""  # the id of its container, once that has stopped


class StoppedContainers:
    """Those of one node."""

    def __init__(self, around: Surroundings) -> None:
        self._around = around
        self._links = around.directory / LINKS_NAME
        self._slots: dict[str, _Slot] = {}
        shutil.rmtree(self._links, ignore_errors=True)

    async def take(self, engine: Engine, made: Made) -> tuple[Made, Reused | None]:
        """Returns what to start, and the container to reuse if there is one. Removes the slot's other stopped containers.
        Raises EngineAway, EngineRefused and OSError."""
        if not keeps_container(made.task):
            return made, None
        key, settings = _slot_key(made.task), self._settings(made)
        containers = await engine.list_containers({CLUSTER: self._around.manifest.id, SLOT: key})  # newest first
        last, reused = self._slots.get(key), None
        if last and last.settings == settings and containers and containers[0]["Id"] == last.stopped:
            reused = await _reusable(engine, last)
        for container in containers[1:] if reused else containers:
            if container["State"] == "exited":
                await engine.remove(container["Id"])
        if last and reused:
            made = attrs.evolve(_linked(made, last.made.directory), ports=last.made.ports)
        else:
            if last and last.stopped:
                await self.discard(engine, last.made.task.id)
            made = _linked(made, self._links / made.task.id)
        self._slots[key] = _Slot(made, settings)
        return made, reused

    def keep(self, task: Task, container: str) -> bool:
        """Returns False if the stopped container is to be removed, as when its successor has already started."""
        slot = self._slots.get(_slot_key(task))
        if slot is None or slot.made.task.id != task.id:
            return False
        slot.stopped = container
        return True

    async def discard(self, engine: Engine, task_id: str) -> None:
        """Removes what is kept of this task. If the engine does not answer, `down` removes the container."""
        for link in self._links.glob("*"):
            with contextlib.suppress(OSError):
                if link.readlink().name == task_id:
                    link.unlink()
        key = next((key for key, slot in self._slots.items() if slot.made.task.id == task_id), "")
        if key and (container := self._slots.pop(key).stopped):
            with contextlib.suppress(EngineAway, EngineRefused):
                await engine.remove(container)

    def _settings(self, made: Made) -> object:
        """Everything whose change needs a new container."""
        task = made.task
        templated = [made.config.get(key) for key in ("Env", "Entrypoint", "Cmd", "WorkingDir")]
        token = recreate_token(self._around.state_directory, task.service_name)
        return task.spec.container_spec, task.spec.resources, task.ports, made.image_id, templated, token


def _slot_key(task: Task) -> str:
    return f"{task.service_id}.{task.slot or task.node_id}"


async def _reusable(engine: Engine, slot: _Slot) -> Reused | None:
    """None if it could not start again: one of its ports is taken, or a container whose namespace it shares is gone."""
    try:
        found = await engine.inspect(slot.stopped)
        for field in _SHARED_NAMESPACES:
            mode, _, peer = (found["HostConfig"].get(field) or "").partition(":")
            if mode == "container":
                await engine.inspect(peer)
    except EngineRefused:
        return None
    if found["State"]["Running"] or not all(is_free(port.published_port) for port in slot.made.ports):
        return None
    return Reused(slot.stopped, found["State"]["StartedAt"])


def _linked(made: Made, link: Path) -> Made:
    """Points the link at the task's directory, and mounts that directory's files through it."""
    link.parent.mkdir(exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(made.directory)
    mounts = [
        {**mount, "Source": str(link / source.relative_to(made.directory))}
        if (source := Path(mount["Source"])).is_relative_to(made.directory)
        else mount
        for mount in made.config["HostConfig"]["Mounts"]
    ]
    config = {
        **made.config,
        "Labels": {**made.config["Labels"], SLOT: _slot_key(made.task)},
        "HostConfig": {**made.config["HostConfig"], "Mounts": mounts},
    }
    return attrs.evolve(made, directory=link, config=config)
