"""The fence of a held lock, and which fences guard the writes of the running code.

A context variable has the blocks that the code has entered. Tasks that are started in a block inherit it, and unrelated
tasks and threads do not. A block stops guarding when it ends, and it does not guard the clean-up after its loss.
"""

import math
import sys
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar

import attrs
import trio
from msgspec import Struct

from swarmtui.client.errors import LockLost
from swarmtui.client.locks.handled_errors import handled_errors
from swarmtui.client.locks.lease import LockLease


@attrs.frozen
class Fence:
    """A held lock. `version` is a fencing token, higher than that of any earlier holder."""

    name: str
    version: int
    _lease: LockLease | None = attrs.field(default=None, eq=False, repr=False)

    def left_s(self) -> float:
        """Seconds for which no one else can acquire the lock. The lease is normally renewed well before then.

        The result is not positive once the lock is released or known to be lost, or its connection is closed.
        """
        return math.inf if self._lease is None else self._lease.left_s()

    def __deepcopy__(self, memo: dict[int, object]) -> Fence:
        """Share the lease, which cannot be copied. `dataclasses.asdict` makes such copies."""
        return self


def lease_of(fence: Fence) -> LockLease:
    """Return the lease of a fence that `lock` has made."""
    assert fence._lease is not None
    return fence._lease


def loss_error(fence: Fence) -> LockLost:
    """Record that a holder outside trio is being told of its loss, and return the error for that."""
    lease = lease_of(fence)
    lease.mark_lost("its lease was revoked or could not be renewed")
    return LockLost(fence.name, lease.loss_reason)


class _Block(Struct, eq=False):
    """A lock's block. Outside trio, `handles_cancellation` says whether the running code handles that of its loss."""

    fence: Fence
    handles_cancellation: Callable[[], bool] | None = None
    earlier_error: BaseException | None = None  # what was being handled when the block began
    is_open: bool = True

    def is_cleaning_up(self) -> bool:
        """Whether the running code is handling the loss, as LockLost or as a cancellation."""
        if any(map(self._tells_of_loss, handled_errors(self.earlier_error))):
            return True
        return self.handles_cancellation is not None and self.handles_cancellation()

    def _tells_of_loss(self, error: BaseException) -> bool:
        lease = lease_of(self.fence)
        if isinstance(error, LockLost):
            return error.lock_name == self.fence.name and bool(lease.loss_reason)
        return isinstance(error, trio.Cancelled) and lease.scope.cancel_called


_ENTERED: ContextVar[tuple[_Block, ...]] = ContextVar("swarmtui_lock_blocks", default=())


@contextmanager
def holder_block(fence: Fence, handles_cancellation: Callable[[], bool] | None = None) -> Iterator[None]:
    """Let the fence guard the writes of this block."""
    block = _Block(fence, handles_cancellation, sys.exception())
    # The variable is never reset, because a fixture or a notebook may leave the block in another context.
    _ENTERED.set((*_open_blocks(), block))
    try:
        yield
    finally:
        block.is_open = False


def guarding_fences() -> Sequence[Fence]:
    """Return the fences that guard a write that the running code begins now, outermost first."""
    if not _ENTERED.get():
        return ()
    blocks = _open_blocks()
    if any(block.is_cleaning_up() for block in blocks):
        return ()
    return [block.fence for block in blocks]


async def run_guarded_by[T](fences: Sequence[Fence], work: Callable[[], Awaitable[T]]) -> T:
    """Run a call of another thread with the fences that guard it there. It must have a task of its own."""
    _ENTERED.set(tuple(_Block(fence) for fence in fences))
    return await work()


def _open_blocks() -> list[_Block]:
    return [block for block in _ENTERED.get() if block.is_open]
