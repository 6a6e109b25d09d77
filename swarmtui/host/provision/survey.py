"""The result of inspecting one manager's directory (see `recovery`), as plain data.

Commands import this module at startup, so it must not import anything slow.
"""

import enum

from msgspec import Struct


class DirectoryCondition(enum.StrEnum):
    """The state of a manager's directory, as far as it can be determined without starting the manager."""

    INTACT = "intact"
    RUNNING = "running"  # a running process holds the directory's lock
    DAMAGED = "damaged"
    LOST = "lost"  # the directory or its log is gone
    OLDER = "older"  # replaced by an older copy, which may lack votes and entries that others rely on
    OUT = "out"  # removed from the cluster


class ManagerSurvey(Struct, frozen=True, kw_only=True):
    """A summary of one manager's data; numbers are 0 if it is unreadable. `voters` and `outgoing` are member IDs."""

    name: str
    id: str
    condition: DirectoryCondition
    text: str = ""  # why the directory is not intact
    last_index: int = 0
    last_term: int = 0
    commit: int = 0
    term: int = 0
    voters: tuple[str, ...] = ()
    outgoing: tuple[str, ...] = ()  # the voters of the old configuration, during a change of members
    needs_salvage: bool = False  # it is the only manager, and its log or snapshot is damaged, incomplete or gone

    @property
    def rank(self) -> tuple[int, int]:
        """A sort key that is greater for a more up-to-date log."""
        return (self.last_term, self.last_index)
