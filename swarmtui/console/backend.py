"""Defines the console's interface to its data source: a live cluster, a test double, or none in a replay.

All calls are made from Textual's loop and return at once, or are awaited there. Observations
come through the sink given to `start`, in the same thread, at any time.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Protocol

from swarmtui.console.history.journals import Journal
from swarmtui.console.model.observations import Observation
from swarmtui.interpreter.answer import Answer

Sink = Callable[[Observation], None]


class Backend(Protocol):
    """The far side of the console."""

    def start(self, sink: Sink) -> None:
        """Begin to observe."""

    async def stop(self) -> None:
        """End everything that was begun, within a bounded time."""

    def ask_log(self, node: str, first: int, last: int) -> None:
        """Ask this node for entries of its log; the answer comes as LogSeen. Asking again while an answer is awaited does
        nothing."""

    def listen(self, tasks: Sequence[tuple[str, str]], *, anew: bool = True) -> None:
        """Follow the output of these tasks, as (node name, task id), and of no others any more. `anew`: tell again what
        they printed before; else those that are followed already just go on."""

    async def run(self, words: Sequence[str]) -> Answer:
        """Run one command of the registry."""

    async def journals(self) -> Mapping[str, Journal]:
        """What the nodes and ("") the host have kept of the last minutes; none if the host does not answer."""

    async def names(self, kind: str, begun: str) -> Sequence[str]:
        """For completion: what the cluster has of a kind that the screen does not show, as keys."""

    def suggestions(self) -> Sequence[str]:
        """The words of every command there is, for completion."""


NOT_YET = "not connected yet"


class LazyBackend:
    """A Backend that `make` makes when it is first needed, behind the first frame: what it imports, no frame waits for.
    With None nothing stands behind it."""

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
