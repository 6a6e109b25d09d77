"""Lists what a temporary cluster would share with other programs, and describes the list with its remedies.

The list is made before any task starts. It is one warning, or a refusal if the start is strict.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path

import attrs

from swarmtui.client.start_protocol import StartRequest
from swarmtui.commands.framework.command import Context
from swarmtui.commands.temporary.databases import reachable_databases
from swarmtui.commands.temporary.old_port_holders import unguarded_listener
from swarmtui.commands.temporary.redis import spared_redis_files
from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.objects.moved_ports.table import settings_with_local_ports
from swarmtui.project.cluster_file import ClusterFile


@attrs.frozen(kw_only=True)
class TemporaryPlan:
    """What a temporary cluster is about to run."""

    file: ClusterFile  # with its new ports
    directory: Path  # the project's
    dot_env: Mapping[str, str]
    replaced_ports: Mapping[int, str]  # the old ports, each with its service's name
    unstarted_ports: Mapping[int, str]  # the same for the services that the test does not start


@attrs.frozen
class SharedPort:
    number: int
    problem: str  # why a task may use it, and what listens there


@attrs.frozen
class Shared:
    """The ports and the paths of databases that a test would share with other programs."""

    ports: tuple[SharedPort, ...]
    databases: tuple[str, ...]

    @property
    def port_numbers(self) -> list[int]:
        return [port.number for port in self.ports]


async def list_shared(context: Context, plan: TemporaryPlan, accepted_ports: Collection[int]) -> Shared:
    """Return the databases and the other programs' ports that the tasks could reach, without the user's exceptions."""
    ports = []
    for number, reason in _reasons_to_use_ports(plan).items():
        if number in accepted_ports:
            continue
        if listener := await unguarded_listener(context, number, plan.file, plan.directory):
            ports.append(SharedPort(number, f"{reason}, which is taken by {listener}"))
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


def describe_shared(shared: Shared, request: StartRequest, plan: TemporaryPlan) -> str:
    """Return one line for each entry of the list, followed by the remedies."""
    lines = [port.problem for port in shared.ports]
    lines += [f"a test can change {path}" for path in shared.databases]
    if shared.ports:
        lines.append(
            "a service that uses such a port can change the data there, so stop what listens on it; "
            f"if no service uses it, {_how_to_accept(shared, request)}"
        )
    if shared.databases:
        lines.append(
            f"the test's tasks share files with {plan.directory}, so keep each database in a volume; "
            f"if no task opens it, or a test may change it, {_how_to_allow(shared, request, plan)}"
        )
    strict = "swarmtui_strict = true" if request.is_for_fixture else "strict=True"
    if request.strict:
        lines.insert(0, f"the test would share data with other programs, and {strict} refuses that:")
    else:
        lines.append(f"to refuse such a start, set {strict}")
    return "\n".join(lines)


def _how_to_accept(shared: Shared, request: StartRequest) -> str:
    if request.is_for_fixture:
        return f"add {' '.join(map(str, shared.port_numbers))} to swarmtui_accept_ports in pytest's settings"
    return f"pass accept_ports={[*request.accept_ports, *shared.port_numbers]!r}"


def _how_to_allow(shared: Shared, request: StartRequest, plan: TemporaryPlan) -> str:
    """Name each database, because "." would also let containers start on every database mounted from the project."""
    paths = [*plan.file.allow_volumes, *shared.databases]
    if request.is_for_fixture:
        return f"add `x-swarmtui: {{allow_volumes: {paths!r}}}` to a Compose file in swarmtui_files"
    return f"pass allow_volumes={paths!r}"
