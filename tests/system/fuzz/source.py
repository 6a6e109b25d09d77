"""Turns bytes into choices, so that one target works with Hypothesis, atheris and corpus files."""

from collections.abc import Sequence


class Source:
    """Reads choices from bytes. Once the bytes are used up, every choice is the first option."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._position = 0

    @property
    def is_exhausted(self) -> bool:
        return self._position >= len(self._data)

    def take(self, count: int) -> bytes:
        """Return the next `count` bytes, or fewer at the end."""
        start, self._position = self._position, self._position + count
        return self._data[start : self._position]

    def below(self, limit: int) -> int:
        """Return a number in [0, limit). `limit` is at most 65536."""
        width = 1 if limit <= 256 else 2
        return int.from_bytes(self.take(width), "big") % limit

    def choose[T](self, choices: Sequence[T]) -> T:
        return choices[self.below(len(choices))]

    def chance(self, times_in_eight: int) -> bool:
        """Return True with a probability of `times_in_eight` / 8."""
        return self.below(8) < times_in_eight
