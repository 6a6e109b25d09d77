"""Checks what a watch reported against the clients' history of writes. The simulator and the nemesis share it.

The watcher lists the keys, watches from the version of that list, and applies each change to its copy.

- Versions never decrease, and every reported change was written by a client.
- Every acknowledged write is reported, unless it falls into a reported gap.
- After a gap, the copy has no outdated key. A change with an empty key tells the watcher to forget its copy.
- When the watch has caught up, the copy has the current keys.
"""

from collections import deque
from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.client.key_changes import KeyChange
from swarmtui.raft.errors import InvariantViolation
from swarmtui.sim.checkers.history import Operation, OperationEnding, OperationKind


@attrs.define
class Watched:
    """The record of one watch.

    `after` is the version at which the keys were listed and the watch began, and `listed` has each key's version at
    that point. `final` has each key's version at the end of the run, or is None if the watch did not catch up.
    """

    client: str
    prefix: str
    after: int
    listed: Mapping[str, int]
    changes: list[KeyChange] = attrs.Factory(list)
    final: Mapping[str, int] | None = None


def check_watch(watch: Watched, history: Iterable[Operation]) -> None:
    """Raise InvariantViolation if the watch broke one of the rules."""
    writes = [write for write in history if write.may_have_written and write.key.startswith(watch.prefix)]
    _check_changes_are_real(watch, writes)
    reported = {(change.key, change.version) for change in watch.changes}
    acknowledged = [
        (write.version, write.key)
        for write in writes
        if write.ending is OperationEnding.DONE and write.version is not None
    ]
    missing = [(version, key) for version, key in acknowledged if (key, version) not in reported]
    unreported = deque(sorted((version, key) for version, key in missing if version > watch.after))
    copy = dict(watch.listed)
    copy_has_all_keys = True
    is_after_gap = False

    def check_writes_before(end: float) -> None:
        """Check the unreported writes below version `end`: each must lie in a gap, and not leave the copy outdated."""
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
            copy = {}
            copy_has_all_keys = False
        elif change.record is None:
            copy.pop(change.key, None)
        else:
            copy[change.key] = change.version
    if watch.final is not None:
        check_writes_before(float("inf"))
        is_current = copy == watch.final if copy_has_all_keys else copy.items() <= watch.final.items()
        if not is_current:
            differing = sorted(copy.items() ^ watch.final.items())
            raise InvariantViolation("a watch ends with the current keys", client=watch.client, differing=differing)


def _check_changes_are_real(watch: Watched, writes: Sequence[Operation]) -> None:
    # A write whose outcome is unknown has no version, and a deletion in a gap gets the version of the gap's end.
    written = set()
    for write in writes:
        written_value = None if write.kind is OperationKind.DELETE else write.value
        written.add((write.key, written_value, write.version))
    deleted = {write.key for write in writes if write.kind is OperationKind.DELETE}
    previous_version = watch.after + 1
    for change in watch.changes:
        if change.version < previous_version:
            raise InvariantViolation("a watch reports changes in order", client=watch.client, change=change)
        previous_version = change.version
        value = None if change.record is None else change.record.value
        if change.missed and value is None:
            is_real = not change.key or change.key in deleted
        else:
            is_real = (change.key, value, change.version) in written or (change.key, value, None) in written
        if not is_real:
            raise InvariantViolation("a watch reports only real changes", client=watch.client, change=change)
    if len({(change.key, change.version) for change in watch.changes}) < len(watch.changes):
        raise InvariantViolation("a watch reports each change once", client=watch.client)
