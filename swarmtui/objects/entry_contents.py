"""Defines what a log entry holds, as fields for the code that displays it. This is no part of the replicated state.

An entry's line in the log quotes users' keys and values, so nothing may be concluded from its words.
"""

from typing import NamedTuple

import attrs


@attrs.frozen
class KeyChange:
    """A write to one key. `value` is as a line of the log shows it, or None for a removal.

    `expected` is the version that the key must have, where 0 means that it must not exist.
    """

    key: str
    value: str | None = None
    expected: int | None = None

    @property
    def without_condition(self) -> str:
        return f"remove key {self.key}" if self.value is None else f"put {self.key} = {self.value}"

    @property
    def logged(self) -> str:
        """The words of the log: `put a = 1 if version 7`."""
        if self.expected is None:
            return self.without_condition
        return f"{self.without_condition} if version {self.expected}"

    @property
    def proposed(self) -> str:
        """The words of a replay: `put a = 1 if its version is 7`."""
        if self.expected is None:
            return self.without_condition
        condition = f"its version is {self.expected}" if self.expected else "it does not exist"
        return f"{self.without_condition} if {condition}"


@attrs.frozen
class EntryContents:
    """`changes` has the entry's first few writes to keys, whether they took effect or not."""

    changes: tuple[KeyChange, ...] = ()
    is_complete: bool = False  # whether it is certain that no other key changes
    is_only_keys: bool = False  # whether `changes` are all that the entry does
    has_condition: bool = False  # whether a write depends on the version of a key
    proposed: str = ""  # its text without the outcome and with conditions in words, if that differs from its line
    begins_term: bool = False  # whether it is the no-op of a new leader
    voters: tuple[str, ...] = ()  # the names in a configuration; outgoing voters count as voters
    learners: tuple[str, ...] = ()

    @property
    def only_change(self) -> KeyChange | None:
        """The change of a key, if the entry does nothing else."""
        return self.changes[0] if self.is_only_keys and len(self.changes) == 1 else None


class LoggedEntry(NamedTuple):
    """An entry as a manager reported it. `text` is its line in the log. `kind` is "" for a discarded entry."""

    term: int
    kind: str
    text: str
    contents: EntryContents = EntryContents()

    @property
    def proposed(self) -> str:
        return self.contents.proposed or self.text

    @property
    def brief(self) -> str:
        """Its text for a narrow place. Writes to keys lose their conditions."""
        if not self.contents.is_only_keys:
            return self.text
        return ", ".join(change.without_condition for change in self.contents.changes)
