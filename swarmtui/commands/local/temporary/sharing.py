"""Lists what a temporary cluster would share with other programs. `sharing_text` describes the list.

The list is made before any task starts. It is a refusal, or one warning if the start is not strict.
"""

from collections.abc import Collection, Mapping
from pathlib import Path

import attrs

from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.taken.port import dependents_of
from swarmtui.commands.local.temporary.databases import reachable_databases
from swarmtui.commands.local.temporary.old_port_holders import unguarded_listener
from swarmtui.commands.local.temporary.redis import spared_redis_files
from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.objects.moved_ports.table import settings_with_local_ports
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.commands.framework.machine_api import Machine

WEB = "web"


@attrs.frozen(kw_only=True)
class TemporaryPlan:
    """What a temporary cluster is about to run."""

    file: ClusterFile  # with its new ports
    file_with_old_ports: ClusterFile
    paths: tuple[Path, ...]  # the project's files
    directory: Path  # the project's
    dot_env: Mapping[str, str]
    replaced_ports: Mapping[int, str]  # the old ports, each with its service's name
    unstarted_ports: Mapping[int, str]  # the same for the services that the test does not start


@attrs.frozen
class SharedPort:
    number: int
    problem: str  # why a task may use it, and what listens there
    is_declared: bool  # the project has a service for it
    is_likely_used: bool


@attrs.frozen
class Shared:
    """The ports and the paths of databases that a test would share with other programs."""

    ports: tuple[SharedPort, ...]
    databases: tuple[str, ...]

    @property
    def port_numbers(self) -> list[int]:
        return [port.number for port in self.ports]

    @property
    def to_refuse(self) -> Shared:
        """The entries for which a strict start is refused."""
        return Shared(tuple(port for port in self.ports if port.is_likely_used), self.databases)

    def __bool__(self) -> bool:
        return bool(self.ports or self.databases)


async def list_shared(place: Place, machine: Machine, plan: TemporaryPlan, accepted_ports: Collection[int]) -> Shared:
    """Return the databases and the other programs' ports that the tasks could reach, without the user's exceptions."""
    ports = []
    for number, reason in _reasons_to_use_ports(plan).items():
        if number in accepted_ports:
            continue
        if listener := await unguarded_listener(place, machine, number, plan.file, plan.directory):
            is_declared = number in plan.replaced_ports or number in plan.unstarted_ports
            problem = f"{reason}, which is taken by {listener}"
            ports.append(SharedPort(number, problem, is_declared, is_likely_used(number, plan)))
    databases = reachable_databases(plan.file, plan.directory, spared_redis_files(plan.file, plan.directory))
    return Shared(tuple(ports), tuple(databases))


def _reasons_to_use_ports(plan: TemporaryPlan) -> dict[int, str]:
    """Return the ports that a task may connect to, though the cluster does not serve them. The replaced come first."""
    reasons = {}
    for port, service in sorted(plan.replaced_ports.items()):
        reasons[port] = f"{service} has a new port instead of {port}"
    for port, service in sorted(plan.unstarted_ports.items()):
        reasons.setdefault(port, f"the test does not start {service}, but a service can reach its port {port}")
    for name, spec in plan.file.services.items():
        inherited = plan.dot_env if reads_dot_env(spec) else {}
        for port, setting in settings_with_local_ports(spec, inherited, with_health_check=False):
            reasons.setdefault(port, f"{setting} of {name} has the local port {port}")
    return reasons


def is_likely_used(port: int, plan: TemporaryPlan) -> bool:
    """Whether a task may well connect to the port. Only browsers call `web`, unless a service depends on it.

    A setting that has the address of `web` does not count, because it gets the new port.
    """
    if plan.replaced_ports.get(port, plan.unstarted_ports.get(port)) != WEB:
        return True
    return bool(dependents_of(WEB, plan.file_with_old_ports.services.values()))
