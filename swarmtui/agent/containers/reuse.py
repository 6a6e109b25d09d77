"""Keeps a Compose service's stopped container for the slot's next task, so that its files survive a restart.

A container's labels, port bindings and mounts cannot be changed. A container is therefore reused only by the node that
created it, and the next task takes over its ports. After a restart, the node recognizes it by its `reuse_labels`.
A container that cannot be reused is removed only if the user has changed its service. Otherwise it is set aside.

Task files are mounted through a symbolic link, which is updated for each new task. An engine in a VM keeps the files
that it first mounted, so the secret files themselves pass from task to task, and are empty in between.
"""

import contextlib
import shutil
from collections.abc import Mapping
from functools import partial
from pathlib import Path

import attrs
from msgspec import Struct

from swarmtui.agent.containers.hidden_state import hidden_directories_exist
from swarmtui.agent.containers.naming import rename_container
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.containers.reuse_labels import (
    LINKS_NAME,
    Change,
    compare_container,
    labelled_ports,
    links_directory,
    reuse_labels,
    settings_digest,
)
from swarmtui.agent.containers.sharing import has_outdated_mounts
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task.secret_files import SECRETS_NAME, refill_files, set_aside_emptied
from swarmtui.datadir.layout import NodeLayout
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, LINK, NODE, RUN, SETTINGS, SLOT, slot_key
from swarmtui.engine.responses import Json
from swarmtui.engine.stopped_names import give_up_name, is_set_aside, set_aside
from swarmtui.engine.virtual_machine import wait_for_release
from swarmtui.objects.compose_containers import may_reuse_container
from swarmtui.objects.records import Task
from swarmtui.platforms.free_ports import is_free

_SHARED_NAMESPACES = ("NetworkMode", "PidMode", "IpcMode")


class ReusedContainer(Struct, frozen=True):
    id: str
    started_at: str  # the container's last start; until it restarts, its exit code is the previous task's


class _StartedContainer(Struct, eq=False):
    """A container that this node has started, and that may pass from one task of its slot to the next."""

    plan: ContainerPlan  # of its latest task
    stopped_id: str = ""  # the container's ID, set once it has stopped

    @property
    def emptied_secrets(self) -> Path:
        return _emptied_secrets(self.plan.directory)


