"""Defines why a committed write changed nothing. This is only for display, and no part of the replicated state."""

import enum

import attrs


class NoEffectCause(enum.StrEnum):
    DUPLICATE = "duplicate"  # its client had sent it before
    CONDITION = "condition"  # a key was not at the version that it required
    OUTDATED = "outdated"  # its tasks had moved on already
    NO_WRITE = "no-write"  # it had only conditions
    REJECTED = "rejected"  # by any other rule of the store


@attrs.frozen
class NoEffect:
    """Why one write of a log entry changed nothing.

    If a condition did not hold, `version` and `value` are those that its `key` had. A missing key has version 0.
    """

    cause: str  # a NoEffectCause, or one that a newer version has added
    key: str = ""
    version: int = 0
    value: str = ""  # its beginning, as a line of the log shows it
