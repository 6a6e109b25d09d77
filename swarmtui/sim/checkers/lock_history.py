"""Checks the times for which clients believed that they held one lock. The simulator and the nemesis share it.

- No two clients hold the lock at the same time.
- Each holder has a higher fencing token than the one before.
- No client keeps waiting once the cluster has recovered and the others have released the lock.
"""

from collections.abc import Collection, Iterable
from itertools import pairwise

import attrs

from swarmtui.raft.errors import InvariantViolation


@attrs.frozen
class LockHold:
    client: str
    began: float
    ended: float
    fence: int


def check_holds(holds: Iterable[LockHold], still_waiting: Collection[str]) -> None:
    """Raise InvariantViolation if the lock broke one of the rules."""
    for first, second in pairwise(sorted(holds, key=lambda hold: hold.began)):
        if second.began < first.ended:
            raise InvariantViolation("a lock has one holder", first=first, then=second)
        if second.fence <= first.fence:
            raise InvariantViolation("fencing tokens increase", first=first, then=second)
    if still_waiting:
        raise InvariantViolation("every waiter gets the lock", waiting=sorted(still_waiting))
