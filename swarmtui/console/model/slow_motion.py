"""Finds the slow-motion factor in the host's report."""

from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.wire.host_calls import HostReport


def slow_motion_factor(host: HostReport | None) -> float:
    """Return how many times slower than normal the cluster runs."""
    faults = () if host is None else host.faults
    for fault in faults:
        if fault.kind == FaultKind.PACE and fault.pace:
            return fault.pace
    return 1.0
