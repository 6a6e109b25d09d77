"""Describes the progress of one slot."""

import enum

from msgspec import Struct


class SlotMark(enum.StrEnum):
    """The kind of progress that a slot shows. MOVING means that its task is starting or is about to be replaced."""

    WAITING = "waiting"
    MOVING = "moving"
    RUNNING = "running"
    FAILED = "failed"


class SlotProgress(Struct, frozen=True):
    name: str  # the slot number, or the node name for a global service
    mark: SlotMark
    text: str  # such as `running` or `pending: no suitable node (…)`
    trouble: bool = False  # `text` describes a problem, so it is shown even when the slots are only summarised
