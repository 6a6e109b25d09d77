"""Matches rows against the text typed for a filter or a search.

A row must match every word, ignoring case. A word that starts with `!` excludes the rows that match it. Each word is
tried as plain text and as a regular expression, so `a+b` finds the text `a+b` and an incomplete pattern is allowed.
"""

import re
import signal
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import lru_cache

PATTERN_CPU_MAX_S = 0.25  # CPU limit per search, because a pattern such as `(a+)+$` could freeze the console
_PLAIN = re.compile(r"[\[(]?[\w.:@/=-]*[\])]?")  # `web.1`, `[error]` and `(1)` are not meant as patterns
_WILDCARD = re.compile(r"\d\.\.$|\[(\d-\d|a-[fz])+\]", re.IGNORECASE)  # `5..` and `[0-9]` are meant as patterns


class RowFilter:
    """A parsed filter. `problem` says why a word is matched only as plain text."""

    def __init__(self, text: str) -> None:
        self.problem = ""
        self._words = [_parse_word(word) for word in text.split()]
        self._patterns: dict[str, re.Pattern[str]] = {}
        for word, _ in self._words:
            if not _PLAIN.fullmatch(word) or _WILDCARD.search(word):
                try:
                    with warnings.catch_warnings(action="ignore"):
                        self._patterns[word] = re.compile(word, re.IGNORECASE | re.MULTILINE | re.DOTALL)
                except re.error, OverflowError, RecursionError, ValueError:
                    self.problem = "invalid pattern"

    def select[T](self, rows: Iterable[T], columns_of: Callable[[T], Iterable[str]]) -> list[T]:
        """Return the matching rows. `^` and `$` match at the ends of each column."""
        if not self._words:
            return list(rows)
        candidates = [(row, "\n".join(columns_of(row)).lower()) for row in rows]
        for word, is_wanted in self._words:
            hits = self._match_word(word, [text for _, text in candidates])
            candidates = [pair for pair, is_hit in zip(candidates, hits, strict=True) if is_hit == is_wanted]
        return [row for row, _ in candidates]

    def match_offset(self, text: str) -> int:
        """Return the offset of a match in a row's text, or 0 if there is none."""
        for word in (word for word, is_wanted in self._words if is_wanted):
            if (offset := text.lower().find(word.lower())) >= 0:
                return offset
            if pattern := self._patterns.get(word):
                with self._limit_match_time(word):
                    if match := pattern.search(text):
                        return match.start()
        return 0

    def _match_word(self, word: str, texts: list[str]) -> list[bool]:
        plain = word.lower()
        if pattern := self._patterns.get(word):
            with self._limit_match_time(word):
                return [plain in text or pattern.search(text) is not None for text in texts]
        return [plain in text for text in texts]

    @contextmanager
    def _limit_match_time(self, word: str) -> Iterator[None]:
        """Abort the block if the word's pattern is too slow, and treat the word as plain text from then on."""
        try:
            with _cpu_limit(PATTERN_CPU_MAX_S):
                yield
        except TimeoutError:
            del self._patterns[word]
            self.problem = "pattern too slow"


def _parse_word(word: str) -> tuple[str, bool]:
    """Return the word without a leading `!`, and whether a row must match it."""
    if word.startswith("!") and len(word) > 1:
        return word[1:], False
    return word, True


@lru_cache(maxsize=32)
def row_filter(text: str) -> RowFilter:
    """Return the filter for this text. It is cached, so that a slow pattern is not retried for every frame."""
    return RowFilter(text)


@contextmanager
def _cpu_limit(seconds: float) -> Iterator[None]:
    """Raise TimeoutError after this much CPU time. Only a signal can interrupt `re`, so this needs the main thread."""

    def expire(*_: object) -> None:
        raise TimeoutError

    previous_handler = signal.signal(signal.SIGVTALRM, expire)
    signal.setitimer(signal.ITIMER_VIRTUAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, previous_handler)
