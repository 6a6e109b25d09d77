"""Sends a signal to a whole node: its process, its launcher and all its tasks.

A node's processes are its descendants, plus processes that left the tree but have its SWARMTUI_TASK variable
(`agent.task.sweep`). psutil compares the pid and start time before each signal, so a reused pid is never signalled.
"""

import signal
from collections.abc import Callable, Collection, Sequence
from typing import Protocol

import psutil
import trio

from swarmtui.datadir.process_identity import ProcessName
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.util.threads import run_in_thread

LAUNCHER_EXIT_TIMEOUT_S = 1.0  # how long the launcher gets to kill its tasks once its node is gone
POLL_INTERVAL_S = 0.01
FREEZE_ROUNDS_MAX = 10  # the tree is rescanned, because it may grow while it is being stopped

Marked = Callable[[], Sequence[psutil.Process]]
"""A function that finds a node's processes by their SWARMTUI_TASK variable. It is slow, so run it in a thread."""


class NodeTree(Protocol):
    """A node's process with its launcher and tasks."""

    @property
    def name(self) -> ProcessName: ...

    def kill_node(self) -> None:
        """Kill only the node, without waiting. Its launcher then kills the tasks."""

    async def crash(self) -> None:
        """Kill the node and all its processes at once, as if its machine had lost power."""

    async def freeze(self, marked: Marked) -> None:
        """Pause the node and all its processes with SIGSTOP."""

    async def thaw(self, marked: Marked) -> None:
        """Resume the processes, even if another program paused them. A task that was itself paused stays paused."""


class SignalledTree:
    """The `NodeTree` of a real process. Raises ProcessLookupError if there is no such process."""

    def __init__(self, pid: int) -> None:
        name = ProcessName.of(pid)
        if name is None:
            raise ProcessLookupError("the process exited immediately")
        self.name = name
        self._node = psutil.Process(pid)
        # The processes that were already paused before `freeze`; None while the tree is not frozen.
        self._paused_before: list[psutil.Process] | None = None

    def kill_node(self) -> None:
        send_signal(self._node, signal.SIGKILL)

    async def crash(self) -> None:
        await crash(self._node)

    async def freeze(self, marked: Marked) -> None:
        self._paused_before = self._paused_alone()
        await freeze(self._node, marked)

    async def thaw(self, marked: Marked) -> None:
        await thaw(self._node, marked, self._paused_alone())
        self._paused_before = None

    def _paused_alone(self) -> list[psutil.Process]:
        """Return the processes that were paused on their own, and so must stay paused when the node is resumed."""
        if self._paused_before is not None:
            return self._paused_before
        return paused_alone(self._node)


def descendants(process: psutil.Process) -> list[psutil.Process]:
    """Return all live descendants, parents before their children."""
    try:
        return process.children(recursive=True)
    except UNREADABLE:
        return []


def children(process: psutil.Process) -> list[psutil.Process]:
    try:
        return process.children()
    except UNREADABLE:
        return []


def send_signal(process: psutil.Process, number: signal.Signals) -> bool:
    """Send a signal. Return False if the process is gone or its pid was reused."""
    try:
        process.send_signal(number)
    except UNREADABLE:
        return False
    return True


async def freeze(node: psutil.Process, marked: Marked) -> list[psutil.Process]:
    """Send SIGSTOP to the node and then to all its processes. Return the stopped processes in order."""
    stopped: list[psutil.Process] = [node]
    send_signal(node, signal.SIGSTOP)
    for _ in range(FREEZE_ROUNDS_MAX):
        tree = descendants(node)
        new_processes = [process for process in tree if process not in stopped]
        if not new_processes:
            break
        for process in new_processes:
            send_signal(process, signal.SIGSTOP)
        stopped += new_processes
    for process in await run_in_thread(marked):
        if process not in stopped:
            send_signal(process, signal.SIGSTOP)
            stopped.append(process)
    return stopped


def paused_alone(node: psutil.Process) -> list[psutil.Process]:
    """Return the node's processes that are stopped although it runs, as those of a paused task are."""
    return [] if _is_stopped(node) else list(filter(_is_stopped, descendants(node)))


def _is_stopped(process: psutil.Process) -> bool:
    try:
        return bool(process.status() == psutil.STATUS_STOPPED)
    except UNREADABLE:
        return False


async def thaw(node: psutil.Process, marked: Marked, keep: Collection[psutil.Process] = ()) -> None:
    """Send SIGCONT to the tasks, then the launcher, then the node. The processes in `keep` stay stopped."""
    tree = descendants(node)
    marked_processes = await run_in_thread(marked)
    strays = [process for process in marked_processes if process not in tree]
    for process in [*reversed(strays), *reversed(tree), node]:
        if process not in keep:
            send_signal(process, signal.SIGCONT)


async def crash(node: psutil.Process) -> None:
    """Send SIGKILL to the node and all its processes, as if its machine had lost power.

    The launcher gets a moment to exit by itself. It is the subreaper of all tasks, so it also finds processes that were
    forked during our scan.
    """
    tree = descendants(node)
    launchers = [process for process in tree if process in children(node)]
    send_signal(node, signal.SIGKILL)
    for process in tree:
        if process not in launchers:
            send_signal(process, signal.SIGKILL)
    for launcher in launchers:
        send_signal(launcher, signal.SIGCONT)
    await wait_ended(launchers, LAUNCHER_EXIT_TIMEOUT_S)
    for launcher in launchers:
        for process in [*descendants(launcher), launcher]:
            send_signal(process, signal.SIGKILL)


async def wait_ended(processes: Sequence[psutil.Process], limit_s: float) -> None:
    """Wait until all these processes have exited, or for `limit_s`. This polls, because they are not our children."""
    with trio.move_on_after(limit_s):
        while True:
            if not any(is_alive(process) for process in processes):
                return
            await trio.sleep(POLL_INTERVAL_S)


def is_alive(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except UNREADABLE:
        return False
