"""Finds the task responsible when the system runs out of processes. Part of the launcher: standard library only.

`pids.max`, systemd's `TasksMax` and `ulimit -u` hold for many programs together, and a task that forks without end takes
from all of them what is left: no task starts any more, on no node. The launcher that has such a task tries now and then
whether a process can be had. If none can for a while, the task that began the most of late is ended, and its error says why:
the more it began, the sooner, so that of several launchers the one that has the culprit acts first, and others no more. A
large task that has been so for long did not bring the shortage about, and lives on.
"""

from __future__ import annotations

import contextlib
import errno
import os

LOOK_S = 2.0  # between two tries, while tasks run
LOOK_AGAIN_S = 0.5  # after a refusal
NEW_S = 60.0  # what was begun so shortly before the last process of all counts
SUSPECT_THREADS_MIN = 100  # processes and threads; a task that began fewer is never ended
SUSPECT_THREAD_SECONDS = 1000  # 100 of them are borne for ten seconds, 1,000 for one


class Shortage:
    """`look` when `look_at` has come."""

    def __init__(self) -> None:
        self.look_at = 0.0
        self._since: float | None = None

    def look(self, now: float) -> float:
        """For how long no process could be had: 0 if one can."""
        if _may_fork():
            self._since = None
            self.look_at = now + LOOK_S
            return 0.0
        self._since = now if self._since is None else self._since
        self.look_at = now + LOOK_AGAIN_S
        return now - self._since

    def begin_anew(self) -> None:
        """A task was ended for it: whether that helped has to be seen."""
        self._since = None


def is_culprit(threads: int, lasted_s: float) -> bool:
    """Whether a task that began so many processes and threads is to be ended, none having been had for so long."""
    return threads >= SUSPECT_THREADS_MIN and threads * lasted_s >= SUSPECT_THREAD_SECONDS


def _may_fork() -> bool:
    """The only way to know is to do it: a third of a millisecond."""
    try:
        pid = os.fork()
    except OSError as error:
        return error.errno != errno.EAGAIN
    if pid == 0:
        os._exit(0)
    with contextlib.suppress(ChildProcessError):
        os.waitpid(pid, 0)
    return True