class StoppedContainers:
    """The stopped containers that one node keeps for reuse."""

    def __init__(self, env: TaskEnvironment, run: str) -> None:
        self._env = env
        self._run = run  # identifies this process of the node
        self._containers_by_task: dict[str, _StartedContainer] = {}  # keyed by the ID of each task that it was given to
        self._earlier_links = _read_links(env)  # of the containers that earlier processes have left, by their last task
        self._recovered_ids: set[str] = set()  # those containers, once this process has taken them over

    def has_container_of(self, task_id: str) -> bool:
        return task_id in self._containers_by_task or task_id in self._earlier_links

    async def take_over_slot(self, engine: Engine, plan: ContainerPlan) -> tuple[ContainerPlan, ReusedContainer | None]:
        """Return the plan to start, and the container to reuse, if any. Clear the slot of other stopped containers.

        Raises EngineAway, EngineRefused and OSError.
        """
        if not may_reuse_container(plan.task):
            return plan, None
        settings = settings_digest(plan, self._env)
        containers = await self._list_slot_containers(engine, plan.task)
        for container in filter(self._is_left_by_earlier_run, containers):
            self._recover(container, plan)
        kept_by_id = {started.stopped_id: started for started in self._containers_by_task.values()}
        slot_container = kept_by_id.get(containers[0]["Id"]) if containers else None
        reused = None
        if slot_container and compare_container(containers[0]["Labels"], plan, self._env) is Change.NONE:
            reused = await _inspect_for_reuse(engine, slot_container)
        other_containers = containers[1:] if reused else containers
        for container in other_containers:
            # Also a kept container that the user restarted with `docker start`: it belongs to no task.
            if container["State"] == "exited" or container["Id"] in kept_by_id:
                await self._remove_or_set_aside(engine, container, plan)
        if slot_container and reused and self._is_still_kept(slot_container):
            refill_files(slot_container.emptied_secrets, plan.directory / SECRETS_NAME)
            plan_with_ports = attrs.evolve(plan, ports=slot_container.plan.ports)
            slot_container.plan = _mount_through_symlink(plan_with_ports, settings, slot_container.plan.directory)
            slot_container.stopped_id = ""
        else:
            reused = None
            link = links_directory(plan) / plan.task.id
            slot_container = _StartedContainer(_mount_through_symlink(plan, settings, link))
        self._containers_by_task[plan.task.id] = slot_container
        return slot_container.plan, reused

    async def _remove_or_set_aside(self, engine: Engine, container: Json, plan: ContainerPlan) -> None:
        labels = container["Labels"]
        if SETTINGS not in labels or compare_container(labels, plan, self._env) is Change.BY_USER:
            await engine.remove(container["Id"])
            return
        if container["State"] != "exited":
            await engine.signal(container["Id"], "SIGKILL")
        await set_aside(engine, container)

    def _is_left_by_earlier_run(self, container: Json) -> bool:
        """One that was only created does not count, because its `pre_start` steps may not have run."""
        labels = container["Labels"]
        is_own = labels.get(NODE) == self._env.node.id and SETTINGS in labels and container["State"] != "created"
        return is_own and labels.get(RUN) != self._run and container["Id"] not in self._recovered_ids

    def _recover(self, container: Json, plan: ContainerPlan) -> None:
        """Keep a container of an earlier process as if this one had stopped it. `plan` is for the slot's next task."""
        labels = container["Labels"]
        link = Path(labels[LINK])
        earlier_plan = attrs.evolve(plan, directory=link, ports=labelled_ports(labels))
        last_task_id = next((task_id for task_id, other in self._earlier_links.items() if other == link), link.name)
        self._earlier_links.pop(last_task_id, None)
        self._containers_by_task[last_task_id] = _StartedContainer(earlier_plan, container["Id"])
        self._recovered_ids.add(container["Id"])

    def _is_still_kept(self, container: _StartedContainer) -> bool:
        """Whether no other task has taken or discarded the container while the engine was being asked about it."""
        return bool(container.stopped_id) and container in self._containers_by_task.values()

    async def keep_or_remove(
        self, engine: Engine, plan: ContainerPlan, container: str, *, may_keep: bool, gives_up_name: bool
    ) -> None:
        """Keep the container of a finished task for reuse, or remove it. Raises EngineAway and EngineRefused.

        It is kept only with `may_keep`, and not while another container runs in its slot, as in a start-first update.
        With `gives_up_name`, it leaves its name to Docker Compose until its next start.
        """
        started = self._containers_by_task.get(plan.task.id)
        in_slot = []
        if started:
            in_slot = await self._list_slot_containers(engine, plan.task)
        running = [other for other in in_slot if other["State"] in ("running", "paused") and other["Id"] != container]
        if started and may_keep and not running:
            set_aside_emptied(plan.directory / SECRETS_NAME, started.emptied_secrets)
            started.stopped_id = container
            for listed in in_slot:
                if gives_up_name and listed["Id"] == container:
                    await give_up_name(engine, listed)
            return
        await engine.remove(container)
        if running:  # After a failed update, the old container gets its name back.
            await rename_container(engine, running[0]["Id"], running[0]["Labels"])

    async def discard(self, engine: Engine, task_id: str) -> None:
        """Remove a kept container and its link once its last task is deleted. If the engine is away, `down` will."""
        started = self._containers_by_task.pop(task_id, None)
        earlier_link = self._earlier_links.pop(task_id, None)
        with contextlib.suppress(EngineAway, EngineRefused, OSError):
            if started and started not in self._containers_by_task.values():
                _remove_link(started.plan.directory)
                if started.stopped_id:
                    for container in await self._list_containers(engine, {LINK: str(started.plan.directory)}):
                        await engine.remove(container["Id"])
            elif earlier_link is not None:
                for container in await self._list_containers(engine, {LINK: str(earlier_link)}):
                    if container["Id"] in self._recovered_ids:  # A new task has taken it meanwhile.
                        return
                    await engine.remove(container["Id"])
                _remove_link(earlier_link)

    async def _list_slot_containers(self, engine: Engine, task: Task) -> list[Json]:
        """List the slot's containers on all nodes, newest first."""
        return await self._list_containers(engine, {SLOT: slot_key(task)})

    async def _list_containers(self, engine: Engine, labels: Mapping[str, str]) -> list[Json]:
        """List the cluster's containers with these labels, except those that are set aside."""
        containers = await engine.list_containers({CLUSTER: self._env.manifest.id, **labels})
        return [container for container in containers if not is_set_aside(container)]


