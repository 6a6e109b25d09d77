"""Processes on Linux, read from /proc. Importing psutil would make every launcher slower to start and larger."""

import os

from swarmtui.platforms.process_table import TICKS, Process

LIBRARY_PATH = ""  # what `python -S` must append to sys.path to import this module
PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")


def pids() -> list[int]:
    """List all processes, highest pid first. Raises OSError."""
    return sorted((int(name) for name in os.listdir("/proc") if name.isdigit()), reverse=True)


def child_pids(pid: int) -> list[int] | None:
    """List a process's children without a scan. Return None if it is gone or the kernel keeps no such list."""
    if not os.path.exists(f"/proc/{pid}/task/{pid}/children"):
        return None
    return [int(child) for thread in _thread_directories(pid) for child in _read(f"{thread}/children").split()]


def read_process(pid: int) -> Process | None:
    return _parse_stat(pid, _read(f"/proc/{pid}/stat", 1024))


def thread_start_times(pid: int) -> list[int]:
    """Return the start time of each thread, in the unit of `Process.start`, or [] if unknown."""
    threads = (_parse_stat(pid, _read(f"{directory}/stat")) for directory in _thread_directories(pid))
    return [thread.start for thread in threads if thread is not None]


def read_variable(pid: int, name: str) -> str:
    """Return a variable from the environment that a process started with, or "" if it is unset or unreadable."""
    _, separator, rest = (b"\0" + _read(f"/proc/{pid}/environ")).rpartition(f"\0{name}=".encode())
    return rest.partition(b"\0")[0].decode("utf-8", "replace") if separator else ""


def is_same_user(pid: int) -> bool:
    try:
        return os.stat(f"/proc/{pid}").st_uid == os.getuid()
    except OSError:
        return False


def anonymous_memory_bytes(process: Process) -> int:
    """Return the memory that counts against a limit. Cached file pages are excluded, as a cgroup reclaims them."""
    kilobytes = _sum_proc_file_fields(process, "smaps_rollup", b"Pss_Anon:", b"Pss_Shmem:", b"SwapPss:")
    return 1024 * (kilobytes or _sum_proc_file_fields(process, "status", b"RssAnon:", b"RssShmem:", b"VmSwap:"))


def pss_memory_bytes(process: Process) -> int:
    """Return the resident memory, with shared pages divided among the processes that share them."""
    return 1024 * _sum_proc_file_fields(process, "smaps_rollup", b"Pss:") or process.resident_bytes


def disk_bytes(process: Process) -> tuple[int, int]:
    """Return the bytes read and written, or zeros if unknown."""
    return _sum_proc_file_fields(process, "io", b"read_bytes:"), _sum_proc_file_fields(process, "io", b"write_bytes:")


def start_ticks(pid: int) -> int:
    """Return a process's start time in clock ticks since boot, or 0 if it is gone or the time is unknown."""
    process = read_process(pid)
    return process.start if process is not None else 0


def boot_id() -> str:
    """Return an ID that changes at every boot, or "" if the system has none."""
    return _read("/proc/sys/kernel/random/boot_id").decode().strip()


def _parse_stat(pid: int, line: bytes) -> Process | None:
    """Parse /proc/PID/stat, or return None if it is cut short. `fields[0]` is field 3 of proc(5), the state."""
    # The program's name is in parentheses and may itself contain parentheses and spaces.
    fields = line[line.rfind(b")") + 2 :].split()
    if len(fields) < 22:
        return None
    zombie = fields[0] in (b"Z", b"X")
    # Indexes 1 to 3 are the parent, group and session, 19 is the start time, and 17 the number of threads.
    process = Process(pid, int(fields[1]), int(fields[2]), int(fields[3]), int(fields[19]), zombie, int(fields[17]))
    process.cpu_s = sum(map(int, fields[11:15])) / TICKS  # user and system time, its own and its reaped children's
    process.resident_bytes = int(fields[21]) * PAGE_BYTES
    return process


def _thread_directories(pid: int) -> list[str]:
    try:
        return [f"/proc/{pid}/task/{name}" for name in os.listdir(f"/proc/{pid}/task")]
    except OSError:
        return []


def _sum_proc_file_fields(process: Process, file: str, *fields: bytes) -> int:
    """Add up these fields of a /proc file. Return 0 if the first is missing, as on older kernels."""
    text = _read(f"/proc/{process.pid}/{file}")
    if fields[0] not in text:
        return 0
    return sum(int(line.split()[1]) for line in text.split(b"\n") if line.startswith(fields))


def _read(path: str, size: int = -1) -> bytes:
    try:
        with open(path, "rb", buffering=0) as file:
            return file.read(size)
    except OSError:
        return b""
