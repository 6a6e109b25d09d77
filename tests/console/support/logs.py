"""Builds the logs that managers report."""

from swarmtui.console.model.log_cache import LogCache
from swarmtui.wire.node_calls import LogLine, LogLines

NODES = ("n1", "n2", "n3")


def lines(first: int, last: int, term: int, commit: int) -> LogLines:
    return LogLines(
        tuple(LogLine(i, term, "transactions", f"put k{i}", 9, i <= commit) for i in range(first, last + 1)),
        1,
        last,
        commit,
    )


def diverged() -> LogCache:
    """Return logs in which n1 appended 9 and 10 in term 5 while cut off, and n2 and n3 committed 9 in term 6."""
    book = LogCache()
    for name, term, last, commit in (("n1", 5, 10, 8), ("n2", 6, 9, 9), ("n3", 6, 9, 8)):
        book.update_bounds(name, term=term, first=1, last=last, commit=commit)
    book.add_entries("n1", lines(7, 10, 5, 8))
    for name, commit in (("n2", 9), ("n3", 8)):
        book.add_entries(name, lines(7, 8, 5, commit))
        book.add_entries(name, lines(9, 9, 6, commit))
    return book
