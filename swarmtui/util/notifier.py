"""Wakes any number of tasks each time that something changes."""

import trio


class Notifier:
    """Like a `trio.Event` that can be set again and again.

    A task that awaits something else between its check and its wait takes `upcoming` first, so that it misses nothing.
    """

    def __init__(self) -> None:
        self.upcoming = trio.Event()  # set by the next `notify`

    def notify(self) -> None:
        self.upcoming.set()
        self.upcoming = trio.Event()

    async def wait(self) -> None:
        """Wait for the next `notify`."""
        await self.upcoming.wait()
