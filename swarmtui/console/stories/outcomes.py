"""Words what the managers made of a write when they applied it. No earlier step of a story may tell that."""

from collections.abc import Sequence

import attrs

from swarmtui.console.stories.entry_facts import EntryFacts
from swarmtui.explain.effects import why_nothing_changed
from swarmtui.explain.explanation import join_names
from swarmtui.objects.no_effect import NoEffect, NoEffectCause


@attrs.frozen
class Outcome:
    """`text` and `why` are for the first managers that apply the entry, and `agreement` is for those that follow.

    `note` is for the cards and lanes of the managers that have applied the entry, in `ink` and after `glyph`.
    """

    text: str
    why: str
    agreement: str = "All managers apply the same entries, and so have the same state."
    note: str = "applied"
    ink: str = "good"
    glyph: str = "✓"


def outcome_of(entry: EntryFacts, appliers: Sequence[str]) -> Outcome:
    who = join_names(appliers)
    reason = entry.no_effect
    if reason is not None and reason.cause == NoEffectCause.CONDITION:
        return _failed_condition(entry, reason, who)
    text = f"{who} applied the entry: {entry.text}"
    if entry.has_effect is False:
        why = f"It changed nothing: {why_nothing_changed(reason, has_condition=entry.contents.has_condition)}."
        return Outcome(text, why, note="no change", ink="warn", glyph="○")
    if entry.has_effect and entry.write_count == 1 and entry.contents.has_condition:
        why = f"Its condition holds, so every manager carries it out. What it writes has version {entry.index}."
        return Outcome(text, why)
    return Outcome(text, "To apply an entry is to carry it out. Only then does a client get its answer.")


def _failed_condition(entry: EntryFacts, reason: NoEffect, who: str) -> Outcome:
    found = f"its version is {reason.version}" if reason.version else "it does not exist"
    value = reason.value if reason.version else "absent"
    return Outcome(
        text=f"{who} checked {reason.key}: {found}, so every manager leaves it {value}",
        why=f"The entry was “{entry.text}”. It stays in the log but changes nothing, and its client is refused.",
        agreement=f"Each checks the same condition, so {reason.key} stays {value} on all.",
        note="no change",
        ink="warn",
        glyph="✗",
    )
