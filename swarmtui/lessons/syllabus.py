"""The order in which the built-in lessons are taken, so that each uses only terms that earlier ones have explained.

A lesson's number is not its place in this order. It comes from its file name, and never changes.
"""

PARTS = {
    "Basics": (
        "why-replicate",
        "first-election",
        "one-write",
        "kill-leader",
        "takeover",
        "lose-quorum",
        "spare-managers",
    ),
    "Harder failures": ("split-vote", "partition", "two-leaders", "pick-leader", "lose-write"),
    "Sharing data": ("reads", "compare-and-swap", "mutual-exclusion"),
    "Operations": (
        "drain",
        "power-cuts",
        "rolling-update",
        "missing-task",
        "catch-up",
        "membership",
        "dead-manager",
        "lost-majority",
        "three-zones",
    ),
}
OPENING_SCENES = {"first-election": "first-election"}  # the scene of the lab that comes before a lesson's cluster
PART_OF_LESSON = {name: part for part, names in PARTS.items() for name in names}
ORDER = tuple(PART_OF_LESSON)


def command_for(name: str) -> str:
    return f"swarmtui lesson run {name}"


FIRST_COMMAND = command_for(ORDER[0])


def lesson_after(name: str) -> str:
    """Return the name of the next lesson, or "" after the last."""
    later = ORDER[ORDER.index(name) + 1 :]
    return later[0] if later else ""


def command_after(name: str) -> str:
    """Return the command that continues the course after this lesson. The lab follows the last one."""
    next_name = lesson_after(name)
    return command_for(next_name) if next_name else "swarmtui lab"


def place_in_part(name: str) -> str:
    """Return a label such as `Basics, 2 of 6`."""
    part = PART_OF_LESSON[name]
    return f"{part}, {PARTS[part].index(name) + 1} of {len(PARTS[part])}"
