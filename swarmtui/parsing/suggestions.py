"""Suggests the closest valid name for a misspelled one."""

import difflib
from collections.abc import Callable, Iterable
from functools import partial

# Cutoffs for `did_you_mean`: how similar a name must be, from 0 to 1.
MISSPELT = 0.75  # one wrong letter in four
SIMILAR = 0.6
LOOSELY_SIMILAR = 0.5  # for very short names, such as n9 and n1


def did_you_mean(word: str, names: Iterable[str], show: Callable[[str], str] = str, cutoff: float = SIMILAR) -> str:
    """Return a hint such as `did you mean replicas?`, or "" if no name is close. `show` formats the name."""
    names = list(names)
    # Try anagrams first, because difflib ranks two swapped letters below a missing letter.
    swapped = [name for name in names if sorted(name) == sorted(word)]
    closest = partial(difflib.get_close_matches, word, n=1, cutoff=cutoff)
    close = closest(swapped) or closest(names)
    return f"did you mean {show(close[0])}?" if close else ""
