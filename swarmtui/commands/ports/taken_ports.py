"""Finds the project's ports that another cluster holds, and says how to run both."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from msgspec import Struct

from swarmtui.commands.framework.command import Context
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.objects.fixed_ports import auto_port_hint, fixed_target_port
from swarmtui.objects.specs import PortConfig, ServiceSpec


class TakenPort(Struct, frozen=True):
    """A published port of `service`. `holder` is the project directory of the other cluster."""

    service: str
    config: PortConfig
    holder: Path

    def __str__(self) -> str:
        return f"port {self.config.published_port} of {self.service} is taken by the cluster in {self.holder}"

    def advice(self, *, is_running: bool, first_step: str) -> str:
        """`first_step` is what the service's callers need before its port can move, or ""."""
        stop_other = f"stop that cluster with: swarmtui down --cluster {shlex.quote(str(self.holder))}"
        run_both = free_ports_advice(is_running=is_running)
        if first_step:
            run_both = f"{first_step}, and then {run_both}"
        if fixed_target_port(self.config):
            run_both = f"{auto_port_hint(self.config)}, and {run_both}"
        return f"{run_both}; or {stop_other}"


def free_ports_advice(*, is_running: bool) -> str:
    """`is_running` is about the command's own cluster, whose ports can change only while it is stopped."""
    command = "swarmtui down && swarmtui up --free-ports" if is_running else "swarmtui up --free-ports"
    return f"give this project its own ports with: {command}"


async def other_cluster_at(context: Context, port: int, directory: Path) -> Path | None:
    """Return the project directory of the cluster that holds the port, unless it is the one in this `.swarmtui/`."""
    if not await context.machine.is_port_open(port):
        return None
    holder = context.machine.cluster_at_port(port)
    return None if holder is None or is_same_directory(holder, directory) else holder.parent


async def find_taken_ports(context: Context, services: Iterable[ServiceSpec], directory: Path) -> list[TakenPort]:
    """Return the services' fixed TCP ports that another cluster holds than the one in this `.swarmtui/`."""
    taken_ports = []
    for spec in services:
        for config in spec.endpoint_spec.ports:
            if config.published_range or config.protocol != "tcp":
                continue
            if holder := await other_cluster_at(context, config.published_port, directory):
                taken_ports.append(TakenPort(spec.name, config, holder))
    return taken_ports


def dependents_of(name: str, services: Iterable[ServiceSpec]) -> list[ServiceSpec]:
    return [spec for spec in services if any(dependency.service == name for dependency in spec.depends_on)]


def dependencies_among(services: Mapping[str, ServiceSpec], dependents: Collection[ServiceSpec]) -> list[ServiceSpec]:
    """Return those of the `services` on which one of the `dependents` depends, sorted by name."""
    return [services[name] for name in sorted(services) if dependents_of(name, dependents)]
