"""Follows the managers that were dead, paused or cut off until they have caught up, by log or by snapshot."""

import attrs

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.console.model.happened.task_places import first_few
from swarmtui.explain.event_fields import discarded_entries
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import EventName, RaftNote, Truncation

EVENT_LAG_S = 0.2  # a node sends its new state just before the events that say how it got there


@attrs.define
class ManagerCatchUp:
    """The progress of a manager that was away.

    `commit_before` is its commit index when it left, or 0 if that is unknown. `goal` is the leader's when it returned.
    """

    commit_before: int
    goal: int = 0
    snapshot: int = 0  # the last index of the snapshot that it was sent
    overwritten: tuple[str, ...] = ()  # the texts of its entries that the leader's entries replaced
    reached_at: float | None = None  # when it was first seen at the goal
    done_at: float | None = None

    def record_arrival(self, now: float) -> None:
        """Record that the manager has reached its goal.

        The events that say whether it used a snapshot arrive slightly later. So if it had any entries to catch up on,
        it counts as done only after EVENT_LAG_S.
        """
        self.reached_at = self.reached_at or now
        if self.goal <= self.commit_before or now - self.reached_at >= EVENT_LAG_S:
            self.done_at = now

    def steps(self, node: str) -> list[str]:
        """Describe how the manager has caught up, as steps of a banner."""
        steps = []
        if self.overwritten:
            steps.append(f"overwritten on {node}: {first_few(self.overwritten)}")
        if self.snapshot:
            steps.append(f"{node} caught up by snapshot, up to entry {self.snapshot}")
        elif self.goal > self.commit_before:
            if self.commit_before:
                steps.append(f"{node} caught up by log, from entry {self.commit_before} to {self.goal}")
            else:
                steps.append(f"{node} caught up by log, up to entry {self.goal}")
        return steps


class CatchUps:
    """The latest catch-up of each manager."""

    def __init__(self) -> None:
        self._latest: dict[str, ManagerCatchUp] = {}

    def expect(self, node: str, commit_before: int = 0) -> None:
        """Start following a manager that will have to catch up, unless it is followed already."""
        if self._unfinished(node) is None:
            self._latest[node] = ManagerCatchUp(commit_before)

    def _unfinished(self, node: str) -> ManagerCatchUp | None:
        catch_up = self._latest.get(node)
        return catch_up if catch_up is not None and catch_up.done_at is None else None

    def apply_event(self, event: Event) -> None:
        # Both ends report a snapshot, and either report can be the first to arrive.
        note = RaftNote.from_event(event)
        if note and note.what in (EventName.SNAPSHOT_BEGUN, EventName.SNAPSHOT_INSTALLED):
            if catch_up := self._unfinished(note.to or event.node):
                catch_up.snapshot = note.index or event.index
        elif truncation := Truncation.from_event(event):
            catch_up = self._unfinished(event.node)
            if catch_up is not None:
                catch_up.overwritten += tuple(entry.brief for entry in discarded_entries(truncation).values())

    def update(self, assessment: ClusterAssessment) -> None:
        """Note which managers are away, and how far those that have returned have come."""
        absent_nodes = _absent_nodes(assessment)
        for name in absent_nodes.intersection(assessment.voters):
            mark = assessment.nodes[name].mark
            self.expect(name, mark.commit if mark else 0)
            self._latest[name].goal = 0
        leader = assessment.leader
        if leader is None or leader.mark is None:
            return
        for name in self.under_way(assessment):
            catch_up = self._latest[name]
            node = assessment.nodes[name]
            if node is leader:
                del self._latest[name]
            elif node.mark is not None and name in assessment.responding_nodes:
                catch_up.goal = catch_up.goal or leader.mark.commit
                if node.mark.commit >= catch_up.goal:
                    catch_up.record_arrival(assessment.now)

    def under_way(self, assessment: ClusterAssessment) -> list[str]:
        """Return the voters that are back, and have not caught up yet."""
        behind = (name for name in assessment.voters if self._unfinished(name) and name in assessment.nodes)
        return [name for name in behind if name not in _absent_nodes(assessment)]

    def ended_since(self, moment: float) -> dict[str, list[str]]:
        """Return how each manager has caught up since `moment`, except those that had missed nothing."""
        return {
            name: steps
            for name, catch_up in sorted(self._latest.items())
            if catch_up.done_at is not None and catch_up.done_at >= moment and (steps := catch_up.steps(name))
        }


def _absent_nodes(assessment: ClusterAssessment) -> frozenset[str]:
    """Return the nodes that are dead, paused or cut off."""
    return assessment.dead_or_paused_nodes | assessment.cut_off_nodes
