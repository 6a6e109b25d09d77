"""The version of swarmtui. This module imports nothing."""

__version__ = "0.22.0"

FIRST_RELEASE = "0.1.0"

# The results of `compare_versions`
OLDER = "older"
SAME = "same"
NEWER = "newer"


def compare_versions(version: str, other: str) -> str:
    """Say whether `version` is OLDER than `other`, the SAME or NEWER, by their numbers. "" is the oldest."""
    numbers = _numbers(version)
    other_numbers = _numbers(other)
    if numbers == other_numbers:
        return SAME
    return OLDER if numbers < other_numbers else NEWER


def _numbers(version: str) -> tuple[int, ...]:
    digits = "".join(character if character.isdecimal() else " " for character in version)
    return tuple(map(int, digits.split()))
