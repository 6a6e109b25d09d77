"""Defines the console's interface to its data source: a live cluster, a test double, or none in a replay.

All methods are called on Textual's event loop and must not block it. The backend passes observations to the sink given
to `start`, in the same thread, at any time.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Protocol

from swarmtui.console.history.journals import Journal
from swarmtui.console.model.observations import Observation
from swarmtui.interpreter.answer import Answer

Sink = Callable[[Observation], None]


class Backend(Protocol):
    """The source of the console's observations, which also runs its commands."""

    def start(self, sink: Sink) -> None:
        """Start passing observations to `sink`."""

    async def stop(self) -> None:
        """Stop all background work within a bounded time."""

    def ask_log(self, node: str, first: int, last: int) -> None:
        """Request a range of a node's Raft log, which arrives as `LogSeen`. This is cheap enough to repeat every
        frame.
        """

    def listen(self, tasks: Sequence[tuple[str, str]], *, anew: bool = True) -> None:
        """Follow the output of exactly these tasks, given as (node name, task ID).

        With `anew`, tasks that are already followed send their earlier output again.
        """

    async def run(self, words: Sequence[str]) -> Answer:
        """Run a swarmtui command and return its captured output."""

    async def journals(self) -> Mapping[str, Journal]:
        """Fetch the recent journal of each node and of the host (key ""). Empty if the host does not respond."""

    async def names(self, kind: str, begun: str) -> Sequence[str]:
        """Fetch completion candidates of a kind that the picture lacks, such as kv keys."""

    def suggestions(self) -> Sequence[str]:
        """Return the names of all commands, for completion."""


NOT_YET = "not connected yet"


class LazyBackend:
    """A Backend that calls `make` only in `start`, so that the real backend's imports do not delay the first frame.

    If `make` is None, there is never any data.
    """

    def __init__(self, make: Callable[[], Backend] | None) -> None:
        self._make = make
        self._made: Backend | None = None

    def start(self, sink: Sink) -> None:
        if self._make is not None:
            self._made = self._make()
            self._made.start(sink)

    async def stop(self) -> None:
        if self._made is not None:
            await self._made.stop()

    def ask_log(self, node: str, first: int, last: int) -> None:
        if self._made is not None:
            self._made.ask_log(node, first, last)

    def listen(self, tasks: Sequence[tuple[str, str]], *, anew: bool = True) -> None:
        if self._made is not None:
            self._made.listen(tasks, anew=anew)

    async def run(self, words: Sequence[str]) -> Answer:
        return await self._made.run(words) if self._made is not None else Answer(4, error=NOT_YET)

    async def journals(self) -> Mapping[str, Journal]:
        return await self._made.journals() if self._made is not None else {}

    async def names(self, kind: str, begun: str) -> Sequence[str]:
        return await self._made.names(kind, begun) if self._made is not None else ()

    def suggestions(self) -> Sequence[str]:
        return self._made.suggestions() if self._made is not None else ()
