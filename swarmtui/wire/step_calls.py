"""The call with which the console watches a manager's Raft steps."""

from msgspec import Struct


class WatchSteps(Struct, frozen=True):
    """Request a stream of StepBatch. It begins with the steps that the manager has kept."""
