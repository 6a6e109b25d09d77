"""Reads a container's resource usage from the engine's statistics."""

from collections.abc import Mapping
from typing import Any

from swarmtui.inspection.usage import Usage


def read_usage(stats: Mapping[str, Any], at: float) -> Usage:
    """Parse a sample. As in `docker stats`, memory excludes inactive file cache (cgroups v1 and v2)."""
    memory = stats.get("memory_stats") or {}
    details = memory.get("stats") or {}
    inactive_bytes = details.get("total_inactive_file", details.get("inactive_file", 0))
    disk = (stats.get("blkio_stats") or {}).get("io_service_bytes_recursive") or ()
    networks = (stats.get("networks") or {}).values()
    return Usage(
        at,
        cpu_s=(stats.get("cpu_stats") or {}).get("cpu_usage", {}).get("total_usage", 0) / 1e9,
        memory_bytes=max(0, memory.get("usage", 0) - inactive_bytes),
        read_bytes=sum(entry["value"] for entry in disk if entry["op"].lower() == "read"),
        written_bytes=sum(entry["value"] for entry in disk if entry["op"].lower() == "write"),
        processes=(stats.get("pids_stats") or {}).get("current", 0),
        network_bytes=(
            sum(network["rx_bytes"] for network in networks),
            sum(network["tx_bytes"] for network in networks),
        ),
    )
