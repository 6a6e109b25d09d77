"""Keeps the rows of "What happened".

A row is *settled* once its measurements are final. Until then it can be written again, but it keeps its time.
"""

from collections.abc import Hashable

from swarmtui.console.model.cluster_snapshot import Banner

ROWS_MAX = 12


class BannerHistory:
    """The last ROWS_MAX rows, each under a key that identifies its subject."""

    def __init__(self) -> None:
        self._rows: dict[Hashable, Banner] = {}
        self._in_progress_times: set[float] = set()

    def write(self, key: Hashable, row: Banner) -> None:
        """Add a row, or update the measurements of an unsettled one. `key` identifies what the row is about."""
        existing = self._rows.get(key)
        if existing is not None and existing.settled:
            return
        self._rows[key] = row
        if not row.settled:
            self._in_progress_times.add(row.since)
        if len(self._rows) > ROWS_MAX:
            del self._rows[min(self._rows, key=lambda key: self._rows[key].since)]

    def write_note(
        self,
        moment: float,
        text: str,
        ink: str,
        *more: str,
        faults: tuple[int, ...] = (),
        nodes: tuple[str, ...] = (),
        task: str = "",
    ) -> None:
        """Write a row that has nothing to measure. Its key is (`moment`, `text`)."""
        row = Banner((text, *more), settled=True, ink=ink, since=moment, faults=faults, nodes=nodes, task=task)
        self.write((moment, text), row)

    def take_in_progress(self) -> set[float]:
        """Return the times of the unsettled rows that were written since the last call.

        A row that is still being measured is written again and again. One whose measuring was cut short stays unsettled
        but is no longer written, so its time is not returned.
        """
        times = self._in_progress_times
        self._in_progress_times = set()
        return times

    def remove(self, key: Hashable) -> None:
        """Remove a row so that another can replace it, for example when its command has affected one more node."""
        self._rows.pop(key, None)

    def clear(self) -> None:
        self._rows.clear()
        self._in_progress_times.clear()

    def row(self, key: Hashable) -> Banner | None:
        return self._rows.get(key)

    @property
    def rows(self) -> list[Banner]:
        """The rows, oldest first."""
        return sorted(self._rows.values(), key=lambda row: row.since)
