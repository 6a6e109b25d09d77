"""Defines how far `watch` has come with an edit, for the console. This is no part of the replicated state."""

import enum

import attrs


class EditStage(enum.StrEnum):
    UNDER_WAY = "under way"
    DONE = "done"
    FAILED = "failed"


@attrs.frozen
class EditStep:
    """The steps of one action have the same `service`, `files` and `began_at`. The texts are for people."""

    service: str
    files: str
    began_at: float
    stage: EditStage
    outcomes: tuple[str, ...]
