"""Whether a service may run tasks, and how that is stored.

    from                command                                  to
    any                 start                                    RUNNING
    any                 stop                                     STOPPED
    RUNNING, HELD       up of other services, after down         LEFT_OUT
    STOPPED             up that starts it, until its write       LEFT_OUT
    RUNNING             up of a stopped cluster, restore, copy   HELD
    HELD, LEFT_OUT      up, once it has applied the file         RUNNING
    STOPPED             down                                     RUNNING, from the cluster's next start

Logs, snapshots and messages hold the state as three flags, which is the form that every release reads.
"""

import enum
from collections.abc import Mapping
from typing import Any


class RunState(enum.StrEnum):
    RUNNING = "running"  # The orchestrators keep its tasks running.
    HELD = "held"  # The orchestrators leave it alone, so that nothing outdated starts before `up` has updated it.
    STOPPED = "stopped"  # The user stopped it, and may be running the program by hand.
    LEFT_OUT = "left out"  # It is stopped only because `up` did not select it.


STORED_FLAGS = {
    RunState.RUNNING: (),
    RunState.HELD: ("held",),
    RunState.STOPPED: ("stopped",),
    RunState.LEFT_OUT: ("stopped", "left_out"),
}
"""The flags that are true in each state's stored form."""


def with_flags(fields: dict[str, Any]) -> dict[str, Any]:
    """Convert a service's encoded fields to their stored form."""
    state = RunState(fields.get("run_state", RunState.RUNNING))
    other_fields = {name: value for name, value in fields.items() if name != "run_state"}
    return other_fields | dict.fromkeys(STORED_FLAGS[state], True)


def state_from_flags(fields: Mapping[str, Any]) -> RunState:
    """Read the state from a service's stored fields. Raises TypeError.

    Releases up to 0.7.0 could also hold a stopped service, which runs nothing either way.
    """
    flags = [fields.get(name, False) for name in ("stopped", "left_out", "held")]
    for flag in flags:
        if type(flag) is not bool:
            raise TypeError(f"bool expected, not {type(flag).__name__}")
    stopped, left_out, held = flags
    if stopped:
        return RunState.LEFT_OUT if left_out else RunState.STOPPED
    return RunState.HELD if held else RunState.RUNNING
