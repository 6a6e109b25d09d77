"""Finds the ports that a service's program or its container engine must bind, and that another program holds."""

from collections.abc import Collection
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import trio

from swarmtui.client.targets import has_process
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.cluster.waiting.polling import POLL_S
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.addresses import slot_ports
from swarmtui.objects.fixed_ports import fixed_target_port, is_bound_directly
from swarmtui.objects.port_waits import PORT_TAKEN_TIMEOUT_S
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util import loopback
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.engine.labels import CLUSTER, SERVICE
lazy from swarmtui.engine.virtual_machine import wait_for_release
lazy from swarmtui.platforms.task_labels import read_mark

if TYPE_CHECKING:
    from swarmtui.engine.api import Engine

_LOOPBACK_ADDRESSES = ("", "0.0.0.0", loopback.IPV4)  # a port at these clashes with a listener on 127.0.0.1


def bound_ports(spec: ServiceSpec) -> list[int]:
    """Return the TCP ports on this machine that the service must bind without swarmtui's proxy."""
    configs = [config for config in spec.endpoint_spec.ports if config.protocol == "tcp" and not config.published_range]
    if not spec.task_template.is_container:
        return [*filter(None, map(fixed_target_port, configs)), *slot_ports(spec)]
    direct = (config for config in configs if is_bound_directly(config) and config.address in _LOOPBACK_ADDRESSES)
    return [config.published_port for config in direct if config.published_port]


async def find_taken_bound_ports(
    place: Place, machine: Machine, project: LoadedProject, services: Collection[ServiceSpec]
) -> list[TakenPort]:
    held = [(spec, port) for spec in services for port in bound_ports(spec) if machine.is_port_taken(port)]
    if not held:
        return []
    started_names = await _services_with_process(machine, project)
    taken_ports = []
    for spec, port in held:
        # The holder may be a started service's own, though outside the cluster, like the container of a `docker run`.
        if spec.name in started_names:
            continue
        holder = machine.find_port_holder(port, loopback.IPV4)
        if not await _is_own(place, project, spec, holder) and await _stays_taken(place, machine, spec, port):
            taken_ports.append(TakenPort(spec.name, port, holder))
    return taken_ports


async def _services_with_process(machine: Machine, project: LoadedProject) -> set[str]:
    if project.existing_cluster is not None and machine.is_running(project.directory):
        with suppress(ExpectedError):
            async with machine.connect(project.directory) as cluster:
                return {task.service_name for task in await cluster.tasks.list() if has_process(task)}
    return set()


async def _is_own(place: Place, project: LoadedProject, spec: ServiceSpec, holder: PortHolder) -> bool:
    """Whether the holder belongs to the project's cluster. One that has outlived a crash is stopped at the start."""
    if holder.cluster is not None:
        return is_same_directory(holder.cluster, project.directory)
    former = project.former_cluster
    manifest = former.manifest if former is not None else project.existing_cluster
    if manifest is None:
        return False
    if spec.task_template.is_container:
        return bool(await ask_engine(place, partial(_runs_container, manifest.id, spec.name)))
    return bool(holder.pid) and read_mark(holder.pid).startswith(f"{manifest.id}/")


async def _runs_container(cluster_id: str, service: str, engine: Engine) -> bool:
    return bool(await engine.list_containers({CLUSTER: cluster_id, SERVICE: service}, status=("running", "paused")))


async def _stays_taken(place: Place, machine: Machine, spec: ServiceSpec, port: int) -> bool:
    """The holder may be exiting, and an engine in a VM releases a port some seconds after its container."""

    def is_free() -> bool:
        return not machine.is_port_taken(port)

    if spec.task_template.is_container:
        await ask_engine(place, partial(wait_for_release, is_free=is_free))
    with trio.move_on_after(PORT_TAKEN_TIMEOUT_S):
        while not is_free():  # noqa: ASYNC110  (no event tells of a closed port)
            await trio.sleep(POLL_S)
    return not is_free()
