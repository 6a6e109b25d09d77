"""The kinds of fault that the host can inject."""

from __future__ import annotations

import enum


class FaultKind(enum.StrEnum):
    KILL = "kill"
    PAUSE = "pause"
    STOP = "stop"
    PARTITION = "partition"
    CUT = "cut"
    LINK = "link"
    PACE = "pace"

    @property
    def is_power(self) -> bool:
        return self in (FaultKind.KILL, FaultKind.PAUSE, FaultKind.STOP)
