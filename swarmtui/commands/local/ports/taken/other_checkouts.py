"""Finds the settings that lead to another checkout of the same repository, and so perhaps to its database."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import trio
from msgspec import Struct

from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.inherited import inherited_variables
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS, settings_with_local_ports
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import PublishMode, TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.util.git import place_in_repository
from swarmtui.util.prose import join_names
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.inspection.port_lookup import find_holding_task

ANSWER_TIMEOUT_S = 2.0  # for the other cluster, which may be suspended


class OtherCheckout(Struct, frozen=True):
    """Another checkout that holds a port."""

    checkout: Path
    bound_by: str = ""  # its service whose program listens there itself, if it is not forwarded
    command: tuple[str, ...] = ()  # of that program


class SharedPort(Struct, frozen=True):
    """A setting of `service` that has a port of another checkout."""

    service: str
    setting: str
    port: int
    holder: OtherCheckout
    may_change_data: bool  # false if only the health check has the port


async def find_shared_ports(
    place: Place, machine: Machine, project: LoadedProject, services: Iterable[ServiceSpec]
) -> list[SharedPort]:
    """Look at the settings with which these services of the project would start."""
    if project.file is None or project.selection is None:
        return []
    others = _other_running_clusters(machine, project)
    if not others:
        return []
    inherited = inherited_variables(project.file, project.env_file.parent, place.environment)
    table = project.ports.table if project.ports is not None else NO_MOVED_PORTS
    uses = []
    for spec in services:
        variables = table.with_new_variables(spec.task_template, inherited)
        without_check = set(settings_with_local_ports(spec, variables, with_health_check=False))
        for port, setting in settings_with_local_ports(spec, variables):
            uses.append((spec.name, setting, port, (port, setting) in without_check))
    holders = await _find_holders(machine, project.base, others, {port for _, _, port, _ in uses})
    return [
        SharedPort(name, setting, port, holders[port], may_change_data)
        for name, setting, port, may_change_data in uses
        if port in holders
    ]


def describe_shared_ports(shared_ports: Sequence[SharedPort]) -> list[str]:
    """Return a note for each setting that did not cause a refusal. It shows no value, which may hold a password."""
    groups: dict[tuple[str, Path], list[SharedPort]] = {}
    for shared in shared_ports:
        groups.setdefault((shared.setting, shared.holder.checkout), []).append(shared)
    notes = []
    for (setting, checkout), group in groups.items():
        names = join_names(sorted({shared.service for shared in group}))
        effect = "use that checkout's data, as you have asked"
        if not any(shared.may_change_data for shared in group):
            effect = "count as healthy because of that checkout's server; have it use $PORT"
        notes.append(f"{setting} has a port of the other checkout in {checkout}, so {names} may {effect}")
    return notes


async def find_checkout_holders(
    machine: Machine, project: LoadedProject, ports: Collection[int]
) -> Mapping[int, OtherCheckout]:
    """Return those of the ports that another checkout of the project holds."""
    return await _find_holders(machine, project.base, _other_running_clusters(machine, project), ports)


def _other_running_clusters(machine: Machine, project: LoadedProject) -> list[Path]:
    running = (cluster.directory for cluster in machine.clusters() if cluster.running)
    return [directory for directory in running if not is_same_directory(directory, project.directory)]


async def _find_holders(
    machine: Machine, base: Path, others: Sequence[Path], ports: Collection[int]
) -> Mapping[int, OtherCheckout]:
    """Return the ports that a checkout of the project in `base` holds. `others` are the running `.swarmtui/`."""
    if not others:
        return {}
    clusters_at = {port: machine.find_port_holder(port).cluster for port in ports if await machine.is_port_open(port)}
    place = place_in_repository(base) if clusters_at else ""
    if not place:
        return {}
    holders = {}
    for directory in others:
        held_ports = [port for port, holder in clusters_at.items() if holder and is_same_directory(holder, directory)]
        unknown_ports = [port for port, holder in clusters_at.items() if holder is None]
        if not (held_ports or unknown_ports) or place_in_repository(directory.parent) != place:
            continue
        tasks = await _running_tasks(machine, directory)
        for port in held_ports:
            holders[port] = _describe_holder(directory.parent, port, tasks)
        for port in _published_by_engine(tasks).intersection(unknown_ports):
            holders[port] = OtherCheckout(directory.parent)
    return holders


async def _running_tasks(machine: Machine, directory: Path) -> list[Task]:
    with trio.move_on_after(ANSWER_TIMEOUT_S), suppress(ExpectedError):
        async with machine.connect(directory) as cluster:
            return [task for task in await cluster.tasks.list() if task.status.state is TaskState.RUNNING]
    return []


def _describe_holder(checkout: Path, port: int, tasks: Sequence[Task]) -> OtherCheckout:
    processes = {task.status.pid: task for task in tasks if not task.spec.is_container}
    task = processes.get(find_holding_task(port, processes))
    if task is None:
        return OtherCheckout(checkout)
    return OtherCheckout(checkout, task.service_name, task.spec.container_spec.args)


def _published_by_engine(tasks: Sequence[Task]) -> set[int]:
    configs = (config for task in tasks for config in task.ports)
    return {config.published_port for config in configs if config.publish_mode is PublishMode.HOST}
