"""Finds the processes that would now get other variables, or another program, than when they started."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.environment import TaskEnvironment, read_inherited
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.inheritance import InheritanceRecord, changed_names, read_record
from swarmtui.agent.task.programs import find_changed_programs
from swarmtui.client.targets import has_process
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.datadir.layout import Layout
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
lazy from swarmtui.client.cluster import Cluster

NAMES_SHOWN_MAX = 5


def find_outdated_processes(
    cluster: Cluster, services: Iterable[Service], tasks: Iterable[Task], shell: Mapping[str, str]
) -> dict[str, str]:
    """Return why each service's processes are outdated, by its name. A reason names variables, but no values.

    A job's run is left to end. A task that has yet to start reads its variables again before it does.
    """
    manifest = cluster.manifest
    layout = Layout(cluster.directory)
    nodes = {node.id: node for node in manifest.nodes}
    by_id = {service.id: service for service in services if not service.is_job}
    reasons: dict[str, str] = {}
    for task, old in read_running_processes(cluster, tasks):
        if task.service_id not in by_id or task.service_name in reasons:
            continue
        node = nodes[task.node_id]
        environment = TaskEnvironment(manifest, node, layout.node(node.name).directory, shell)
        try:
            new = InheritanceRecord.of(read_inherited(task.spec, environment), task.id)
        except TaskRejected as error:
            raise CommandFailed(str(error)) from None
        if reason := why_outdated(by_id[task.service_id], environment.base, old, new):
            reasons[task.service_name] = reason
    return reasons


def read_running_processes(cluster: Cluster, tasks: Iterable[Task]) -> Iterator[tuple[Task, InheritanceRecord]]:
    """Yield those of the tasks that run as processes on this machine, each with what it has inherited."""
    layout = Layout(cluster.directory)
    node_names = {node.id: node.name for node in cluster.manifest.nodes}
    for task in tasks:
        if task.spec.is_container or task.node_id not in node_names or not (has_process(task) and is_runnable(task)):
            continue
        if record := read_record(TaskDirectory(layout.node(node_names[task.node_id]).tasks, task.id).path):
            yield task, record


def why_outdated(service: Service, base: Path, old: InheritanceRecord, new: InheritanceRecord) -> str:
    """Say how a process that starts now differs from one that runs, or return "". `base` is the project's directory."""
    if names := changed_names(old, new):
        shown = names.difference(old.private_names, new.private_names)
        return f"its variables have changed ({list_names(shown)})" if shown else "its variables have changed"
    if old.path == new.path:
        return ""
    programs = find_changed_programs({service.name: service.spec}, base, old.path, new.path)
    return f"its command now resolves to {programs[service.name]}" if programs else ""


def list_names(names: Collection[str]) -> str:
    shown = sorted(names)[:NAMES_SHOWN_MAX]
    if len(names) > NAMES_SHOWN_MAX:
        shown.append(f"and {len(names) - NAMES_SHOWN_MAX} more")
    return ", ".join(shown)
