"""Checks what a watch reported against the clients' history of writes. The simulator and the nemesis share it.

The watcher lists the keys, watches from the version of that list, and applies each change to its copy.

- Versions never decrease, and every reported change was written by a client.
- Every acknowledged write is reported, unless it falls into a reported gap.
- After a gap, the copy has no outdated key. A marker tells the watcher to forget its copy.
- When the watch has caught up, the copy has the current keys.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.client.key_changes import KeyChange
from swarmtui.raft.errors import InvariantViolation
from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind


@attrs.define
class Watched:
    """One watch. `listed` has each key's version at `after`. `final` has them at the end, if the watch got there."""

    client: str
    prefix: str
    after: int
    listed: Mapping[str, int]
    changes: list[KeyChange] = attrs.Factory(list)
    final: Mapping[str, int] | None = None


def check_watch(watch: Watched, history: Iterable[Operation]) -> None:
    """Raise InvariantViolation if the watch broke one of the rules."""
    writes = [one for one in history if one.may_have_written and one.key.startswith(watch.prefix)]
    _check_changes_are_real(watch, writes)
    reported = {(change.key, change.version) for change in watch.changes}
    acknowledged = [
        (one.version, one.key) for one in writes if one.ending is OperationEnding.DONE and one.version is not None
    ]
    unreported = deque(sorted((at, key) for at, key in acknowledged if at > watch.after and (key, at) not in reported))
    copy, is_whole, is_after_gap = dict(watch.listed), True, False

    def check_writes_before(end: float) -> None:
        while unreported and unreported[0][0] < end:
            version, key = unreported.popleft()
            if not is_after_gap:
                raise InvariantViolation("a watch reports every gap", client=watch.client, key=key, version=version)
            if copy.get(key, version) < version:
                raise InvariantViolation("a gap leaves no outdated key", client=watch.client, key=key, version=version)

    for change in watch.changes:
        if not change.missed:
            check_writes_before(change.version)
        is_after_gap = change.missed
        if not change.key:
            copy, is_whole = {}, False
        elif change.record is None:
            copy.pop(change.key, None)
        else:
            copy[change.key] = change.version
    if watch.final is not None:
        check_writes_before(float("inf"))
        if not (copy == watch.final if is_whole else copy.items() <= watch.final.items()):
            differing = sorted(copy.items() ^ watch.final.items())
            raise InvariantViolation("a watch ends with the current keys", client=watch.client, differing=differing)


def _check_changes_are_real(watch: Watched, writes: Sequence[Operation]) -> None:
    # A write whose outcome is unknown has no version, and a deletion in a gap gets the version of the gap's end.
    written = {(one.key, None if one.kind is OperationKind.DELETE else one.value, one.version) for one in writes}
    deleted = {one.key for one in writes if one.kind is OperationKind.DELETE}
    previous = watch.after + 1
    for change in watch.changes:
        if change.version < previous:
            raise InvariantViolation("a watch reports changes in order", client=watch.client, change=change)
        previous = change.version
        value = None if change.record is None else change.record.value
        if change.missed and value is None:
            is_real = not change.key or change.key in deleted
        else:
            is_real = (change.key, value, change.version) in written or (change.key, value, None) in written
        if not is_real:
            raise InvariantViolation("a watch reports only real changes", client=watch.client, change=change)
    if len({(change.key, change.version) for change in watch.changes}) < len(watch.changes):
        raise InvariantViolation("a watch reports each change once", client=watch.client)
