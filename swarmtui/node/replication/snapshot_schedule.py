"""Decides when a manager's next snapshot is due. This module does no I/O and has no clock.

A start replays the log since the last snapshot. By default, a snapshot is therefore due once that replay would take
noticeable time, and longer than loading the last snapshot. Under load that is soon the case again, so snapshots keep a
minimum interval. If the user set `snapshot_every`, a snapshot is instead due after that many transactions.

In both cases, a snapshot is due at once when the log has outgrown both LOG_BYTES_MAX and the last snapshot.
"""

import math

from msgspec import Struct

from swarmtui.objects.manifest import RaftSettings

ENTRY_OVERHEAD_BYTES = 1024  # replaying an entry, however small, takes about as long as loading this much of a snapshot
REPLAY_BYTES_MAX = 2 * 1024 * 1024  # includes the overhead, so it is reached after about 2,000 small entries
LOG_BYTES_MAX = 64 * 1024 * 1024
SNAPSHOT_INTERVAL_S = 10.0


class LogGrowth(Struct, frozen=True):
    """What a manager has applied since its last snapshot."""

    entries: int
    transactions: int
    size_bytes: int


def snapshot_interval_s(settings: RaftSettings, growth: LogGrowth, snapshot_bytes: int, margin: float) -> float:
    """Return how long after the last snapshot the next one is due, or infinity if none is needed yet.

    `snapshot_bytes` is the size of the last snapshot. `margin` is a factor of at least 1 that differs between the
    managers, so that they do not all slow down for a snapshot at the same time.
    """
    if growth.size_bytes >= max(LOG_BYTES_MAX, snapshot_bytes) * margin:
        return 0.0
    if settings.snapshot_every_set:
        return 0.0 if growth.transactions >= settings.snapshot_every else math.inf
    replay_bytes = growth.size_bytes + growth.entries * ENTRY_OVERHEAD_BYTES
    if replay_bytes >= max(REPLAY_BYTES_MAX, snapshot_bytes * margin):
        return SNAPSHOT_INTERVAL_S * margin
    return math.inf
