"""Tracks which configuration in the log is in effect.

A configuration takes effect when its entry is appended (section 6), so truncation must be able to revert it. A stack
holds the snapshot's configuration (or the initial one), followed by each later configuration in the log.
"""

from collections.abc import Iterable

from swarmtui.raft.configuration import Configuration, decode_configuration
from swarmtui.raft.entries import Entry, EntryKind
from swarmtui.raft.quorum import Quorum


class Members:
    """The stack of configurations.

    `current` was appended at `index`. `previous` is the one before it, or `current` if none is known. `quorum`,
    `voters` and `removed` are cached from `current`.
    """

    def __init__(self, configuration: Configuration, index: int) -> None:
        self._stack: list[tuple[int, Configuration]] = [(index, configuration)]
        self._refresh_cache()

    def _refresh_cache(self) -> None:
        self.index, self.current = self._stack[-1]
        self.previous_index, self.previous = self._stack[-2] if len(self._stack) > 1 else self._stack[-1]
        configuration = self.current
        self.quorum = Quorum(
            tuple(member.id for member in configuration.voters), tuple(member.id for member in configuration.outgoing)
        )
        self.voters = configuration.voter_ids
        self.ids = tuple(member.id for member in configuration.members)
        self.removed = configuration.departed_ids
        self.names = {member.id: member.name for member in configuration.members}

    def append(self, entries: Iterable[Entry]) -> bool:
        """Push the configurations among `entries` and return whether there were any. Raises InvalidConfiguration."""
        configurations = [
            (entry.index, decode_configuration(entry.data)) for entry in entries if entry.kind is _CONFIGURATION
        ]
        if configurations:
            self._stack.extend(configurations)
            self._refresh_cache()
        return bool(configurations)

    def truncate(self, after: int) -> bool:
        """Revert the configurations after index `after`. Return whether there were any."""
        size = len(self._stack)
        while len(self._stack) > 1 and self._stack[-1][0] > after:
            self._stack.pop()
        if len(self._stack) < size:
            self._refresh_cache()
            return True
        return False

    def compact(self, index: int) -> None:
        """Drop the configurations that were superseded at or before `index`."""
        while len(self._stack) > 1 and self._stack[1][0] <= index:
            del self._stack[0]
        self._refresh_cache()

    def restart_at(self, configuration: Configuration, index: int, kept: Iterable[Entry]) -> None:
        """Reset the stack to a snapshot's configuration and those in `kept` (see openraft#1808)."""
        self._stack = [(index, configuration)]
        self.append(kept)
        self._refresh_cache()

    def configuration_at(self, index: int) -> Configuration:
        return self.entry_at(index)[1]

    def entry_at(self, index: int) -> tuple[int, Configuration]:
        """Return (entry index, configuration) for the configuration in effect at `index`."""
        in_effect = self._stack[0]
        for candidate in self._stack:
            if candidate[0] > index:
                break
            in_effect = candidate
        return in_effect


_CONFIGURATION = EntryKind.CONFIGURATION
