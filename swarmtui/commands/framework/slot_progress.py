"""Describes the progress of one slot. Separate from `output`, which the console's first frame does not need."""

import enum

import attrs


class SlotMark(enum.StrEnum):
    """How far a slot is, for its progress line."""

    WAITING = "waiting"
    MOVING = "moving"
    RUNNING = "running"
    FAILED = "failed"


@attrs.frozen
class SlotProgress:
    name: str  # 1, 2 … of a replicated service, a node's name of a global one
    mark: SlotMark
    text: str  # `running`, `pending: no suitable node (…)`
    trouble: bool = False  # the text says what went wrong: said also where there is no room for every slot
