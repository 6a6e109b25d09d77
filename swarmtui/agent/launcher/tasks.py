"""Tracks each task until its last process exits.

When the main process exits, the remaining processes are killed. If it died of the stop signal, they first get that
signal and the rest of the grace period. The exit is reported once none is left, not counting processes that now belong
to another user or are stuck in the kernel.
"""

from __future__ import annotations

import contextlib
import os
import signal
import time
from collections.abc import Callable

from swarmtui.agent.launcher import frames as launcher_frames
from swarmtui.agent.launcher import limits as launcher_limits
from swarmtui.agent.launcher import shortage as launcher_shortage
from swarmtui.agent.launcher import trees as launcher_trees
from swarmtui.agent.launcher import usage as launcher_usage
from swarmtui.agent.launcher.output import Recorder
from swarmtui.platforms.parenthood import peek_exited_child
from swarmtui.platforms.process_table import Process, Table
from swarmtui.platforms.processes import scan

LINGER_S = 5.0  # how long to wait for killed processes that are stuck in the kernel
ENDING_PAUSE_S = 0.002  # initial pause between scans for an exited task's remaining processes
ENDING_PAUSE_MAX_S = 0.1
EMPTY_LOOKS_MAX = 3  # empty scans after which a process table that keeps changing is trusted
PIDS_SHOWN_MAX = 5


class Running:
    """The launcher's record of one task, from its spawn until its last process has exited."""

    def __init__(
        self,
        task: str,
        root: launcher_trees.Root,
        recorder: Recorder,
        surroundings: launcher_frames.Frame | None = None,
        entry: int = -1,
        limiter: launcher_limits.Limiter | None = None,
    ) -> None:
        self.task, self.root, self.recorder = task, root, recorder
        self.limiter = limiter
        self.excess = ""  # message about the limit that the task exceeded
        self.is_frozen = False
        self.surroundings = surroundings or {}  # the `env` and `cwd` that it was started with
        self.input = entry  # write end of its stdin, or -1
        self.has_terminal = recorder.is_terminal
        self.input_ends = False  # whether to close stdin once the pending input is written
        self.unheard = b""  # input that is not written yet
        self.status: int | None = None
        self.output_lost = False
        self.reason = ""  # why the launcher killed the task, or what it could not kill
        self.ended_at = 0.0
        self.look_at = 0.0
        self.pause_s = ENDING_PAUSE_S
        self.empty_looks = 0
        self.stop_signal = 0  # the last signal that the node requested
        self.patient_until = 0.0
        self.orphans: set[int] = set()  # orphans to which the stop signal was forwarded

    def end(self, status: int, now: float) -> None:
        self.status, self.ended_at, self.look_at = status, now, now

    def end_limits(self) -> None:
        """Remove the task's cgroup, and fail the task if it exceeded a limit, even if its main process exited with
        0.
        """
        if self.limiter is not None:
            if excess := self.excess or self.limiter.killed_by_kernel():
                self.status, self.reason = -signal.SIGKILL, f"non-zero exit (137): {excess}"
            self.limiter.close()

    def died_of_stop(self, status: int | None, now: float) -> bool:
        """Whether the main process died of the stop signal, as a shell does, and the grace period still lasts."""
        return status == -self.stop_signal != 0 and now < self.patient_until


