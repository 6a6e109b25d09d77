"""Request and response types for calls about a node's tasks."""

from __future__ import annotations

import attrs

OUTPUT_TAIL_MAX = 10_000_000  # lines, more than a task's files hold


@attrs.frozen
class TaskOutput:
    """Stream of OutputLines of one task that runs or ran on this node."""

    task_id: str
    follow: bool = False
    tail: int = 1000  # lines
    since: float = 0.0  # seconds since the epoch; lines written before are left out


@attrs.frozen
class OutputLine:
    """One line that a task wrote. `time` in seconds since the epoch, as its launcher read it."""

    time: float
    stream: str  # stdout | stderr
    text: str
    partial: bool = False  # the line was too long or unfinished, and goes on in the next piece of this stream
    raw: bytes = b""  # as it was written, where the text does not say it: no UTF-8, or blanks left out

    @property
    def written(self) -> bytes:
        return self.raw or self.text.encode()


@attrs.frozen
class OutputLines:
    """One step of TaskOutput."""

    task_id: str
    lines: tuple[OutputLine, ...]
    missing: str = ""  # a sentence, if there is nothing (left) to show
    caught_up: bool = False  # with this, all of the tail has been told; what follows was written later


@attrs.frozen
class SignalTask:
    """Do this to a task that runs on this node: kill (SIGKILL of all its processes), stop (its stop signal, grace, kill),
    pause, resume (SIGSTOP, SIGCONT of all its processes)."""

    task_id: str
    action: str


@attrs.frozen
class EnterTask:
    """What is around a process that runs as this task on this node; `attach`: with a way to its input and output."""

    task_id: str
    attach: bool = False


@attrs.frozen
class TaskSurroundings:
    """Answer to EnterTask. The variables as NAME=value and the directory are the kernel's bytes. `socket`: where one who attaches
    connects on this machine, once. Of a container there are only its engine's address and its id. `refused` is a sentence, empty when
    done."""

    environment: tuple[bytes, ...] = ()
    directory: bytes = b""
    socket: str = ""
    is_terminal: bool = False  # what it reads from and writes to
    reads: bool = False  # what is written by who attaches
    engine: str = ""
    container: str = ""
    refused: str = ""
