"""Parses a service's limits and reservations, from `deploy.resources` or short keys such as `mem_limit`."""

from collections.abc import Callable
from typing import Any

from swarmtui.objects.quantities import parse_memory_bytes, parse_nano_cpus
from swarmtui.objects.specs import ResourceRequirements, Resources
from swarmtui.parsing.tables import FileTable, as_integer

PIDS_MAX = 4 * 1024 * 1024  # the maximum on Linux


def parse_pids(value: str | int) -> int:
    """Parse a limit on processes and threads. 0, or Compose's -1, means no limit."""
    return 0 if str(value) == "-1" else as_integer(value, 0, PIDS_MAX)


def read_resources(service: FileTable, deploy: FileTable) -> ResourceRequirements:
    resources = deploy.table("resources", ("limits", "reservations"))
    limits = resources.table("limits", ("cpus", "memory", "pids"), ("devices",))
    reservations = resources.table("reservations", ("cpus", "memory", "devices"), ("pids", "generic_resources"))

    def read_limit(key: str, service_key: str, parse: Callable[[Any], int]) -> int:
        """Read a limit that may be given as `key` under `limits`, or as `service_key` on the service. 0 means none."""
        amount = limits.read(key, parse, 0)
        short_amount = service.read(service_key, parse, 0)
        if amount and short_amount and amount != short_amount:
            service.refuse(service_key, f"differs from deploy.resources.limits.{key}", "keep one")
        return amount or short_amount

    return ResourceRequirements(
        limits=Resources(
            nano_cpus=read_limit("cpus", "cpus", parse_nano_cpus),
            memory_bytes=read_limit("memory", "mem_limit", parse_memory_bytes),
            pids=read_limit("pids", "pids_limit", parse_pids),
        ),
        reservations=Resources(
            nano_cpus=reservations.read("cpus", parse_nano_cpus, 0),
            memory_bytes=reservations.read("memory", parse_memory_bytes, 0),
        ),
    )
