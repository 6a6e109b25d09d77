"""Suggests the closest valid name for a misspelled one."""

from __future__ import annotations

from collections.abc import Callable, Iterable

SIMILAR = 0.6
LOOSELY_SIMILAR = 0.5  # for very short names, such as n9 and n1


def did_you_mean(word: str, names: Iterable[str], show: Callable[[str], str] = str, cutoff: float = SIMILAR) -> str:
    """Returns `did you mean replicas?`, or "" if no name is close. `show` formats the suggested name."""
    import difflib  # only needed for errors

    close = difflib.get_close_matches(word, list(names), n=1, cutoff=cutoff)
    return f"did you mean {show(close[0])}?" if close else ""
