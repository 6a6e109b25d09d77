"""Keeps what the presenter types while the screen is hidden from the audience.

A command's words and its answer can be withheld. A key's value cannot, because every manager reports it in many ways,
also to a console that is opened later. So whatever would stay on the screen is refused while that is hidden.
"""

from collections.abc import Sequence

WRITE_REFUSAL = (
    "no key is written while the screen is hidden, because the viewers would read it in the log; "
    "store a password with: secret create NAME FILE"
)
RECORD_REFUSAL = "the name of a recording is shown when it ends; show the screen first, with ctrl+o"
PROMPT_REFUSAL = "what you type at this prompt would stay on the screen; show the screen first, with ctrl+o"


class PrivateCommands:
    """The commands that were typed while the screen was hidden, and not again in front of the audience."""

    def __init__(self) -> None:
        self._commands: set[tuple[str, ...]] = set()

    def add(self, words: Sequence[str]) -> None:
        self._commands.add(tuple(words))

    def discard(self, words: Sequence[str]) -> None:
        self._commands.discard(tuple(words))

    def __contains__(self, words: Sequence[str]) -> bool:
        return tuple(words) in self._commands
