"""Tracks the latest fault, recovery or drain, which the banner reports.

A new fault in the host's report opens an incident, and a fault that disappears from it starts a recovery. A node that
exits unexpectedly also opens an incident.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence

import attrs

from swarmtui.console.model import incident
from swarmtui.console.model.drain import Drain
from swarmtui.console.model.incident import Incident
from swarmtui.console.model.leaderships import Leaderships
from swarmtui.console.model.picture import Banner
from swarmtui.console.model.recovery import Recovery
from swarmtui.console.model.services import TaskRow
from swarmtui.console.model.situation import Situation
from swarmtui.health.quorum import QuorumHealth
from swarmtui.wire.host_calls import FaultReport, HostReport, Power

REMEMBERED_MAX = 12  # how many past banners and past outages are kept
SETTLES_AFTER_S = 30.0  # an incident is closed once writes have worked for this long


@attrs.frozen
class ClusterState:
    situation: Situation
    tasks: Sequence[TaskRow]

    @property
    def now(self) -> float:
        return self.situation.now


class Incidents:
    """Tracks one incident, recovery or drain at a time. Each new one replaces the last."""

    def __init__(self, leaderships: Leaderships) -> None:
        self.current: Incident | Recovery | Drain | None = None
        self._leaderships = leaderships
        self._known_faults: dict[int, FaultReport] = {}
        self._ended: set[str] = set()
        self._without_writes = 0.0  # when the cluster last lacked a quorum
        self._outage: Incident | None = None  # the incident that stopped writes, until they resume
        self.outages: dict[float, float | None] = {}  # end time by start time; None while it lasts
        self._banners: dict[float, Banner] = {}  # the last banner of each recent incident, by start time

    def record_response(self, node: str, moment: float) -> None:
        if self.current is not None:
            self.current.record_response(node, moment)

    def record_tasks(self, state: ClusterState) -> None:
        """Check whether tasks have moved, after a change to the records."""
        if self.current is not None:
            self.current.record_tasks(state.tasks, state.situation.dead_nodes)

    def apply_host_report(self, report: HostReport, state: ClusterState, *, is_first: bool) -> None:
        """Open an incident or a recovery for each change in the host's report.

        `is_first` means that there is no previous report to compare with, so old faults are ignored.
        """
        self._track_faults(report, state, is_first)
        self._track_exits(report, state, is_first)

    def _track_faults(self, report: HostReport, state: ClusterState, is_first: bool) -> None:
        current = {fault.id: fault for fault in report.faults if fault.nodes}  # skip faults that affect no node
        new = [fault for fault_id, fault in current.items() if fault_id not in self._known_faults]
        ended = [fault for fault_id, fault in self._known_faults.items() if fault_id not in current]
        self._known_faults = current
        if ended and not new and not is_first:
            self._open_recovery(ended, report, state)
        for fault in sorted(new, key=lambda fault: fault.id):
            if not is_first or state.now - fault.since < 1.0:
                verb, loses_tasks = incident.VERBS.get(fault.kind, (fault.kind, False))
                hit = state.situation.smaller_side if fault.kind == "partition" else fault.nodes
                subject = f"link {' '.join(fault.nodes)}" if fault.kind in ("cut", "link") else ""
                self.open_incident(fault.since, verb, hit or fault.nodes, loses_tasks, state, subject, fault.order)

    def _open_recovery(self, ended: list[FaultReport], report: HostReport, state: ClusterState) -> None:
        powered = [fault for fault in ended if fault.kind in ("kill", "pause", "stop")]
        nodes = tuple(dict.fromkeys(name for fault in powered for name in fault.nodes))
        began = min((power.since for power in report.nodes if power.name in nodes and power.since), default=state.now)
        if len(powered) < len(ended):
            subject = "everything healed" if nodes else "network healed"
        else:
            verbs = {"resumed" if fault.kind == "pause" else "started" for fault in powered}
            subject = f"{' '.join(nodes)} {verbs.pop() if len(verbs) == 1 else 'healed'}"
        began = max(began, state.now - 1.0)
        outage = self._outage_at(began)
        self.current = Recovery(
            began=began,
            subject=subject,
            nodes=nodes,
            had_leader=state.situation.leader is not None,
            outage_began=outage.began if outage else None,
        )

    def _outage_at(self, moment: float) -> Incident | None:
        """Return the incident that stopped writes, or None if they had resumed by `moment`."""
        if self._outage is None:
            return None
        spans = self._leaderships.started_since(self._outage.began)
        return None if any(span.wrote_at is not None and span.wrote_at <= moment for span in spans) else self._outage

    def _track_exits(self, report: HostReport, state: ClusterState, is_first: bool) -> None:
        ended = {power.name for power in report.nodes if power.power is Power.EXITED}
        fresh = ended - self._ended
        self._ended = ended
        if not is_first:
            for power in report.nodes:
                if power.name in fresh:
                    self.open_incident(power.since or state.now, "exited unexpectedly", (power.name,), True, state)

    def open_incident(
        self,
        began: float,
        verb: str,
        nodes: tuple[str, ...],
        loses_tasks: bool,
        state: ClusterState,
        subject: str = "",
        command_id: str = "",
    ) -> None:
        """Start measuring a fault that occurred at `began`.

        Faults are merged into one incident if they come from one command, in quick succession or during one outage.
        """
        current, situation = self.current, state.situation
        slots, bound = incident.slots_and_global_tasks_on(state.tasks, nodes) if loses_tasks else ({}, ())
        if len(situation.dead_nodes) == len(situation.nodes):
            subject = "all nodes"  # naming only the last node to die would mislead
        leading = self._leaderships.last_before(began)
        opened = Incident(
            began=began,
            verb=verb,
            nodes=nodes,
            leader_before=leading.name if leading else "",
            slots=slots,
            bound=bound,
            loses_tasks=loses_tasks,
            subject=subject,
            command_id=command_id,
        )
        if isinstance(current, Incident) and current.should_merge_with(opened):
            opened = current.merge_later(opened)
        elif (outage := self._outage_at(began)) is not None:
            opened = outage.merge_later(opened)
        self.current = opened
        self._outage = None if situation.quorum.held else opened

    def open_drain(self, node: str, began: float, state: ClusterState) -> None:
        """Start tracking a drain, given the `state` before it. Nodes that are drained together share a banner."""
        slots, bound = incident.slots_and_global_tasks_on([task for task in state.tasks if not task.past], (node,))
        last = self.current
        if isinstance(last, Drain) and node not in last.nodes and began - last.began < incident.SAME_STEP_S:
            self.current = Drain(last.began, (*last.nodes, node), slots | last.slots, last.bound + bound)
        else:
            self.current = Drain(began, (node,), slots, bound)

    def update(self, situation: Situation) -> None:
        """Update the outages and the current incident's measurements, and close the incident once it is over."""
        current, now = self.current, situation.now
        if situation.quorum.held:
            self._outage = None
            self.outages = {began: ended or now for began, ended in self.outages.items()}
        elif situation.quorum.health.stops_writes and None not in self.outages.values():
            if self._outage is not None:
                has_written = self._outage_at(now) is None  # a leader may have committed briefly between two faults
                self.outages[now if has_written else self._outage.began] = None
            elif situation.quorum.health is QuorumHealth.NO_QUORUM:
                self.outages[now] = None
        for kept in (self._banners, self.outages):
            if len(kept) > REMEMBERED_MAX:
                del kept[min(kept)]
        if current is None or current.closed:
            return
        banner = self._update_and_build_banner(current, situation)
        self._record_banner(current, banner)
        if isinstance(current, Drain):  # a drain stays open longer, as new tasks may be slow to become healthy
            current.closed = banner.settled or now - current.began > incident.SHOWN_FOR_S
        elif not situation.quorum.held:
            self._without_writes = now
        elif now - max(current.began, self._without_writes) > SETTLES_AFTER_S:
            current.closed = True

    def _record_banner(self, current: Incident | Recovery | Drain, banner: Banner) -> None:
        previous = self._banners.get(current.began)
        # Never replace a final banner with an unfinished one, which may show effects of the next fault.
        if previous is None or not previous.settled or banner.settled:
            self._banners[current.began] = banner
        if isinstance(current, Recovery) and current.outage_began is not None and current.outage_s is not None:
            self.outages[current.outage_began] = current.outage_began + current.outage_s
        elif (
            isinstance(current, Incident)
            and current.writes_after_s is not None
            and (current.began in self.outages or current.leader_before in current.nodes)
        ):
            self.outages[current.began] = current.began + current.writes_after_s

    def earlier_banners(self, shown: Banner | None) -> tuple[Banner, ...]:
        """Return the banners that preceded `shown`, oldest first."""
        return tuple(banner for banner in self._banners.values() if shown is None or banner.since < shown.since)

    def banner(self, state: ClusterState) -> Banner | None:
        """Return the current banner, or None if nothing happened recently. This does not change any state."""
        if self.current is None:
            return None
        banner = self._update_and_build_banner(copy.copy(self.current), state.situation)
        return banner if state.now - banner.since <= incident.SHOWN_FOR_S else None

    def _update_and_build_banner(self, current: Incident | Recovery | Drain, situation: Situation) -> Banner:
        current.record_leaders(self._leaderships.started_since(current.began))
        return current.banner(situation)
