"""Keeps a flood of client requests from delaying a node's timers and its peers' messages.

trio runs every runnable task before it looks at timers and sockets again. If a thousand connections became readable
together, handling all their requests at once could take longer than an election timeout.
"""

import trio

WORK_MAX = 128  # units per pass of the event loop; one unit is a message or BYTES_PER_UNIT bytes
BYTES_PER_UNIT = 256


class Throttle:
    """Limits how much client input is handled in one pass of the event loop."""

    def __init__(self) -> None:
        self._work_units = 0
        self._pass_number = 0

    async def wait(self) -> None:
        """Return at once if the limit has not been reached. Otherwise let the event loop make a pass first."""
        while self._work_units >= WORK_MAX:
            waited_in = self._pass_number
            await trio.lowlevel.checkpoint()
            if self._pass_number == waited_in:  # the first task to resume resets the limit
                self._pass_number += 1
                self._work_units = 0

    def record(self, messages: int, size: int) -> None:
        """Count `messages` that were decoded from `size` bytes."""
        self._work_units += messages + size // BYTES_PER_UNIT
