"""Tells a command which services had to be killed while it was stopping them.

A task's status cannot do that: the managers stop during `down`, and a removed service's tasks are deleted at once.
"""

from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import Marker, list_keys, record_marker

DIRECTORY_NAME = "killed"


@attrs.frozen
class ForcedKill:
    """The last task of a service that was killed while it was stopping."""

    service: str
    task_id: str
    grace_s: float | None  # the grace period that it has outlasted, or None if a command has killed it sooner
    is_step: bool = False  # whether it was running a `pre_start` step


def record_forced_kill(directory: Path, kill: ForcedKill) -> None:
    with suppress(OSError):  # A task must be able to stop on a full disk.
        _marker(directory, kill.service).write_with_parent(kill, durable=False)


def read_forced_kills(directory: Path) -> list[ForcedKill]:
    try:
        services = sorted(list_keys(directory / DIRECTORY_NAME))
    except OSError:
        return []
    kills = (_marker(directory, service).read() for service in services)
    return [kill for kill in kills if kill is not None]


def _marker(directory: Path, service: str) -> Marker[ForcedKill]:
    return record_marker(directory / DIRECTORY_NAME / service, ForcedKill)
