"""Combines a leader's control loops. It does no I/O: `runner` drives it in trio, and the simulator in virtual time.

- `reconcile` returns the transactions to propose, and `on_outcome` receives the outcome of each. `runner` calls
  `reconcile_incrementally` instead, so that it can let other tasks run in between.
- `feed` receives the agents' messages, and `effects` returns the messages, probes and leadership checks now due.
- `take_membership_requests` returns changes to the Raft membership, and `on_membership_result` receives the result of
  each.
- `deadline` is when to call `reconcile` again even if nothing else happens.
"""

from collections.abc import Callable, Iterator

from swarmtui.manager.allocator import Allocator
from swarmtui.manager.dispatcher.dispatcher import Dispatcher, Effect
from swarmtui.manager.dispatcher.node_health import NodeHealthMonitor
from swarmtui.manager.dispatcher.reports import ReportWriter
from swarmtui.manager.driver import Batch, Driver
from swarmtui.manager.leadership import SessionBroken, SessionKey
from swarmtui.manager.leases import LeaseKeeper
from swarmtui.manager.membership import MembershipRefusal, MembershipRequest, MembersView
from swarmtui.manager.nodes import Orphaner
from swarmtui.manager.orchestrator.enforcer import Enforcer
from swarmtui.manager.orchestrator.global_ import GlobalOrchestrator
from swarmtui.manager.orchestrator.image_pinner import ImagePinner
from swarmtui.manager.orchestrator.jobs import JobOrchestrator
from swarmtui.manager.orchestrator.reaper import Reaper
from swarmtui.manager.orchestrator.released_tasks import Releaser
from swarmtui.manager.orchestrator.replicated import ReplicatedOrchestrator
from swarmtui.manager.reconciler import ControlLoop, Moment, Narration
from swarmtui.manager.roles import RoleManager
from swarmtui.manager.scheduler import Scheduler
from swarmtui.objects.dispatch import DispatchMessage
from swarmtui.objects.operations import Verdict
from swarmtui.store import Resync, Store


class Manager:
    """All control loops of one leadership.

    `wake` is called when the store changes; the caller should then call `reconcile` soon. Just after the cluster
    starts, a node may not be listening yet. Refused connections to an unregistered node are therefore ignored until the
    monotonic time `trust_refusals_from`. Without `members`, roles are not managed.
    """

    def __init__(
        self,
        store: Store,
        *,
        term: int,
        new_id: Callable[[], str],
        moment: Moment,
        wake: Callable[[], None],
        trust_refusals_from: float = 0.0,
        members: MembersView | None = None,
    ) -> None:
        self.health = NodeHealthMonitor(store, moment, trust_refusals_from=trust_refusals_from)
        self._reports = ReportWriter(store)
        self._leases = LeaseKeeper(store, new_id)
        self.dispatcher = Dispatcher(store, term, self.health, self._reports)
        self.roles = RoleManager(store, new_id, members) if members is not None else None
        loops: list[ControlLoop] = [
            self._reports,
            self.health,
            ReplicatedOrchestrator(store, new_id),
            GlobalOrchestrator(store, new_id),
            JobOrchestrator(store, new_id),
            Releaser(store, new_id, self.dispatcher.may_have_ended),
            Allocator(store, new_id),
            Scheduler(store, new_id),
            Enforcer(store, new_id),
            Reaper(store, new_id),
            ImagePinner(store, new_id),
            Orphaner(store, new_id),
            self._leases,
        ]
        if self.roles is not None:
            loops.append(self.roles)
        self.control_loops = tuple(loops)
        self._drivers = tuple(Driver(loop) for loop in self.control_loops)
        self._narrations: list[Narration] = []
        tables = frozenset().union(*(loop.tables for loop in self.control_loops))
        self._watch = store.watch(tables=tables)
        self._watch.on_changes = wake
        self._needing_rescan: list[ControlLoop] = []
        self._schedule_rescan()

    def close(self) -> None:
        self._watch.close()

    def reconcile(self, moment: Moment) -> list[Batch]:
        """Process the store's changes and return the batches to propose."""
        return [batch for batch in self.reconcile_incrementally(moment) if batch is not None]

    def reconcile_incrementally(self, moment: Moment) -> Iterator[Batch | None]:
        """Like `reconcile`, but yield None wherever the caller may pause. Exhaust it before the next call."""
        self._deliver_changes(moment)
        while self._needing_rescan:
            self._needing_rescan.pop(0).rescan(moment)
            yield None
        for driver in self._drivers:
            yield from driver.step(moment)
            yield None

    def _deliver_changes(self, moment: Moment) -> None:
        changes = self._watch.take()
        if isinstance(changes, Resync):
            self._schedule_rescan()
            return
        readers = [loop for loop in self.control_loops if loop not in self._needing_rescan]
        for change in changes:
            for loop in readers:
                if change.table in loop.tables:
                    loop.on_change(change, moment)
            if change.table in self.dispatcher.tables:
                self.dispatcher.on_change(change)

    def on_outcome(self, batch: Batch, verdict: Verdict | None, moment: Moment) -> None:
        self._deliver_changes(moment)
        self._narrations += batch.driver.on_outcome(batch, verdict, moment)

    def feed(self, key: SessionKey, message: DispatchMessage | SessionBroken, moment: Moment) -> bool:
        """Handle a session's message and return whether `reconcile` must be called. Call `effects` in either case."""
        return self.dispatcher.feed(key, message, moment)

    def effects(self, moment: Moment) -> list[Effect]:
        """Return the messages, probes and leadership confirmations that are due."""
        return self.dispatcher.drain(moment)

    def take_narrations(self) -> list[Narration]:
        narrations = self._narrations + self.dispatcher.narrations
        self._narrations = []
        self.dispatcher.narrations.clear()
        if self.roles is not None:
            narrations += self.roles.narrations
            self.roles.narrations.clear()
        return narrations

    def take_membership_requests(self) -> list[MembershipRequest]:
        """Return and clear the membership changes to request from Raft. Pass each result to `on_membership_result`."""
        return self.roles.take_membership_requests() if self.roles is not None else []

    def on_membership_result(self, refusal: MembershipRefusal | None, moment: Moment) -> None:
        """Handle the result of the last membership request; `refusal` is None if Raft accepted it."""
        if self.roles is not None:
            self.roles.on_membership_result(refusal, moment)

    def on_members_changed(self, moment: Moment) -> None:
        """Reconcile all roles, because the Raft membership or a node's readiness to join may have changed."""
        if self.roles is not None:
            self.roles.rescan(moment)

    def on_gap(self, now: float) -> None:
        """Restart all heartbeat and lease timeouts, because this process was suspended."""
        self.health.on_gap(now)
        self._leases.on_gap(now)

    @property
    def deadline(self) -> float | None:
        """The monotonic time at which the manager next has work to do."""
        deadlines = (self.dispatcher.deadline, *(driver.deadline for driver in self._drivers))
        return min((when for when in deadlines if when is not None), default=None)

    def _schedule_rescan(self) -> None:
        """Make every loop rescan the store at the next `reconcile`. Until then the loops receive no changes."""
        self._needing_rescan = list(self.control_loops)
        self.dispatcher.rescan()
