"""The base of the manager's control loops, which receive store changes, return decisions and receive their outcomes.

A loop organises its work by *key*, such as a service ID or a node ID. A key is *dirty* when something about it has
changed, *due* when its deadline has passed, and *pending* while a transaction about it has no outcome. A pending key is
skipped, and reconciled afterwards if it became dirty meanwhile.

Long computations are generators that yield None every `BATCH_SIZE` items, so that the caller can pause and let
heartbeats through. A change that arrives during a pause makes its key dirty again.
"""

import abc
from collections.abc import Callable, Generator, Iterable, Iterator
from typing import ClassVar

import attrs

from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import EventData
from swarmtui.objects.operations import Operation, Verdict
from swarmtui.objects.records import Cluster
from swarmtui.store import Change, Store

BATCH_SIZE = 200  # keys or slots to process before yielding to other tasks
PENDING_OPERATIONS_MAX = 300  # per loop; applying more at once would delay Raft heartbeats
RETRY_FIRST_S = 0.02
RETRY_MAX_S = 1.0


class ControlLoop(abc.ABC):
    """A control loop. It tracks which keys are dirty, due and pending; subclasses decide what to do about them."""

    name: ClassVar[str]
    tables: ClassVar[frozenset[str]]

    def __init__(self, store: Store, new_id: Callable[[], str]) -> None:
        """`new_id` generates the IDs of new records. It is injected so that simulations are repeatable."""
        self.store = store
        self.new_id = new_id
        self._dirty: dict[str, None] = {}  # an ordered set of keys
        self._pending_keys: set[str] = set()
        self._pending_operations = 0
        self._deadlines: dict[str, float] = {}
        self._failures: dict[str, int] = {}  # how many transactions about each key have failed in a row

    @abc.abstractmethod
    def on_change(self, change: Change, moment: Moment) -> None:
        """Mark the keys that a change in one of `tables` affects. The store already includes the change."""

    @abc.abstractmethod
    def rescan(self, moment: Moment) -> None:
        """Find all work by reading the store. Called at the start, and whenever changes were missed."""

    def mark_dirty(self, keys: Iterable[str]) -> None:
        """Mark keys as dirty. Their order must be deterministic, so that a simulation can be replayed from its seed."""
        for key in keys:
            self._dirty[key] = None

    def requeue_at(self, key: str, when: float) -> None:
        """Reconcile `key` again no later than the monotonic time `when`."""
        self._deadlines[key] = min(when, self._deadlines.get(key, when))

    @property
    def deadline(self) -> float | None:
        """When `step` must run even if nothing changes."""
        return min((when for key, when in self._deadlines.items() if key not in self._pending_keys), default=None)

    @abc.abstractmethod
    def step(self, moment: Moment) -> Iterable[Decision | None]:
        """Yield the decisions to propose, and None wherever the caller may pause."""

    def take_dirty(self, moment: Moment) -> list[str]:
        """Remove and return the keys that are dirty or due, except the pending ones."""
        if self._deadlines:
            self.mark_dirty([key for key, when in self._deadlines.items() if when <= moment.now])
        keys = [key for key in self._dirty if key not in self._pending_keys]
        for key in keys:
            del self._dirty[key]
            self._deadlines.pop(key, None)
        return keys

    def track_pending(self, decision: Decision) -> Decision:
        """Mark the decision's keys as pending, and return it."""
        self._pending_keys.update(decision.keys)
        self._pending_operations += len(decision.operations)
        return decision

    @property
    def is_full(self) -> bool:
        """Whether so many operations are pending that further keys must wait for an outcome."""
        return self._pending_operations >= PENDING_OPERATIONS_MAX

    def on_outcome(self, decision: Decision, verdict: Verdict | None, moment: Moment) -> None:
        """Handle a decision's outcome, which the store already reflects.

        `verdict` is None if the proposal was refused or its result was lost. In both cases it is no longer in flight.
        After a failure the keys are reconciled again. If the store rejected the transaction, its contents had usually
        just changed, so the first retry is immediate. All other retries wait, with exponential backoff.
        """
        is_done = verdict is Verdict.DONE
        self._pending_keys.difference_update(decision.keys)
        self._pending_operations -= len(decision.operations)
        for key in decision.keys:
            if is_done:
                self._failures.pop(key, None)
                if decision.more:
                    self._dirty[key] = None
                continue
            failures = self._failures[key] = self._failures.get(key, 0) + 1
            if failures == 1 and verdict is not None:
                self._dirty[key] = None
            else:
                wait_s = min(RETRY_FIRST_S * 2 ** min(failures, 10), RETRY_MAX_S)
                self.requeue_at(key, moment.now + wait_s)


@attrs.frozen
class Decision:
    """Operations on `keys` that are applied atomically. `narrations` is logged once they have been applied.

    `more` means that not all the work fitted into one transaction, so the keys are reconciled again afterwards. `alone`
    means that the decision must not share a transaction with others.
    """

    keys: tuple[str, ...]
    operations: tuple[Operation, ...]
    narrations: tuple[Narration, ...] = ()
    more: bool = False
    alone: bool = False


@attrs.frozen
class Narration:
    """An event to log about the object with ID `object`.

    Narrations explain the causes of decisions. Changes themselves, such as a node going Down, are logged by the node's
    `store_events`.
    """

    kind: EventKind
    text: str
    object: str = ""
    data: EventData | None = None


@attrs.frozen
class Moment:
    """The current time on two clocks: monotonic `now` for durations, and `wall` for timestamps and job schedules.

    `no_quorum_s` is the total time for which this leader has been out of contact with a majority.
    """

    now: float
    wall: float
    no_quorum_s: float = 0.0


IncrementalDecision = Generator[None, None, Decision | None]
"""A generator that yields wherever the caller may pause, and returns a decision."""


class Reconciler(ControlLoop):
    """A control loop that reconciles one key at a time. Subclasses override `decide` or `decide_incrementally`."""

    def decide(self, key: str, moment: Moment) -> Decision | None:
        """Read the key's current state from the store, and return what to do about it, if anything."""
        raise NotImplementedError

    def decide_incrementally(self, key: str, moment: Moment) -> IncrementalDecision:
        """Like `decide`, but yield wherever the caller may pause."""
        yield from ()  # makes this a generator
        return self.decide(key, moment)

    def step(self, moment: Moment) -> Iterator[Decision | None]:
        keys = self.take_dirty(moment)
        for number, key in enumerate(keys, start=1):
            if self.is_full:
                self.mark_dirty(keys[number - 1 :])
                return
            decision = yield from self.decide_incrementally(key, moment)
            if decision is not None:
                yield self.track_pending(decision)
            if number % BATCH_SIZE == 0:
                yield None


def get_cluster(store: Store) -> Cluster:
    """Return the Cluster record, which holds the cluster's settings. It is created before any loop runs."""
    clusters = store.all(Cluster)
    return clusters[0] if clusters else _DEFAULT_CLUSTER


_DEFAULT_CLUSTER = Cluster(id="", name="")
