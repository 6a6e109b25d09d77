"""Finds the project's ports that another cluster holds, and says how to run both."""

from collections.abc import Iterable
from pathlib import Path

from swarmtui.commands.framework.typed_command import TypedCommand
from swarmtui.commands.local.ports.taken.port import TakenPort
from swarmtui.inspection.port_holder import PortHolder
from swarmtui.objects.fixed_ports import auto_port_hint, fixed_target_port
from swarmtui.objects.specs import PortConfig, ServiceSpec
lazy from swarmtui.commands.framework.machine_api import Machine

PLAIN_UP = TypedCommand("up")


async def find_other_cluster(machine: Machine, port: int, directory: Path) -> PortHolder | None:
    """Return the port's holder if that belongs to another cluster than the one in this `.swarmtui/`."""
    if not await machine.is_port_open(port):
        return None
    holder = machine.find_port_holder(port)
    return None if holder.cluster is None or holder.belongs_to(directory) else holder


async def find_taken_by_clusters(machine: Machine, services: Iterable[ServiceSpec], directory: Path) -> list[TakenPort]:
    """Return the services' TCP ports that another cluster holds than the one in this `.swarmtui/`. Skip ranges."""
    taken_ports = []
    for spec in services:
        for config in _single_tcp_ports(spec):
            holder = await find_other_cluster(machine, config.published_port, directory)
            if holder is not None:
                taken_ports.append(TakenPort(spec.name, config.published_port, holder))
    return taken_ports


def _single_tcp_ports(spec: ServiceSpec) -> list[PortConfig]:
    return [config for config in spec.endpoint_spec.ports if config.protocol == "tcp" and not config.published_range]


def other_cluster_advice(
    taken: TakenPort, spec: ServiceSpec, *, is_running: bool, typed: TypedCommand = PLAIN_UP
) -> str:
    """`spec` has the port."""
    config = next(config for config in _single_tcp_ports(spec) if config.published_port == taken.port)
    run_both = free_ports_advice(is_running=is_running, typed=typed)
    return f"{auto_port_hint(config)}, and {run_both}" if fixed_target_port(config) else run_both


def free_ports_advice(*, is_running: bool, typed: TypedCommand = PLAIN_UP) -> str:
    """`is_running` is about the command's own cluster, whose ports can change only while it is stopped."""
    command = typed.with_options(options=["--free-ports"])
    if is_running:
        command = f"{TypedCommand('down', global_words=typed.global_words).with_options()} && {command}"
    return f"give this project its own ports with: {command}"