class Tasks:
    """All tasks of the launcher. `ended` is called with each finished task and its number of surviving processes."""

    def __init__(self, ended: Callable[[Running, int], None]) -> None:
        self.by_name: dict[str, Running] = {}
        self._ended = ended
        self._pid = os.getpid()
        self._group = os.getpgrp()
        self._by_pid: dict[int, Running] = {}
        self._given_up: set[int] = set()  # processes of finished tasks that could not be killed
        self._shortage = launcher_shortage.Shortage()
        self._limits_at = float("inf")

    def add(self, running: Running) -> None:
        self.by_name[running.task] = self._by_pid[running.root.pid] = running
        if running.limiter is not None:
            self._limits_at = min(self._limits_at, time.monotonic() + launcher_limits.LOOK_S)

    def next_look(self) -> float | None:
        """Return when `look` is next due, or None if there are no tasks."""
        if not self.by_name:
            return None
        ending = [running.look_at for running in self.by_name.values() if running.status is not None]
        return min([self._shortage.look_at, self._limits_at, *ending])

    def look(self) -> None:
        """Run the periodic checks that are due: limits, exiting tasks, and process shortage."""
        if time.monotonic() >= self._limits_at:
            self._enforce_limits()
        self._finish_ended(time.monotonic())
        if self.by_name and time.monotonic() >= self._shortage.look_at:
            self._end_culprit()

    def _enforce_limits(self) -> None:
        began_s, now = time.process_time(), time.monotonic()
        limited = {one: one.limiter for one in self.by_name.values() if one.limiter is not None}
        watched = {one.root.pid for one, limiter in limited.items() if limiter.watched}
        table = Table()
        if watched:
            table = launcher_usage.scan_below(self._pid, self._by_pid.keys() - watched)
        for running, limiter in limited.items():
            processes = self._members(running, table) if limiter.watched else []
            if excess := limiter.excess(processes):
                running.excess = excess
                self.kill(running)  # The OOM killer takes only one process, which would leave half a service.
            elif running.is_frozen:
                continue
            elif running.stop_signal:
                limiter.let_run(processes)  # A throttled task could not use its grace period.
            else:
                limiter.throttle(processes, table, now)
        pause_s = max(launcher_limits.LOOK_S, (time.process_time() - began_s) / launcher_limits.LOOK_SHARE_MAX)
        self._limits_at = now + pause_s if limited else float("inf")

    # ---- signals ----

    def stop(self, running: Running, number: int, patience_s: float) -> None:
        """Signal only the main process, as Docker does, so that it can stop its workers in order."""
        os.kill(running.root.pid, number)
        running.stop_signal, running.patient_until = number, time.monotonic() + patience_s

    def kill(self, running: Running) -> None:
        launcher_trees.kill(self._members(running), self._group)
        running.patient_until = 0.0
        # It cannot be killed, so stop waiting.
        if running.status is None and launcher_trees.out_of_reach(running.root):
            self._by_pid.pop(running.root.pid, None)
            running.end(-signal.SIGKILL, time.monotonic())

    def freeze(self, running: Running) -> None:
        running.is_frozen = True
        launcher_trees.freeze(running.root, self._others(running), self._pid)

    def thaw(self, running: Running) -> None:
        running.is_frozen = False
        launcher_trees.thaw(running.root, self._others(running), self._pid)

    def kill_all(self) -> str:
        """Kill all descendants of the launcher. Return a message about any that could not be killed, or ""."""
        beyond = launcher_trees.kill_all(self._pid, [running.root for running in self.by_name.values()])
        for running in self.by_name.values():
            running.end_limits()
        return _beyond_text(beyond) if beyond else ""

    def _others(self, running: Running) -> list[launcher_trees.Root]:
        return [other.root for other in self.by_name.values() if other is not running]

    def _members(self, running: Running, table: Table | None = None) -> list[Process]:
        return launcher_trees.members(running.root, self._others(running), self._pid, table)

    # ---- exits ----

    def reap(self) -> None:
        """Reap all exited children: main processes and adopted orphans."""
        with contextlib.suppress(ChildProcessError):
            while True:
                pid, status = os.waitpid(self._look_at_next(), os.WNOHANG)
                if pid == 0:
                    return
                self._given_up.discard(pid)
                running = self._by_pid.pop(pid, None)
                if running is not None:
                    running.end(os.waitstatus_to_exitcode(status), time.monotonic())

    def _look_at_next(self) -> int:
        """Return the PID of the next child to reap, or -1 for any. If it is a main process, kill its group first.

        The group ID cannot be reused until that process is reaped, so this is safe without a scan.
        """
        if (ended := peek_exited_child()) is None:
            return -1
        pid, status = ended
        running = self._by_pid.get(pid)
        if running is not None and not running.died_of_stop(status, time.monotonic()):
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(pid, signal.SIGKILL)
        return pid

    def _is_proven_empty(self, running: Running, table: Table | None) -> bool:
        """Whether a scan found no process of the task and can be trusted, because it was complete or repeated
        enough.
        """
        still = table is not None and not table.vanished
        return running.empty_looks > 0 and (still or running.empty_looks >= EMPTY_LOOKS_MAX)

    def _finish_ended(self, now: float) -> None:
        """Kill the remaining processes of exited tasks, and report each task that has no killable process left."""
        due = [one for one in self.by_name.values() if one.status is not None and one.look_at <= now]
        table = scan() if due else None
        for running in due:
            found = [one for one in self._members(running, table) if one.pid not in self._given_up]
            if found and running.died_of_stop(running.status, now):
                self._pass_on_stop(running, found, now)
                continue
            beyond = [one.pid for one in found if launcher_trees.out_of_reach(one)]
            left = [one for one in found if one.pid not in beyond]
            running.empty_looks = 0 if left else running.empty_looks + 1
            self._explain(running, left)
            if now < running.ended_at + LINGER_S and not self._is_proven_empty(running, table):
                launcher_trees.kill(left, self._group)
                running.look_at = now + running.pause_s
                running.pause_s = min(running.pause_s * 2, ENDING_PAUSE_MAX_S) if left else ENDING_PAUSE_S
                continue
            running.end_limits()
            self._give_up(running, beyond, [one.pid for one in left])
            del self.by_name[running.task]
            self._ended(running, len(left))

    def _explain(self, running: Running, left: list[Process]) -> None:
        """Record a hint if the program daemonized itself, because its successful exit would otherwise be puzzling."""
        daemons = [one.pid for one in left if one.group != running.root.pid]
        if daemons and running.status == 0 and not running.stop_signal and not running.reason:
            running.reason = f"{_named(daemons)} went into the background and stopped with the task; run the program in the foreground"

    def _give_up(self, running: Running, beyond: list[int], stuck: list[int]) -> None:
        """Stop waiting for processes that cannot be killed, and keep them from being attributed to another task."""
        self._given_up.update(beyond, stuck)
        if beyond:
            running.reason = _beyond_text(beyond)
        elif stuck:
            running.reason = f"killed, but disk or network I/O is still blocking {_named(stuck)}"

    def _pass_on_stop(self, running: Running, left: list[Process], now: float) -> None:
        """Forward the stop signal to the orphans of the main process, which then stop their own children."""
        orphans = [one for one in left if one.parent in (1, self._pid) and one.pid not in running.orphans]
        launcher_trees.send(orphans, running.stop_signal)
        running.orphans.update(one.pid for one in orphans)
        running.look_at = min(now + running.pause_s, running.patient_until)
        running.pause_s = min(running.pause_s * 2, ENDING_PAUSE_MAX_S)
        running.ended_at = now

    def _end_culprit(self) -> None:
        """If the system is out of processes, kill the task that recently started the most."""
        lasted_s = self._shortage.look(time.monotonic())
        running = [one for one in self.by_name.values() if one.status is None]
        if not lasted_s or not running:
            return
        begun = launcher_trees.newcomers([one.root for one in running], self._pid, launcher_shortage.NEW_S)
        culprit = max(running, key=lambda one: begun[one.root.pid])
        count = begun[culprit.root.pid]
        if launcher_shortage.is_culprit(count, lasted_s):
            culprit.reason = (
                f"killed: it started {count} processes and threads in a minute and reached the system limit"
            )
            self.kill(culprit)
            self._shortage.begin_anew()


def _beyond_text(pids: list[int]) -> str:
    """Return the message about processes that now belong to another user."""
    numbers = " ".join(map(str, pids[:PIDS_SHOWN_MAX]))
    runs = "runs" if len(pids) == 1 else "run"
    return (
        f"{_named(pids)} {runs} as another user now (sudo?) and cannot be killed by swarmtui; run: sudo kill {numbers}"
    )


def _named(pids: list[int]) -> str:
    return f"process{'' if len(pids) == 1 else 'es'} {' '.join(map(str, pids[:PIDS_SHOWN_MAX]))}"
