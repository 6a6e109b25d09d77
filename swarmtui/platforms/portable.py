"""Processes on macOS, read with psutil. See `procfs` for what each function means."""

import contextlib
import os
import subprocess

import psutil

from swarmtui.platforms.process_table import TICKS, Process
from swarmtui.platforms.psutil_errors import UNREADABLE

LIBRARY_PATH = os.path.dirname(os.path.dirname(psutil.__file__))


def pids() -> list[int]:
    return sorted(filter(None, psutil.pids()), reverse=True)  # 0 is the kernel, but means "this process" to getsid


def child_pids(pid: int) -> list[int] | None:
    return None


def read_process(pid: int) -> Process | None:
    try:
        process = psutil.Process(pid)
        with process.oneshot():
            zombie = process.status() == psutil.STATUS_ZOMBIE
            group, session = (0, 0) if zombie else (os.getpgid(pid), os.getsid(pid))  # both fail for a zombie
            row = Process(pid, process.ppid(), group, session, round(process.create_time() * TICKS), zombie)
            with contextlib.suppress(*UNREADABLE):  # only root sees other users' usage
                row.cpu_s = sum(process.cpu_times()[:4])  # user and system time, its own and its children's
                memory = process.memory_info()
                row.threads = process.num_threads()
                row.resident_bytes = memory.rss
    except UNREADABLE:
        return None
    return row


def thread_start_times(pid: int) -> list[int]:
    return []


def read_variable(pid: int, name: str) -> str:
    """Return a process's environment variable. macOS may hide the environment of system programs such as /bin/sh."""
    try:
        return psutil.Process(pid).environ().get(name, "")
    except UNREADABLE:
        return ""


def is_same_user(pid: int) -> bool:
    try:
        return psutil.Process(pid).uids().real == os.getuid()
    except UNREADABLE:
        return False


def anonymous_memory_bytes(process: Process) -> int:
    return process.resident_bytes


def pss_memory_bytes(process: Process) -> int:
    return process.resident_bytes


def disk_bytes(process: Process) -> tuple[int, int]:
    return 0, 0


def start_ticks(pid: int) -> int:
    """Return a process's start time relative to that of process 1, so that all programs agree on it.

    When the clock is set, psutil shifts all start times, but only in the programs that were already running.
    """
    try:
        return round((psutil.Process(pid).create_time() - psutil.Process(1).create_time()) * TICKS)
    except UNREADABLE:
        return 0


def boot_id() -> str:
    command = ["/usr/sbin/sysctl", "-n", "kern.bootsessionuuid"]
    try:
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()
    except FileNotFoundError, subprocess.CalledProcessError:
        return ""
