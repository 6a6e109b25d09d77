"""Gives each injected fault its symbol, and finds the slow-motion factor."""

from __future__ import annotations

from swarmtui.health.faults import ActiveFault
from swarmtui.objects import older_wording
from swarmtui.wire.host_calls import HostReport

_GLYPHS = {"kill": "✗", "pause": "‖", "stop": "■", "partition": "╳", "cut": "╳", "link": "~", "pace": "~"}


def fault_glyph(fault: ActiveFault) -> str:
    return _GLYPHS.get(fault.kind, "!")


def slow_motion_factor(host: HostReport | None) -> float:
    """Return how many times slower than normal the cluster runs."""
    faults = () if host is None else host.faults
    for fault in faults:
        if fault.kind == "pace":
            return fault.pace or older_wording.slow_motion_factor(fault.text)
    return 1.0
