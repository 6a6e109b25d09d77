"""Tracks each task until its last process exits.

When the main process exits, the remaining processes are killed. If the stop signal killed the main process, the others
first get that signal and the rest of the grace period. The exit is reported once no process is left, apart from those
that now belong to another user or are stuck in the kernel.
"""

import contextlib
import os
import signal
import time
from collections.abc import Callable

from swarmtui.agent.launcher import frames, limits, shortage, trees, usage
from swarmtui.agent.launcher.output import OutputRecorder
from swarmtui.platforms.parenthood import peek_exited_child
from swarmtui.platforms.process_table import Process, ProcessTable
from swarmtui.platforms.processes import scan

LINGER_S = 5.0  # how long to wait for killed processes that are stuck in the kernel
ENDING_PAUSE_S = 0.002  # initial pause between scans for an exited task's remaining processes
ENDING_PAUSE_MAX_S = 0.1
EMPTY_SCANS_MAX = 3  # a scan can miss a process, so up to this many must find nothing
PIDS_SHOWN_MAX = 5


class RunningTask:
    """The launcher's record of one task, from its spawn until its last process has exited."""

    def __init__(
        self,
        task_id: str,
        root: trees.RootProcess,
        recorder: OutputRecorder,
        env_and_cwd: frames.Frame | None = None,
        stdin: int = -1,
        limiter: limits.Limiter | None = None,
    ) -> None:
        self.task_id = task_id
        self.root = root
        self.recorder = recorder
        self.limiter = limiter
        self.exceeded_limit = ""  # message about the limit that the task exceeded
        self.is_frozen = False
        self.env_and_cwd = env_and_cwd or {}  # the `env` and `cwd` that the task was started with
        self.input_fd = stdin  # write end of the task's stdin, or -1
        self.has_terminal = recorder.is_terminal
        self.should_close_input = False  # whether to close stdin once the pending input is written
        self.pending_input = b""  # input that is not written yet
        self.status: int | None = None  # the main process's exit code, or minus its signal; None while it runs
        self.is_output_loss_reported = False
        self.has_daemonized = False  # whether it exited with 0, and left processes outside its group
        self.reason = ""  # why the launcher killed the task, or what it could not kill
        # Once the main process has exited, the process table is scanned until the task's other processes are gone too.
        self.ended_at = 0.0  # when LINGER_S begins: at the exit, or at the last scan within the grace period
        self.check_at = 0.0  # when the next scan is due
        self.pause_s = ENDING_PAUSE_S  # between scans
        self.empty_scans = 0  # how many scans in a row have found nothing to kill
        self.stop_signal = 0  # the last signal that the node requested
        self.grace_deadline = 0.0
        self.signalled_orphan_pids: set[int] = set()  # orphans to which the stop signal was forwarded

    def record_exit(self, status: int, now: float) -> None:
        self.status = status
        self.ended_at = now
        self.check_at = now

    def release_limits(self) -> None:
        """Remove the task's cgroup. Fail the task if it exceeded a limit, whatever its exit code."""
        if self.limiter is not None:
            if exceeded_limit := self.exceeded_limit or self.limiter.oom_kill_reason():
                self.status = -signal.SIGKILL
                self.reason = ""
                self.exceeded_limit = exceeded_limit
            self.limiter.close()

    def died_of_stop_signal(self, status: int | None, now: float) -> bool:
        """Whether the stop signal killed the main process and the grace period has not ended yet."""
        return self.stop_signal != 0 and status == -self.stop_signal and now < self.grace_deadline


