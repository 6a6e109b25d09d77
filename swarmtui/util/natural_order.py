"""Sorts names by the numbers in them."""

import re


def natural_sort_key(text: str) -> list[tuple[int, int, str]]:
    """Return a sort key that puts web.2 before web.10."""
    parts = filter(None, re.split(r"(\d+)", text))
    return [(0, int(part), "") if part.isdecimal() else (1, 0, part.lower()) for part in parts]
