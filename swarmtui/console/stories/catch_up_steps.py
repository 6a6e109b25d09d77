"""Tells how managers that were away got the entries that they had missed.

No report has these messages, so they are inferred: a manager that has committed the leader's entries has got them, and
has answered.
"""

from collections.abc import Collection, Sequence

import attrs

from swarmtui.console.drawing.log_boxes import EntryState
from swarmtui.console.model.cluster_snapshot import CaughtUp
from swarmtui.console.model.exchange import Arrow, Exchange, messages
from swarmtui.console.stories.fault_steps import ends_fault, next_command_time
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import EntryCopies, Phase, Scene, Step
from swarmtui.console.stories.write_steps import APPEND_ENTRIES, STORED
from swarmtui.explain.explanation import join_names
from swarmtui.explain.faults import REPORT_DELAY_S
from swarmtui.objects.events import Event

INSTALL_SNAPSHOT = "InstallSnapshot"


def caught_up_after(faults: Sequence[Event], reports: Reports) -> list[CaughtUp]:
    """Return the managers that have caught up because these faults ended, in that order."""
    if not any(map(ends_fault, faults)):
        return []
    since = faults[0].time - REPORT_DELAY_S
    until = next_command_time(faults, reports.events)
    banners = filter(None, (*reports.snapshot.earlier_banners, reports.snapshot.banner))
    managers = {*banner.caught_up for banner in banners if since < banner.since < until}
    return sorted(managers, key=lambda manager: (manager.time, manager.node))


def catch_up_steps(caught_up: Sequence[CaughtUp], reports: Reports) -> list[Step]:
    """Return a step for each manager."""
    why = "The leader sends a manager the entries that it has missed, or a snapshot if it no longer keeps them."
    steps = []
    for position, manager in enumerate(caught_up):
        node = manager.node
        sent = _sent_entries(manager)
        stored = messages(STORED, [Arrow(node, manager.leader)], "good")
        done = Exchange("caught up", ink="good", nodes=(node,), glyph="✓")
        scene = _scene(caught_up, {later.node for later in caught_up[position + 1 :]}, reports, are_back=True)
        rows = (sent, stored, done)
        steps.append(Step(Phase.CATCH_UP, manager.steps[-1], manager.time, rows, why, scene, is_timed=False))
    return steps


def _sent_entries(manager: CaughtUp) -> Exchange:
    arrows = [Arrow(manager.leader, manager.node)]
    if manager.snapshot:
        return messages(INSTALL_SNAPSHOT, arrows, "key", f"up to {manager.snapshot}")
    return messages(APPEND_ENTRIES, arrows, "key", f"up to {manager.goal}")


def with_log_before_catch_up(steps: Sequence[Step], caught_up: Sequence[CaughtUp], reports: Reports) -> list[Step]:
    """Show what the managers have missed from the first step on, which is the end of the fault."""
    if not caught_up:
        return list(steps)
    first, *later = steps
    behind = [manager.node for manager in caught_up]
    before = _scene(caught_up, behind, reports, are_back=False)
    scene = attrs.evolve(first.scene, entry=before.entry, applied=before.applied)
    why = first.why or f"Meanwhile, the others have committed entries without {join_names(behind)}."
    return [attrs.evolve(first, scene=scene, why=why), *later]


def _scene(caught_up: Sequence[CaughtUp], still_behind: Collection[str], reports: Reports, *, are_back: bool) -> Scene:
    """Return the chips, and each log's copy of one missed entry.

    Managers that `are_back` catch up side by side, so one whose step is still to come may have the entry already.
    """
    applied = {manager.leader: manager.goal for manager in caught_up}
    for manager in caught_up:
        applied[manager.node] = manager.commit_before if manager.node in still_behind else manager.goal
    index = _entry_to_show(caught_up, reports)
    entry = reports.log.committed_entry(index)
    if entry is None:
        return Scene(applied=applied)
    states = {name: EntryState.COMMITTED for name, log in reports.log.nodes.items() if log.commit >= index}
    for manager in caught_up:
        if manager.node in still_behind:
            states[manager.node] = EntryState.UNKNOWN if are_back else _state_before(manager, index)
    return Scene(entry=EntryCopies(index, entry.term, entry.proposed, states, contents=entry.contents), applied=applied)


def _entry_to_show(caught_up: Sequence[CaughtUp], reports: Reports) -> int:
    """Return the index of the last write to the user's key that all have missed, or else of the last such entry."""
    first = max(manager.commit_before for manager in caught_up) + 1
    last = min(manager.goal for manager in caught_up)
    known = reports.snapshot.key_values
    versions = [period.first for period in known.periods if first <= period.first <= last] if known else []
    for index in sorted(versions, reverse=True):
        entry = reports.log.committed_entry(index)
        if known is not None and entry is not None and entry.contents.changes_key(known.key):
            return index
    return last


def _state_before(manager: CaughtUp, index: int) -> EntryState:
    """Return what the manager had at this index when it left. It may have stored more than it had committed."""
    return EntryState.MISSING if 0 < manager.last_before < index else EntryState.UNKNOWN
