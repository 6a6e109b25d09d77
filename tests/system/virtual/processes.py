"""Simulated processes: groups of trio tasks that are paused and killed together.

A context variable names each task's process, and the scheduler (`patches`) sets aside the tasks of a process that is
not running. The timers of a paused process therefore fire late, as after SIGSTOP. A killed process does not even run
its `finally` blocks until the simulation is over. Its connections and file locks are released at once.
"""

import signal
from collections.abc import Awaitable, Callable
from contextvars import ContextVar

import trio

FIRST_PID = 5_000_000  # above any pid_max, so that no real process is ever inspected or signalled

CURRENT: ContextVar[Process | None] = ContextVar("process", default=None)


class Process:
    """`status` is None until the exit, and then the exit code or the negated signal number."""

    def __init__(self, name: str, pid: int) -> None:
        self.name = name
        self.pid = pid
        self.status: int | None = None
        self.is_scheduled = True
        self.set_aside: list[Callable[[], None]] = []  # each puts one task back on the run queue
        self.at_exit: dict[object, Callable[[], None]] = {}  # releases each resource that it holds
        self.on_send: Callable[[bytes], None] | None = None
        self._exited = trio.Event()

    @property
    def is_alive(self) -> bool:
        return self.status is None

    async def run(self, main: Callable[[], Awaitable[int]]) -> None:
        """Make the calling task the first of this process."""
        CURRENT.set(self)
        await trio.lowlevel.checkpoint()  # it may have been paused or killed already
        self._exit(await main())

    async def wait(self) -> int:
        await self._exited.wait()
        return self.status

    def pause(self) -> None:
        self.is_scheduled = False

    def resume(self) -> None:
        if self.is_alive:
            self.schedule()

    def schedule(self) -> None:
        """Let the tasks run. Those of a killed process must be cancelled first."""
        self.is_scheduled = True
        while self.set_aside:
            self.set_aside.pop()()

    def kill(self, number: int = signal.SIGKILL) -> None:
        if self.is_alive:
            self.pause()
            self._exit(-number)

    def _exit(self, status: int) -> None:
        if self.is_alive:
            self.status = status
            for release in list(self.at_exit.values()):
                release()
            self._exited.set()
