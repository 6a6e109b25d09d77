"""Copies the manual replica counts from the store to a file, which commands can read even while the cluster is down."""

from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

import trio

from swarmtui.datadir.markers.manual_counts import ManualCount, ManualCounts, manual_counts_marker, read_manual_counts
from swarmtui.host.feed import ManagerView
from swarmtui.objects.records import Service
from swarmtui.objects.specs import replicas_of

BATCH_S = 0.02  # the changes within this time are handled together


async def record_manual_counts(
    directory: Path,
    view: Callable[[], ManagerView],
    next_change: Callable[[], trio.Event],
    try_write: Callable[[Callable[[], None]], None],
) -> None:
    """Keep the file up to date until cancelled. `try_write` runs a write, and reports a failure."""
    while True:
        changed = next_change()
        if view().cluster is not None:  # otherwise no manager has answered yet, and the view is empty
            counts = find_manual_counts(view().services.values())
            if counts != read_manual_counts(directory):
                try_write(partial(manual_counts_marker(directory).write, ManualCounts(counts), durable=False))
        await changed.wait()
        await trio.sleep(BATCH_S)


def find_manual_counts(services: Iterable[Service]) -> dict[str, ManualCount]:
    """Return the counts that differ from the file's, as the last `up` has stored it.

    `scale db=2` and `up --scale db=0` give such a count.
    `up --scale db=2` does not, because it lasts only until the next `up`.
    """
    counts = {}
    for service in services:
        replicas = replicas_of(service.mode)
        if service.file_spec is None or replicas is None:  # it is not from a file, or is global
            continue
        in_file = replicas_of(service.file_spec.mode)
        if replicas != in_file:
            counts[service.name] = ManualCount(replicas, in_file)
    return counts
