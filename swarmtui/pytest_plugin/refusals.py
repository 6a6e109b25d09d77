"""Fails a test whose tasks the development cluster has refused, and warns of the other callers that it has refused."""

from __future__ import annotations

import warnings
from collections.abc import Collection, Sequence

from swarmtui.client import OldPortWarning
from swarmtui.datadir.refusals import Refusal


def judge_refusals(refusals: Sequence[Refusal], accepted_ports: Collection[int]) -> str:
    """Return why the test must fail, or "". An unidentified caller gets a warning, as it may be any program."""
    for refusal in refusals:
        if not refusal.is_task:
            warnings.warn(OldPortWarning(str(refusal), refusal.port), stacklevel=1)
    return "\n".join(
        f"{one}; if that is intended, add {one.port} to swarmtui_accept_ports in pytest's settings"
        for one in refusals
        if one.is_task and one.port not in accepted_ports
    )
