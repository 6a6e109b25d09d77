"""Publishes what `watch` is doing, so that `status --wait` does not judge the code from before an edit."""

import os
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path

from swarmtui.datadir.markers.watch_states import WatchState, write_watch_state
from swarmtui.datadir.process_identity import ProcessName


class PublishedState:
    def __init__(self, directory: Path) -> None:
        self.failed_versions: dict[str, int] = {}  # as in `WatchState`
        self._directory = directory
        self._process = ProcessName.of(os.getpid())

    @contextmanager
    def applying(self, names: Collection[str]) -> Iterator[None]:
        """Mark these services as busy during the block."""
        self._publish(names)
        try:
            yield
        except BaseException:  # `watch` is ending
            self.failed_versions.clear()
            raise
        finally:
            self._publish(())

    def _publish(self, busy: Collection[str]) -> None:
        state = None
        if self._process is not None and (busy or self.failed_versions):
            state = WatchState(self._process, tuple(busy), dict(self.failed_versions))
        write_watch_state(self._directory, state)
