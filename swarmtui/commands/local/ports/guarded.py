"""Tells whether a port's holder keeps this project's tasks out by itself, so that nothing needs to be refused."""

from swarmtui.datadir.host_info import is_same_directory, running_host
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.platforms import IS_LINUX
from swarmtui.version import OLDER, compare_versions
lazy from swarmtui.commands.framework.machine_api import Machine

FIRST_RELEASE_THAT_REFUSES_CHECKOUTS = "0.20.0"


def refuses_our_tasks(machine: Machine, holder: PortHolder) -> bool:
    """Whether the holder is a host that refuses other checkouts (`host.network.guard`), and that can see this one."""
    directory = holder.cluster if holder.is_host and IS_LINUX else None
    host = running_host(directory) if directory is not None else None
    if directory is None or host is None:
        return False
    if compare_versions(host.version, FIRST_RELEASE_THAT_REFUSES_CHECKOUTS) == OLDER:
        return False
    # A cluster that is not listed has another state directory, or is temporary.
    is_listed = any(is_same_directory(cluster.directory, directory) for cluster in machine.clusters())
    return is_listed and not machine.manifest(directory).is_temporary
