"""The interface that the process and container executors implement.

An `Executor` turns an assigned task into a `Workload`, which is started once and ends once. Errors before it was started
are `TaskRejected` (the node cannot run it: swarm's REJECTED), later ones `TaskFailed`; both texts are shown to people.
"""

from __future__ import annotations

import enum
import signal as signals
from collections.abc import Mapping
from typing import Protocol

import attrs

from swarmtui.agent.task.volume_claims import WritableVolume
from swarmtui.objects.records import Task
from swarmtui.objects.specs import HealthConfig, PortConfig

_SENT_FROM_OUTSIDE = (signals.SIGKILL, signals.SIGTERM)  # the task's output does not explain them
_CRASHES = (signals.SIGABRT, signals.SIGBUS, signals.SIGFPE, signals.SIGILL, signals.SIGSEGV)


class TaskRejected(Exception):
    """This task cannot run here; nothing was started. One sentence."""


class TaskFailed(Exception):
    """It could not be started although all was prepared, or what ran it died. One sentence."""


class TaskAction(enum.StrEnum):
    """What people do to a running task."""

    KILL = "kill"  # SIGKILL to all its processes
    STOP = "stop"  # its stop signal, its grace period, then kill
    PAUSE = "pause"  # SIGSTOP to all its processes
    RESUME = "resume"


@attrs.frozen
class Exit:
    """How a workload ended. `code` as a shell counts: 128 + n if signal n killed it. `reason`: why it was ended although
    that was not asked for, or what of it could not be ended. `lost`: because what ran it was killed. `cause`: what the engine
    knows about the code, such as a memory limit."""

    code: int
    last_line: str = ""
    lost: bool = False
    reason: str = ""
    cause: str = ""

    @property
    def error(self) -> str:
        """Docker's words, followed by the signal or the last line of standard error. "" after success."""
        if self.lost:
            return "task: the launcher of its node was killed, and the task with it"
        if self.reason:
            return f"task: {self.reason}"
        if self.code == 0:
            return ""
        reason = self.cause or self._explanation()
        return f"task: non-zero exit ({self.code})" + (f": {reason}" if reason else "")

    def _explanation(self) -> str:
        try:
            signal = signals.Signals(self.code - 128)
        except ValueError:
            return self.last_line
        killed = f"killed by {signal.name}"
        if signal in _SENT_FROM_OUTSIDE or not self.last_line:
            return killed
        if signal in _CRASHES:
            return f"{killed}; last output: {self.last_line}"
        return self.last_line  # programs also choose such codes themselves, as git does with 129


class Tell(Protocol):
    """Says what goes on with a task beside its steps, to people: `text` is what it does (an image is pulled), `trouble` what keeps
    it from going on (its engine is away), until that is told anew without."""

    def __call__(self, text: str, trouble: str = "") -> None: ...


def silent(text: str, trouble: str = "") -> None:
    """For who does not want to hear it."""


class Workload(Protocol):
    """One task, prepared. `port` is its own listening port (0: none), `ports` tell of a container which port of this machine leads
    to which of its own; `check` is its health check, if it has one; `notes` are sentences about what is wrong around it and keeps
    it from nothing."""

    @property
    def port(self) -> int: ...

    @property
    def ports(self) -> tuple[PortConfig, ...]: ...

    @property
    def check(self) -> HealthConfig | None: ...

    @property
    def notes(self) -> tuple[str, ...]: ...

    @property
    def volumes(self) -> tuple[WritableVolume, ...]: ...

    @property
    def image_id(self) -> str:
        """The image of its container; "" if it is a process."""
        ...

    @property
    def container(self) -> tuple[str, str]:
        """The address of its engine and its id there; both "" if it is a process."""
        ...

    async def start(self) -> int:
        """Starts it, once, and gives the pid of its first process, 0 if that is none of this machine's. Raises TaskFailed."""
        ...

    async def probe(self) -> str:
        """Carries out its health check, once: "" if all is well, else what is wrong. Cancelled, it leaves nothing behind."""
        ...

    async def wait(self) -> Exit:
        """Returns when it has ended and nothing that belongs to it is left."""
        ...

    async def stop(self) -> None:
        """Its stop signal, its grace period, then SIGKILL to all its processes; returns when it has ended."""
        ...

    async def act(self, action: TaskAction) -> None:
        """Raises TaskFailed if it does not run."""
        ...

    def release(self) -> None:
        """It has ended, or will not be started: gives back what was reserved for it (its port)."""
        ...


class Executor(Protocol):
    async def prepare(self, task: Task, addresses: Mapping[str, str], tell: Tell) -> Workload:
        """Makes everything ready so that starting is instant. `addresses` of published services, "web" to "host:port".
        Raises TaskRejected."""
        ...

    async def remove(self, task_id: str) -> None:
        """Deletes what the task left on disk. It does not run any more."""
        ...
