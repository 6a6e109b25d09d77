"""Expires leases that were not renewed within their `ttl_s`, which deletes their keys and releases their locks.

The removal is conditional on the lease's version, so a renewal that commits first wins. The leader measures the TTL on
its monotonic clock, from when it saw the last renewal. It restarts every TTL after an election or a suspension, and
during a cluster shutdown. A lease can therefore expire late but never early. The holder measures the TTL from when it
requested the renewal, so it always considers the lease expired before the leader does.
"""

from collections.abc import Callable, Iterator
from typing import ClassVar

from swarmtui.manager.dispatcher.silence_clock import SilenceClock
from swarmtui.manager.reconciler import Decision, Moment, Narration, Reconciler
from swarmtui.manager.shutdown import is_shutting_down
from swarmtui.objects.events import EventKind
from swarmtui.objects.operations import Remove
from swarmtui.objects.records import Lease
from swarmtui.store import Change, Store


class LeaseKeeper(Reconciler):
    """Removes expired leases. Keys are lease IDs."""

    name: ClassVar[str] = "leases"
    tables: ClassVar[frozenset[str]] = frozenset({Lease.TABLE})

    def __init__(self, store: Store, new_id: Callable[[], str]) -> None:
        super().__init__(store, new_id)
        self._silence = SilenceClock()  # times each lease since its last renewal, keyed by lease ID
        self._expired: dict[str, float] = {}  # expired leases, with the seconds since their last renewal

    def on_change(self, change: Change, moment: Moment) -> None:
        if isinstance(change.after, Lease):
            self._restart_ttl(change.after, moment)
        else:
            self._silence.forget(change.id)
            self._expired.pop(change.id, None)

    def rescan(self, moment: Moment) -> None:
        for lease in self.store.all(Lease):
            self._restart_ttl(lease, moment)

    def _restart_ttl(self, lease: Lease, moment: Moment) -> None:
        self._expired.pop(lease.id, None)
        self._silence.start(lease.id, moment.now, lease.ttl_s)

    def on_gap(self, now: float) -> None:
        """Restart every TTL, because this process was suspended."""
        self._silence.on_gap(now)

    def step(self, moment: Moment) -> Iterator[Decision | None]:
        deadline = self._silence.deadline
        # No lease expires during a cluster shutdown. When one is about to, all TTLs start again.
        if deadline is not None and deadline <= moment.now and is_shutting_down(self.store):
            self._silence.on_gap(moment.now)
        for id, silent_s in self._silence.pop_expired(moment.now):
            self._expired[id] = silent_s
            self.mark_dirty([id])
        return super().step(moment)

    @property
    def deadline(self) -> float | None:
        times = [when for when in (super().deadline, self._silence.deadline) if when is not None]
        return min(times, default=None)

    def decide(self, key: str, moment: Moment) -> Decision | None:
        lease = self.store.get(Lease, key)
        silent_s = self._expired.get(key)
        if lease is None or silent_s is None:
            return None
        text = f"lease of {lease.name} expired: not renewed for {silent_s:.1f} s"
        narrations = (Narration(EventKind.LOCK, text, object=lease.id),)
        return Decision((key,), (Remove(Lease.TABLE, key, version=lease.version),), narrations)
