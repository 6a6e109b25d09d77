"""Tells `status --wait` which edits a running `watch` has yet to apply, and which it has failed to apply."""

import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import list_keys, record_marker
from swarmtui.datadir.process_identity import ProcessName

DIRECTORY_NAME = "watching"


@attrs.frozen
class WatchState:
    """What one `watch` is doing. It counts only while that process runs."""

    process: ProcessName
    busy: tuple[str, ...] = ()  # the services that it is rebuilding, syncing or restarting
    # For each service whose last build has failed, the version of its spec at that time. A later one is up to date.
    failed_versions: Mapping[str, int] = attrs.field(factory=dict)


def write_watch_state(directory: Path, state: WatchState | None) -> None:
    """Replace this process's state, or delete it."""
    marker = record_marker(directory / DIRECTORY_NAME / f"{os.getpid()}.json", WatchState)
    with suppress(OSError):
        if state is None:
            marker.write(None)
        else:
            marker.write_with_parent(state, durable=False)


def read_watch_states(directory: Path) -> Iterator[WatchState]:
    with suppress(OSError):
        for name in list_keys(directory / DIRECTORY_NAME):
            state = record_marker(directory / DIRECTORY_NAME / name, WatchState).read()
            if state is not None and state.process.find() is not None:
                yield state
