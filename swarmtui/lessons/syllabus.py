"""The order in which the built-in lessons are taken, so that each uses only terms that earlier ones have explained.

A lesson's number is not its place in this order. It comes from its file name, and never changes.
"""

from __future__ import annotations

PARTS = {
    "Basics": ("why-replicate", "first-election", "one-write", "kill-leader", "takeover", "lose-quorum"),
    "Harder failures": ("split-vote", "partition", "two-leaders"),
    "Sharing data": ("reads", "compare-and-swap", "mutual-exclusion"),
    "Operations": ("drain", "rolling-update", "catch-up", "membership"),
}
PART_OF_LESSON = {name: part for part, names in PARTS.items() for name in names}
ORDER = tuple(PART_OF_LESSON)
FIRST_COMMAND = f"swarmtui lesson run {ORDER[0]}"


def command_after(name: str) -> str:
    """Return the command that continues the course after this lesson. The lab follows the last one."""
    later = ORDER[ORDER.index(name) + 1 :]
    return f"swarmtui lesson run {later[0]}" if later else "swarmtui lab"


def place_in_part(name: str) -> str:
    """Return a label such as `Basics, 2 of 6`."""
    part = PART_OF_LESSON[name]
    return f"{part}, {PARTS[part].index(name) + 1} of {len(PARTS[part])}"
