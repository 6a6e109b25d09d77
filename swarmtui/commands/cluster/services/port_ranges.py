"""Chooses a free port where the file gives a range, and lets the container engine bind privileged ports."""

import errno
import itertools
import random
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

import attrs

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.objects.fixed_ports import fixed_target_port, has_one_task
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ANY_PORT, EPHEMERAL_PORTS, EndpointSpec, PortConfig, ServiceSpec
from swarmtui.objects.states import PublishMode
from swarmtui.platforms.ports import bind_error
from swarmtui.project.compose.ports import port_conflicts
from swarmtui.util import loopback

PRIVILEGED_PORT_MAX = 1023
PROCESS_PORTS_SPREAD = 2_500  # a search skips up to this many ports, which keeps it below the ephemeral range

Probe = Callable[[PortConfig], int]
"""Tries to bind the published port and returns the errno, or 0."""


def refuse_port_conflicts(services: Mapping[str, ServiceSpec]) -> None:
    if conflicts := port_conflicts(services):
        raise CommandFailed("\n".join(conflicts))


async def with_chosen_ports(context: Context, wanted_specs: Mapping[str, ServiceSpec]) -> Mapping[str, ServiceSpec]:
    chosen_specs, notes = await plan_ports(context, wanted_specs)
    for text in notes:
        context.out.show(Note(text))
    return chosen_specs


async def plan_ports(
    context: Context, wanted_specs: Mapping[str, ServiceSpec], existing: Sequence[Service] | None = None
) -> tuple[dict[str, ServiceSpec], list[str]]:
    """Return the result of `choose_ports` for this cluster and machine. Nothing is written or shown."""
    if not any(port.published_range or _is_privileged(port) for port in _ports_of_specs(wanted_specs.values())):
        return dict(wanted_specs), []
    if existing is None:
        existing = (await fetch(context, "service", consistent=True)).services
    published = (await context.cluster.host.report()).published
    unbindable_ports = {port.port for port in published if port.trouble and not port.listening}
    return choose_ports(wanted_specs, existing, unbindable_ports, _bind_errno, random.randrange(PROCESS_PORTS_SPREAD))


def choose_ports(
    wanted_specs: Mapping[str, ServiceSpec],
    existing: Sequence[Service],
    in_use: Collection[int],
    probe: Probe,
    skip: int = 0,
) -> tuple[dict[str, ServiceSpec], list[str]]:
    """Return the services with their ports chosen, and notes for the user.

    An earlier choice is kept, unless the file now gives that port to another service or another program holds it
    (`in_use`). For a process with `0:auto`, the search skips the first `skip` ports, so that clusters that start at the
    same moment choose different ports.
    """
    taken_ports = {_port_key(port) for port in _ports_of_specs(wanted_specs.values()) if not port.published_range}
    taken_ports |= {(fixed_target_port(port), port.protocol) for port in _ports_of_specs(wanted_specs.values())}
    taken_ports |= {(number, "tcp") for number in in_use}
    cluster_ports = {_port_key(port) for port in _ports_of_specs(service.spec for service in existing)}
    earlier_ports = {service.name: (service.file_spec or service.spec).endpoint_spec.ports for service in existing}
    chosen_specs = {}
    notes = []
    for name, spec in wanted_specs.items():
        ports = []
        for port in spec.endpoint_spec.ports:
            if port.published_range:
                earlier_choices = (
                    old for old in earlier_ports.get(name, ()) if old == _with_published_port(port, old.published_port)
                )
                free_ports = (
                    candidate
                    for candidate in _candidate_ports(port, skip)
                    if _port_key(candidate) not in cluster_ports and not probe(candidate)
                )
                candidates = itertools.chain(earlier_choices, free_ports)
                usable = (candidate for candidate in candidates if _port_key(candidate) not in taken_ports)
                # If the whole range is taken, choose its first port, which is later reported as being in use.
                choice = next(usable, _with_published_port(port, port.published_port))
                taken_ports.add(_port_key(choice))
                if choice.published_range or not port.target_port:
                    target = f"port {port.target_port}" if port.target_port else "$PORT"
                    notes.append(f"{name}: {target} is published at {choice.published_port}")
            else:
                choice, warnings = _choose_publisher(name, spec, port, probe)
                notes += warnings
            ports.append(choice)
        chosen_specs[name] = attrs.evolve(spec, endpoint_spec=EndpointSpec(tuple(ports)))
    return chosen_specs, notes


def choose_publishers(spec: ServiceSpec) -> tuple[ServiceSpec, list[str]]:
    """Let the container engine publish the ports that we may not bind. Return the service and notes for the user.

    Unlike `choose_ports`, this changes no port's number.
    """
    ports = []
    notes = []
    for port in spec.endpoint_spec.ports:
        choice, warnings = _choose_publisher(spec.name, spec, port, _bind_errno)
        ports.append(choice)
        notes += warnings
    return attrs.evolve(spec, endpoint_spec=EndpointSpec(tuple(ports))), notes


def _choose_publisher(name: str, spec: ServiceSpec, port: PortConfig, probe: Probe) -> tuple[PortConfig, list[str]]:
    """Return the port, in host mode if only the engine may bind it, and a warning if the engine cannot serve it."""
    if not _is_privileged(port) or probe(port) != errno.EACCES:
        return port, []
    if has_one_task(spec):
        return attrs.evolve(port, publish_mode=PublishMode.HOST), []
    warning = (
        f"{name}: only the container engine may listen on port {port.published_port}, and it serves one "
        f"container; run one replica, or publish a port above {PRIVILEGED_PORT_MAX}"
    )
    return port, [warning]


def _candidate_ports(port: PortConfig, skip: int) -> Iterable[PortConfig]:
    """Yield the port at each number that it may be published at, best first.

    A container's port without a published number prefers its own number, and falls back to the ephemeral ones.
    """
    preferred = [port.published_port] if port.published_range == ANY_PORT else []
    first, last = EPHEMERAL_PORTS if preferred else port.published_range
    if port.published_range == EPHEMERAL_PORTS and port.publish_mode is PublishMode.UNSET:
        first += skip
    return (_with_published_port(port, number) for number in itertools.chain(preferred, range(first, last + 1)))


def _with_published_port(port: PortConfig, number: int) -> PortConfig:
    """Publish the port at `number`. Drop its range if that is its first choice, as in specs stored by 0.5.0."""
    if number == port.published_port:
        return attrs.evolve(port, published_range=())
    return attrs.evolve(port, published_port=number)


def _ports_of_specs(specs: Iterable[ServiceSpec]) -> list[PortConfig]:
    return [*spec.endpoint_spec.ports for spec in specs]


def _port_key(port: PortConfig) -> tuple[int, str]:
    return port.published_port, port.protocol


def _is_privileged(port: PortConfig) -> bool:
    return port.publish_mode is PublishMode.INGRESS and port.published_port <= PRIVILEGED_PORT_MAX


def _bind_errno(port: PortConfig) -> int:
    error = bind_error(port.address or loopback.IPV4, port.published_port, port.protocol)
    # For a host-mode port only "in use" counts: the container engine binds it, and may have more privileges.
    return 0 if port.publish_mode is PublishMode.HOST and error != errno.EADDRINUSE else error
