"""Finds the task responsible when the system runs out of processes.

`pids.max`, systemd's `TasksMax` and `ulimit -u` are shared limits, so one fork bomb keeps every node from starting
tasks. Each launcher therefore tries to fork periodically. If that keeps failing, it kills the task that recently
started the most processes and threads. The more processes a task started, the sooner it is killed, so the launcher that
runs the real culprit acts first. Long-running processes do not count.
"""

import contextlib
import errno
import os

POLL_INTERVAL_S = 2.0  # While tasks run, the launcher checks this often that it can still fork.
RETRY_INTERVAL_S = 0.5  # After a failed fork, it checks this often.
NEW_S = 60.0  # A process counts as new if it started at most this long before the system's newest process.
SUSPECT_THREADS_MIN = 100  # A task that started fewer processes and threads is never killed.
SUSPECT_THREAD_SECONDS = 1000  # A task with 100 new threads is killed after 10 s of shortage, one with 1,000 after 1 s.


class Shortage:
    """Tracks how long forking has been failing. Call `check` when `check_at` is due."""

    def __init__(self) -> None:
        self.check_at = 0.0
        self._failing_since: float | None = None

    def check(self, now: float) -> float:
        """Try to fork. Return for how many seconds that has been failing, or 0 on success."""
        if _can_fork():
            self._failing_since = None
            self.check_at = now + POLL_INTERVAL_S
            return 0.0
        if self._failing_since is None:
            self._failing_since = now
        self.check_at = now + RETRY_INTERVAL_S
        return now - self._failing_since

    def reset(self) -> None:
        """Restart the timer after a task was killed, to see whether that helped."""
        self._failing_since = None


def is_fork_bomb(threads: int, lasted_s: float) -> bool:
    """Whether to kill a task that started this many processes and threads, after a shortage of `lasted_s`."""
    return threads >= SUSPECT_THREADS_MIN and threads * lasted_s >= SUSPECT_THREAD_SECONDS


def _can_fork() -> bool:
    """Whether a fork succeeds. Trying takes about 0.3 ms and is the only way to know."""
    try:
        pid = os.fork()
    except OSError as error:
        return error.errno != errno.EAGAIN
    if pid == 0:
        os._exit(0)
    with contextlib.suppress(ChildProcessError):
        os.waitpid(pid, 0)
    return True
