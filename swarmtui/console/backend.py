"""Defines the console's interface to its data source: a live cluster, a test double, or none in a replay.

All methods are called on Textual's event loop and must not block it. The backend passes observations to the sink given
to `start`, in the same thread, at any time.
"""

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

    def fetch_log(self, node: str, first: int, last: int) -> None:
        """Request a range of a node's Raft log, which arrives as `LogSeen`. This may be repeated every frame."""

    def follow_output(self, tasks: Sequence[tuple[str, str]], *, restart: bool = True) -> None:
        """Follow the output of exactly these tasks, given as (node name, task ID).

        With `restart`, tasks that are already followed send their earlier output again.
        """

    async def run(self, words: Sequence[str]) -> Answer:
        """Run a swarmtui command and return its captured output."""

    async def follow_key(self, key: str) -> None:
        """Report each manager's value of this key from now on, or of none for "". Wait briefly for the present ones."""

    async def catch_up(self) -> None:
        """Wait, for a bounded time, until the sink has the faults, voters and records that the cluster has now."""

    async def fetch_journals(self) -> Mapping[str, Journal]:
        """Fetch the recent journal of each node and of the host (key ""). Empty if the host does not respond."""

    async def complete_names(self, kind: str, prefix: str) -> Sequence[str]:
        """Fetch completion candidates of a kind that the snapshot lacks, such as kv keys."""

    def command_names(self) -> Sequence[str]:
        """Return the names of all commands, for completion."""


NOT_CONNECTED = "not connected yet"
EXIT_UNAVAILABLE = 4  # the command line's exit code for a cluster that cannot be reached


class LazyBackend:
    """A Backend that calls `make` only in `start`, so that the real backend's imports do not delay the first frame.

    If `make` is None, there is never any data.
    """

    def __init__(self, make: Callable[[], Backend] | None) -> None:
        self._make = make
        self._backend: Backend | None = None

    def start(self, sink: Sink) -> None:
        if self._make is not None:
            self._backend = self._make()
            self._backend.start(sink)

    async def stop(self) -> None:
        if self._backend is not None:
            await self._backend.stop()

    def fetch_log(self, node: str, first: int, last: int) -> None:
        if self._backend is not None:
            self._backend.fetch_log(node, first, last)

    def follow_output(self, tasks: Sequence[tuple[str, str]], *, restart: bool = True) -> None:
        if self._backend is not None:
            self._backend.follow_output(tasks, restart=restart)

    async def run(self, words: Sequence[str]) -> Answer:
        if self._backend is None:
            return Answer(EXIT_UNAVAILABLE, error=NOT_CONNECTED)
        return await self._backend.run(words)

    async def follow_key(self, key: str) -> None:
        if self._backend is not None:
            await self._backend.follow_key(key)

    async def catch_up(self) -> None:
        if self._backend is not None:
            await self._backend.catch_up()

    async def fetch_journals(self) -> Mapping[str, Journal]:
        if self._backend is None:
            return {}
        return await self._backend.fetch_journals()

    async def complete_names(self, kind: str, prefix: str) -> Sequence[str]:
        if self._backend is None:
            return ()
        return await self._backend.complete_names(kind, prefix)

    def command_names(self) -> Sequence[str]:
        return self._backend.command_names() if self._backend is not None else ()
