"""Enforces one task's resource limits.

Each limit is enforced by a cgroup where possible, and otherwise by polling. Polling kills a task that exceeds its
memory or process limit, and pauses one that exceeds its CPU budget until the budget has refilled.
"""

import contextlib
import os
import signal
import sys
from collections.abc import Callable, Iterator

from swarmtui.agent.launcher import usage
from swarmtui.agent.launcher.cgroups import CPU, MEMORY, PIDS, Cgroup, Limits, find_parent_cgroups
from swarmtui.agent.launcher.trees import send_signal
from swarmtui.platforms.process_table import Process, ProcessTable
from swarmtui.util.out_of_memory import out_of_memory_text

POLL_INTERVAL_S = 0.1
POLL_CPU_SHARE_MAX = 0.05  # the share of one core that polling may use; the interval grows to stay below it
POLLS_OVER_LIMIT_MAX = 2  # in a row; one is not enough, as memory counts twice between vfork and exec


class CpuBudget:
    """A token bucket of processor time."""

    def __init__(self, cpus: float, now: float, machine_cpus: int) -> None:
        self._cpus = cpus
        self._machine_cpus = machine_cpus
        self._updated_at = now
        self._used_s = 0.0
        self._balance_s = 0.0

    def is_exceeded(self, used_s: float, now: float) -> bool:
        """Subtract the CPU time used since the last call from the budget, and return whether it is exceeded.

        `used_s` is the task's total. It can be wrong if a process exits during a scan, so the difference is clamped.
        """
        passed_s = now - self._updated_at
        spent_s = min(max(used_s - self._used_s, 0.0), passed_s * self._machine_cpus)
        self._balance_s = min(self._balance_s + passed_s * self._cpus - spent_s, POLL_INTERVAL_S * self._cpus)
        self._updated_at = now
        self._used_s = used_s
        return self._balance_s < 0


class Limiter:
    """Enforces one task's limits. Use `apply_during_spawn`, then `exceeded_limit` and `throttle` at each poll."""

    def __init__(self, mark: str, limits: Limits, now: float) -> None:
        self._mark = mark
        self._limits = limits
        parents = find_parent_cgroups()
        self._cgroup = Cgroup(mark, parents)
        self.polled_resources = limits.keys() - parents.keys()  # the limits that no cgroup can enforce
        self._budget = CpuBudget(limits.get(CPU, 0) / 1e9, now, os.cpu_count() or 1)
        self._polls_over_limit = 0
        self._is_throttled = False

    @contextlib.contextmanager
    def apply_during_spawn(self) -> Iterator[Callable[[int], None]]:
        """Put the task that is spawned inside this block under its limits.

        Yield a callback, which must be called with the PID of the main process between its fork and its exec.
        """
        try:
            yield self._before_exec
        except BaseException:
            self.close()
            raise
        self._after_exec()

    def _before_exec(self, pid: int) -> None:
        for resource in self._limits.keys() - self.polled_resources:
            try:
                self._cgroup.add_process(resource, pid)
                if resource != CPU:
                    self._cgroup.set_limit(resource, self._limits[resource])
            except OSError as error:
                self._fall_back_to_polling(resource, error)

    def _after_exec(self) -> None:
        """Set the CPU limit. If set earlier, a tiny limit would slow the exec and block the launcher for seconds."""
        if self._has_cgroup(CPU):
            try:
                self._cgroup.set_limit(CPU, self._limits[CPU])
            except OSError as error:
                self._fall_back_to_polling(CPU, error)

    def _has_cgroup(self, resource: str) -> bool:
        return resource in self._limits and resource not in self.polled_resources

    def _fall_back_to_polling(self, resource: str, error: OSError) -> None:
        self.polled_resources.add(resource)
        with contextlib.suppress(OSError):
            print(
                f"launcher: no {resource} cgroup for {self._mark}, polling its usage instead: {error}", file=sys.stderr
            )

    def oom_kill_reason(self) -> str:
        """Return an out-of-memory message if the kernel killed one of the task's processes, or else ""."""
        was_killed = self._has_cgroup(MEMORY) and self._cgroup.ran_out_of_memory()
        return out_of_memory_text(self._limits[MEMORY]) if was_killed else ""

    def exceeded_limit(self, processes: list[Process]) -> str:
        """Return a message about the limit that the task has exceeded, or "" if it is within its limits."""
        if PIDS in self.polled_resources and sum(process.threads for process in processes) > self._limits[PIDS]:
            return f"too many processes and threads (limit {self._limits[PIDS]})"
        is_over = MEMORY in self.polled_resources and usage.exceeds_memory(processes, self._limits[MEMORY])
        self._polls_over_limit = self._polls_over_limit + 1 if is_over else 0
        is_over_limit = self._polls_over_limit >= POLLS_OVER_LIMIT_MAX
        return out_of_memory_text(self._limits[MEMORY]) if is_over_limit else self.oom_kill_reason()

    def throttle(self, processes: list[Process], table: ProcessTable, now: float) -> None:
        """Stop the processes while the task is over its CPU budget, and let them continue once it is not."""
        if CPU in self.polled_resources and self._budget.is_exceeded(usage.cpu_s(processes, table), now):
            self._is_throttled = True
            send_signal(processes, signal.SIGSTOP)  # Repeat at each poll: processes may have been started or resumed.
        else:
            self.unthrottle(processes)

    def unthrottle(self, processes: list[Process]) -> None:
        if self._is_throttled:
            self._is_throttled = False
            send_signal(processes, signal.SIGCONT)

    def close(self) -> None:
        self._cgroup.remove()
