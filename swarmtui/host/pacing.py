"""Slows the nodes down gradually for slow motion, and ends it when the command that requested it exits."""

import math
from collections.abc import Awaitable, Callable

import trio

from swarmtui.objects.faults.slow_motion import HOLD_S, Stretch

STEP_TIMEOUT_S = 0.4  # how long to wait for nodes to confirm a speed; one hung node must not delay the rest


class Pacing:
    """Changes the nodes' speed in steps until it reaches the requested pace. `stretch` is the current step.

    The callback `push` sends a step to the nodes and waits for their replies. `on_expired` ends slow motion.
    """

    def __init__(self, push: Callable[[], Awaitable[None]], on_expired: Callable[[], None]) -> None:
        self.stretch = Stretch()
        self._push = push
        self._on_expired = on_expired
        self._pace = 1.0
        self._stops_timers = False
        self._holder = ""
        self._held_until = math.inf
        self._changed = trio.Event()
        self._reached = trio.Event()

    def set_target(self, pace: float, *, stop: bool = False) -> None:
        """Set the pace that `run` moves towards; 1 is full speed. With `stop`, the nodes' timers stand still."""
        if pace == 1:
            self.set_holder("")
        if (pace, stop) != (self._pace, self._stops_timers):
            self._pace = pace
            self._stops_timers = stop
            self._changed.set()
            if self._reached.is_set():
                self._reached = trio.Event()

    def set_holder(self, holder: str) -> None:
        """Make slow motion last only while the command `holder` calls `renew`. With "", it lasts indefinitely."""
        self._holder = holder
        self._held_until = math.inf
        if self.renew(holder):
            self._changed.set()

    def renew(self, holder: str) -> bool:
        """Extend slow motion by HOLD_S. Return False if it has ended, or a command other than `holder` controls it."""
        if not holder or holder != self._holder:
            return False
        self._held_until = trio.current_time() + HOLD_S
        return True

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
            with trio.move_on_at(self._held_until):
                await self._changed.wait()
            if trio.current_time() >= self._held_until:
                self.set_holder("")
                self._on_expired()
