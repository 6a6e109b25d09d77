"""Finds what listens on a port that a test's tasks may still use.

A service whose port is in its source code, or is a library's default, still connects to the old port. The development
cluster refuses it (`host.network.guard`). Any other listener would serve it.
"""

import errno
from pathlib import Path

from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.datadir.host_info import is_same_directory, running_host
from swarmtui.datadir.temporary_clusters import is_test_of, project_directory
from swarmtui.engine.virtual_machine import has_local_bridge
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.platforms.ports import bind_error
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.util import loopback
from swarmtui.version import OLDER, compare_versions
lazy from swarmtui.commands.framework.machine_api import Machine

FIRST_GUARDING_RELEASE = "0.8.0"


async def unguarded_listener(place: Place, machine: Machine, port: int, file: ClusterFile, project: Path) -> str:
    """Describe the program that would serve the file's tasks at this port, or return "" if there is none.

    A listener is harmless if it is guarded, which means that its host recognizes and refuses the tasks of a test, or if
    it belongs to another test.
    """
    if all(bind_error(address, port) != errno.EADDRINUSE for address in loopback.ADDRESSES):
        return ""
    holder = machine.find_port_holder(port)
    if _is_guarded(place, machine, holder, project) and await _are_tasks_visible(place, file):
        return ""
    if _belongs_to_test(machine, holder):
        return ""
    return holder.describe()


async def _are_tasks_visible(place: Place, file: ClusterFile) -> bool:
    """Whether a host can tell the tasks' connections from others. Without a local bridge, containers use a relay."""
    if not any(spec.task_template.is_container for spec in file.services.values()):
        return True
    return bool(await ask_engine(place, has_local_bridge))


def _belongs_to_test(machine: Machine, holder: PortHolder) -> bool:
    """Whether the holder is another temporary cluster. It has no data to lose, and tests may run in parallel."""
    try:
        return holder.cluster is not None and machine.manifest(holder.cluster).is_temporary
    except CommandFailed:
        return False


def _is_guarded(place: Place, machine: Machine, holder: PortHolder, project: Path) -> bool:
    """Whether the holder is a host that refuses the tasks of this project's temporary clusters."""
    directory = holder.cluster if holder.is_host else None
    host = running_host(directory) if directory is not None else None
    if directory is None or host is None or compare_versions(host.version, FIRST_GUARDING_RELEASE) == OLDER:
        return False
    # A cluster that is not listed here has another state directory, so it does not find the temporary clusters.
    if not any(is_same_directory(cluster.directory, directory) for cluster in machine.clusters()):
        return False
    manifest = machine.manifest(directory)
    return not manifest.is_temporary and is_test_of(
        project_directory(directory, manifest), project, place.working_directory
    )