def _read_links(env: TaskEnvironment) -> dict[str, Path]:
    """Return the node's links, by the ID of the task to whose directory each one points."""
    links = {}
    for node_directory in (env.directory, NodeLayout(env.directory).private):
        for link in node_directory.glob(f"{LINKS_NAME}/*"):
            with contextlib.suppress(OSError):  # It is a directory of emptied secrets.
                links[link.readlink().name] = link
    return links


def _emptied_secrets(link: Path) -> Path:
    """Return the directory that holds a container's emptied secret files between two tasks."""
    return link.with_suffix(".emptied")


def _remove_link(link: Path) -> None:
    shutil.rmtree(_emptied_secrets(link), ignore_errors=True)
    link.unlink(missing_ok=True)


async def _inspect_for_reuse(engine: Engine, stopped_container: _StartedContainer) -> ReusedContainer | None:
    """Return the stopped container for reuse, or None if a resource that it needs is gone or replaced.

    A container that `docker start` has already started is adopted as it is. Returning None gets the service a new
    container, without its files. So an obstacle that may pass, such as a port in use, raises EngineAway,
    EngineRefused or OSError instead.
    """
    try:
        inspected = await engine.inspect(stopped_container.stopped_id)
        for field in _SHARED_NAMESPACES:
            mode, _, peer = (inspected["HostConfig"].get(field) or "").partition(":")
            if mode == "container" and await _is_superseded(engine, peer):
                return None
        plan = stopped_container.plan
        if await has_outdated_mounts(engine, inspected, plan.config, plan.task.spec.container_spec):
            return None
        endpoints = inspected["NetworkSettings"].get("Networks") or {}
        # Check the networks, which `docker compose down` may have removed. Skip `bridge`, whose ID is not stable.
        network_ids = [endpoint.get("NetworkID") for name, endpoint in endpoints.items() if name != "bridge"]
        networks = [await engine.network(id) for id in network_ids if id]
    except EngineRefused as error:
        if error.status == 404:
            return None
        raise
    if not (all(networks) and hidden_directories_exist(inspected)):
        return None
    ports_to_bind = () if inspected["State"]["Running"] else stopped_container.plan.ports
    for port in ports_to_bind:
        if not await wait_for_release(engine, partial(is_free, port.published_port)):
            service_name = stopped_container.plan.task.service_name
            raise OSError(
                f"its stopped container needs port {port.published_port}, which is in use; free the port, or replace "
                f"the container and lose its own files: swarmtui up --force-recreate {service_name}"
            )
    return ReusedContainer(inspected["Id"], inspected["State"]["StartedAt"])


async def _is_superseded(engine: Engine, container: str) -> bool:
    """Whether a newer container runs in this one's slot, as in a start-first update. Raises EngineRefused."""
    inspected = await engine.inspect(container)
    labels = inspected["Config"].get("Labels") or {}
    if SLOT not in labels:
        return False
    running = await engine.list_containers({key: labels[key] for key in (CLUSTER, SLOT)}, status=("running", "paused"))
    return bool(running) and running[0]["Id"] != inspected["Id"]


def _mount_through_symlink(plan: ContainerPlan, settings: str, link: Path) -> ContainerPlan:
    """Point `link` at the task's directory, and return a plan that mounts that directory's files through the link."""
    link.parent.mkdir(parents=True, exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(plan.directory)
    mounts = []
    for mount in plan.config["HostConfig"]["Mounts"]:
        source = Path(mount["Source"])
        if source.is_relative_to(plan.directory):
            mounts.append({**mount, "Source": str(link / source.relative_to(plan.directory))})
        else:
            mounts.append(mount)
    labels = {**plan.config["Labels"], **reuse_labels(plan, settings, link)}
    config = {**plan.config, "Labels": labels, "HostConfig": {**plan.config["HostConfig"], "Mounts": mounts}}
    return attrs.evolve(plan, directory=link, config=config)
