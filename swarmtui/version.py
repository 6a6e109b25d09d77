"""The version of swarmtui. This module imports nothing."""

__version__ = "0.21.0"

FIRST_RELEASE = "0.1.0"


def rank(version: str) -> tuple[int, ...]:
    """Return a key that sorts versions by their numbers. "" sorts first."""
    digits = "".join(character if character.isdecimal() else " " for character in version)
    return tuple(map(int, digits.split()))