class LauncherTasks:
    """All tasks of the launcher.

    `on_exit` is called with each finished task, and with the number of its processes that were killed but have not
    exited.
    """

    def __init__(self, on_exit: Callable[[RunningTask, int], None]) -> None:
        self.by_task_id: dict[str, RunningTask] = {}
        self._on_exit = on_exit
        self._pid = os.getpid()
        self._group = os.getpgrp()
        self._by_pid: dict[int, RunningTask] = {}
        self._abandoned_pids: set[int] = set()  # processes of finished tasks that could not be killed
        self._shortage = shortage.Shortage()
        self._limits_check_at = float("inf")

    def add(self, running: RunningTask) -> None:
        self.by_task_id[running.task_id] = self._by_pid[running.root.pid] = running
        if running.limiter is not None:
            self._limits_check_at = min(self._limits_check_at, time.monotonic() + limits.POLL_INTERVAL_S)

    def next_check_at(self) -> float | None:
        """Return when `run_checks` is next due, or None if there are no tasks."""
        if not self.by_task_id:
            return None
        exit_checks = [running.check_at for running in self.by_task_id.values() if running.status is not None]
        return min([self._shortage.check_at, self._limits_check_at, *exit_checks])

    def run_checks(self) -> None:
        """Run the periodic checks that are due: limits, exiting tasks, and process shortage."""
        if time.monotonic() >= self._limits_check_at:
            self._enforce_limits()
        self._finish_exited_tasks(time.monotonic())
        if self.by_task_id and time.monotonic() >= self._shortage.check_at:
            self._kill_fork_bomb()

    def _enforce_limits(self) -> None:
        """Kill the tasks that exceed a limit, throttle those that use too much CPU, and schedule the next check."""
        began_s = time.process_time()
        now = time.monotonic()
        limiters = {running: running.limiter for running in self.by_task_id.values() if running.limiter is not None}
        polled_pids = {running.root.pid for running, limiter in limiters.items() if limiter.polled_resources}
        table = ProcessTable()
        if polled_pids:
            table = usage.scan_descendants(self._pid, self._by_pid.keys() - polled_pids)
        for running, limiter in limiters.items():
            processes = self._find_processes(running, table) if limiter.polled_resources else []
            if exceeded_limit := limiter.exceeded_limit(processes):
                running.exceeded_limit = exceeded_limit
                self.kill(running)  # The OOM killer kills only one process, so kill the task's others too.
            elif running.is_frozen:
                continue
            elif running.stop_signal:
                limiter.unthrottle(processes)  # Unthrottle the task, so that it can use its grace period.
            else:
                limiter.throttle(processes, table, now)
        pause_s = max(limits.POLL_INTERVAL_S, (time.process_time() - began_s) / limits.POLL_CPU_SHARE_MAX)
        self._limits_check_at = now + pause_s if limiters else float("inf")

    # ---- signals ----

    def stop(self, running: RunningTask, number: int, grace_s: float) -> None:
        """Signal only the main process, as Docker does, so that it can stop its workers in order."""
        os.kill(running.root.pid, number)
        running.stop_signal = number
        running.grace_deadline = time.monotonic() + grace_s

    def kill(self, running: RunningTask) -> None:
        trees.kill(self._find_processes(running), self._group)
        running.grace_deadline = 0.0
        # The main process belongs to another user now and cannot be killed, so stop waiting for it.
        if running.status is None and trees.is_unkillable(running.root):
            self._by_pid.pop(running.root.pid, None)
            running.record_exit(-signal.SIGKILL, time.monotonic())

    def freeze(self, running: RunningTask) -> None:
        running.is_frozen = True
        trees.freeze(running.root, self._roots_of_other_tasks(running), self._pid)

    def thaw(self, running: RunningTask) -> None:
        running.is_frozen = False
        trees.thaw(running.root, self._roots_of_other_tasks(running), self._pid)

    def kill_all(self) -> str:
        """Kill all descendants of the launcher. Return a message about any that could not be killed, or ""."""
        unkillable = trees.kill_all(self._pid, [running.root for running in self.by_task_id.values()])
        for running in self.by_task_id.values():
            running.release_limits()
        return _unkillable_text(unkillable) if unkillable else ""

    def _roots_of_other_tasks(self, running: RunningTask) -> list[trees.RootProcess]:
        return [other.root for other in self.by_task_id.values() if other is not running]

    def _find_processes(self, running: RunningTask, table: ProcessTable | None = None) -> list[Process]:
        return trees.task_processes(running.root, self._roots_of_other_tasks(running), self._pid, table)

    # ---- exits ----

    def reap(self) -> None:
        """Reap all exited children: main processes and adopted orphans."""
        with contextlib.suppress(ChildProcessError):
            while True:
                pid, status = os.waitpid(self._next_to_reap(), os.WNOHANG)
                if pid == 0:
                    return
                self._abandoned_pids.discard(pid)
                running = self._by_pid.pop(pid, None)
                if running is not None:
                    running.record_exit(os.waitstatus_to_exitcode(status), time.monotonic())

    def _next_to_reap(self) -> int:
        """Return the PID of the next child to reap, or -1 for any. For a task's main process, kill its group first.

        The group ID cannot be reused until that process is reaped, so this is safe without a scan.
        """
        if (exited_child := peek_exited_child()) is None:
            return -1
        pid, status = exited_child
        running = self._by_pid.get(pid)
        if running is not None and not running.died_of_stop_signal(status, time.monotonic()):
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(pid, signal.SIGKILL)
        return pid

    def _has_no_processes(self, running: RunningTask, table: ProcessTable | None) -> bool:
        """Whether the task has no process left, according to one complete scan or several incomplete ones."""
        is_complete = table is not None and not table.vanished_count
        return running.empty_scans > 0 and (is_complete or running.empty_scans >= EMPTY_SCANS_MAX)

    def _finish_exited_tasks(self, now: float) -> None:
        """Kill the remaining processes of exited tasks, and report each task that has no killable process left."""
        due_tasks = [
            running for running in self.by_task_id.values() if running.status is not None and running.check_at <= now
        ]
        table = scan() if due_tasks else None
        for running in due_tasks:
            processes = [
                process for process in self._find_processes(running, table) if process.pid not in self._abandoned_pids
            ]
            if processes and running.died_of_stop_signal(running.status, now):
                self._forward_stop_signal(running, processes, now)
                continue
            unkillable = [process.pid for process in processes if trees.is_unkillable(process)]
            survivors = [process for process in processes if process.pid not in unkillable]
            running.empty_scans = 0 if survivors else running.empty_scans + 1
            self._add_daemon_hint(running, survivors)
            if now < running.ended_at + LINGER_S and not self._has_no_processes(running, table):
                trees.kill(survivors, self._group)
                running.check_at = now + running.pause_s
                running.pause_s = min(running.pause_s * 2, ENDING_PAUSE_MAX_S) if survivors else ENDING_PAUSE_S
                continue
            running.release_limits()
            self._abandon_processes(running, unkillable, [process.pid for process in survivors])
            del self.by_task_id[running.task_id]
            self._on_exit(running, len(survivors))

    def _add_daemon_hint(self, running: RunningTask, survivors: list[Process]) -> None:
        """Add a hint to the task's exit reason if the program daemonized itself."""
        daemons = [process.pid for process in survivors if process.group != running.root.pid]
        if daemons and running.status == 0 and not running.stop_signal and not running.reason:
            running.has_daemonized = True
            running.reason = (
                f"{_format_pids(daemons)} went into the background and stopped with the task; "
                "run the program in the foreground"
            )

    def _abandon_processes(self, running: RunningTask, unkillable: list[int], stuck: list[int]) -> None:
        """Stop waiting for processes that cannot be killed, and keep them from being attributed to another task."""
        self._abandoned_pids.update(unkillable, stuck)
        if unkillable:
            running.reason = _unkillable_text(unkillable)
        elif stuck:
            running.reason = f"killed, but disk or network I/O is still blocking {_format_pids(stuck)}"

    def _forward_stop_signal(self, running: RunningTask, survivors: list[Process], now: float) -> None:
        """Forward the stop signal to the main process's orphaned children, so that they can stop their own children."""
        orphans = [
            process
            for process in survivors
            if process.parent in (1, self._pid) and process.pid not in running.signalled_orphan_pids
        ]
        trees.send_signal(orphans, running.stop_signal)
        running.signalled_orphan_pids.update(process.pid for process in orphans)
        running.check_at = min(now + running.pause_s, running.grace_deadline)
        running.pause_s = min(running.pause_s * 2, ENDING_PAUSE_MAX_S)
        running.ended_at = now

    def _kill_fork_bomb(self) -> None:
        """If the system is out of processes, kill the task that recently started the most processes and threads."""
        lasted_s = self._shortage.check(time.monotonic())
        live_tasks = [task for task in self.by_task_id.values() if task.status is None]
        if not lasted_s or not live_tasks:
            return
        new_threads = trees.count_new_threads([task.root for task in live_tasks], self._pid, shortage.NEW_S)
        culprit = max(live_tasks, key=lambda task: new_threads[task.root.pid])
        count = new_threads[culprit.root.pid]
        if shortage.is_fork_bomb(count, lasted_s):
            reason = f"killed: it started {count} processes and threads in a minute and reached the system limit"
            culprit.reason = reason
            self.kill(culprit)
            self._shortage.reset()


def _unkillable_text(pids: list[int]) -> str:
    numbers = " ".join(map(str, pids[:PIDS_SHOWN_MAX]))
    if len(pids) == 1:
        problem = f"{_format_pids(pids)} runs as another user now (sudo?) and cannot be killed by swarmtui"
    else:
        problem = f"{_format_pids(pids)} run as another user now (sudo?) and cannot be killed by swarmtui"
    return f"{problem}; run: sudo kill {numbers}"


def _format_pids(pids: list[int]) -> str:
    numbers = " ".join(map(str, pids[:PIDS_SHOWN_MAX]))
    return f"process {numbers}" if len(pids) == 1 else f"processes {numbers}"
