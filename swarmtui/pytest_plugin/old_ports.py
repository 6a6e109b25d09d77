"""Fails a test whose tasks the development cluster has refused, and warns of callers that it could not identify."""

from __future__ import annotations

import warnings
from collections.abc import Collection, Sequence

from swarmtui.client import OldPortWarning
from swarmtui.datadir.old_port_uses import OldPortUse


def judge_old_port_uses(port_uses: Sequence[OldPortUse], accepted_ports: Collection[int]) -> str:
    """Return why the test must fail, or "". An unidentified caller gets a warning, as it may be any program."""
    for use in port_uses:
        if not use.is_task:
            warnings.warn(OldPortWarning(str(use), use.port), stacklevel=1)
    return "\n".join(
        f"{one}; if that is intended, add {one.port} to swarmtui_accept_ports in pytest's settings"
        for one in port_uses
        if one.is_task and one.port not in accepted_ports
    )
