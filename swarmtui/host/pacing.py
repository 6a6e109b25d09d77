"""Slows the nodes down gradually for slow motion."""

from collections.abc import Awaitable, Callable

import trio

from swarmtui.objects.faults.slow_motion import Stretch

STEP_TIMEOUT_S = 0.4  # how long to wait for nodes to confirm a speed; one hung node must not delay the rest


class Pacing:
    """Changes the nodes' speed in steps until it reaches the requested pace. `stretch` is the current step.

    The callback `push` sends a step to the nodes and waits for their replies.
    """

    def __init__(self, push: Callable[[], Awaitable[None]]) -> None:
        self.stretch = Stretch()
        self._push = push
        self._pace = 1.0
        self._stops_timers = False
        self._changed = trio.Event()
        self._reached = trio.Event()

    def set_target(self, pace: float, *, stop: bool = False) -> None:
        """Set the pace that `run` moves towards; 1 is full speed. With `stop`, the nodes' timers stand still."""
        if (pace, stop) != (self._pace, self._stops_timers):
            self._pace = pace
            self._stops_timers = stop
            self._changed.set()
            if self._reached.is_set():
                self._reached = trio.Event()

    async def wait_for_target_pace(self) -> None:
        is_at_full_speed = self.stretch == Stretch() and self._pace == 1
        if not is_at_full_speed:
            await self._reached.wait()

    async def run(self) -> None:
        while True:
            self._changed = trio.Event()
            while (step := self.stretch.towards(self._pace, stop=self._stops_timers)) != self.stretch:
                self.stretch = step
                with trio.move_on_after(STEP_TIMEOUT_S):
                    await self._push()
            self._reached.set()
            await self._changed.wait()
