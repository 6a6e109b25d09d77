"""Keeps the commands that were typed while the screen was hidden, so that the audience does not read them later.

The managers report a write's key and value in many ways. All of them pass `masked` before they reach the model, and so
also stay out of the history and of recordings.
"""

from collections.abc import Iterable, Sequence

import attrs
from msgspec.structs import replace

from swarmtui.console.model.key_values import ValueSeen
from swarmtui.console.model.observations import EventSeen, LogSeen, MessagesSeen, Observation
from swarmtui.console.model.value_colours import Value
from swarmtui.objects.entry_contents import EntryContents, KeyChange
from swarmtui.objects.events.data import Truncation
from swarmtui.wire.message_calls import MessageReport
from swarmtui.wire.node_calls import LogLine

HIDDEN_VALUE = "hidden"
HIDDEN_ENTRY = "a write that was typed while the screen was hidden"


class PrivateCommands:
    def __init__(self) -> None:
        self._commands: set[tuple[str, ...]] = set()
        self._writes: set[tuple[str, str | None]] = set()  # each key with its value, as the log shows it

    def add(self, words: Sequence[str], writes: Iterable[KeyChange]) -> None:
        self._commands.add(tuple(words))
        self._writes.update((write.key, write.value) for write in writes)

    def discard(self, words: Sequence[str], writes: Iterable[KeyChange]) -> None:
        """Stop hiding what has now been typed in front of the audience."""
        self._commands.discard(tuple(words))
        self._writes.difference_update((write.key, write.value) for write in writes)

    def __bool__(self) -> bool:
        return bool(self._commands)

    def __contains__(self, words: Sequence[str]) -> bool:
        return tuple(words) in self._commands

    def masked(self, observation: Observation) -> Observation:
        if not self._writes:
            return observation
        match observation:
            case LogSeen(node, answer):
                return LogSeen(node, attrs.evolve(answer, lines=tuple(map(self._masked_line, answer.lines))))
            case MessagesSeen(node, batch):
                return MessagesSeen(node, attrs.evolve(batch, reports=tuple(map(self._masked_report, batch.reports))))
            case ValueSeen(node, key, period) if period is not None and (key, period.value.text) in self._writes:
                return ValueSeen(node, key, attrs.evolve(period, value=Value(HIDDEN_VALUE, period.value.tag)))
            case EventSeen(event) if truncation := Truncation.from_event(event):
                return EventSeen(attrs.evolve(event, data=self._masked_truncation(truncation).as_dict()))
        return observation

    def _is_private(self, changes: Iterable[KeyChange]) -> bool:
        return any((change.key, change.value) in self._writes for change in changes)

    def _masked_line(self, line: LogLine) -> LogLine:
        if line.contents is not None and self._is_private(line.contents.changes):
            return attrs.evolve(line, text=HIDDEN_ENTRY, contents=EntryContents(), no_effects=())
        # A later write that is refused reports the value that it found.
        reasons = (
            attrs.evolve(reason, value=HIDDEN_VALUE) if (reason.key, reason.value) in self._writes else reason
            for reason in line.no_effects
        )
        return attrs.evolve(line, no_effects=tuple(reasons))

    def _masked_report(self, report: MessageReport) -> MessageReport:
        return attrs.evolve(
            report, entries=tuple(entry for entry in report.entries if not self._is_private(entry.changes))
        )

    def _masked_truncation(self, truncation: Truncation) -> Truncation:
        entries = list(truncation.entries)
        contents = list(truncation.contents)
        for position, fields in enumerate(truncation.contents):
            if self._is_private(fields.changes):
                index, term, _ = entries[position]
                entries[position] = index, term, HIDDEN_ENTRY
                contents[position] = EntryContents()
        return replace(truncation, entries=entries, contents=contents)
