"""Simulates machine faults: clock jumps, and running out of processes, descriptors or disk space.

Only the cluster's processes and its private disk are affected. Faults that cannot be simulated here are left out.
"""

import contextlib
import random
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import psutil

from tests.system.cluster.real_cluster import RealCluster
from tests.system.machines.controls import Controls, Skipped

CLOCK_STEPS_S = (3, 60, 3600, 86_400 * 30, 86_400 * 365)
DISK_MB = 640  # Each manager has several log segments of 8 MiB.
PIECE_BYTES = 64 * 1024


class Machine:
    """The machine of a cluster that has not started yet. `lacking` explains why some faults are unavailable."""

    def __init__(self, real: RealCluster, room: Path, disk: Path | None = None) -> None:
        """`room` is a scratch directory, and `disk` a small file system that only the cluster uses."""
        self._ballast = None if disk is None else disk / "ballast"
        self._limited: dict[psutil.Process, tuple[int, int]] = {}
        self._controls: Controls | None = None
        self.available_faults: list[str] = ["open files"] if sys.platform.startswith("linux") else []
        self.lacking: list[str] = []
        try:
            self._controls = Controls(real, room)
            self.available_faults += ["clock", "processes"]
        except Skipped as why:
            self.lacking.append(f"no clock is set and no process refused: {why}")
        if self._ballast is not None:
            self.available_faults.append("disk")
        else:
            self.lacking.append("no disk is filled: it needs root, Linux, and no --keep")

    def set_clock(self, rng: random.Random) -> str:
        """Move the clock by a random step, and return the step as text."""
        assert self._controls is not None
        step_s = rng.choice(CLOCK_STEPS_S) * rng.choice((1, -1))
        self._controls.set_clock(step_s)
        return f"{step_s:+d} s"

    def refuse_processes(self) -> None:
        assert self._controls is not None
        self._controls.refuse_processes(True)

    def limit_open_files(self, pids: Sequence[int]) -> None:
        """Keep these processes from opening any more files."""
        for pid in pids:
            with contextlib.suppress(psutil.Error):
                process = psutil.Process(pid)
                _, hard = before = process.rlimit(psutil.RLIMIT_NOFILE)
                process.rlimit(psutil.RLIMIT_NOFILE, (process.num_fds(), hard))
                self._limited.setdefault(process, before)

    def fill_disk(self) -> None:
        assert self._ballast is not None
        with contextlib.suppress(OSError), self._ballast.open("ab", buffering=0) as file:
            while True:
                file.write(bytes(PIECE_BYTES))

    def repair(self) -> None:
        """Undo all faults."""
        if self._controls is not None:
            self._controls.set_clock(0)
            self._controls.refuse_processes(False)
        for process, limits in self._limited.items():
            with contextlib.suppress(psutil.Error):
                if process.is_running():  # This also guards against PID reuse.
                    process.rlimit(psutil.RLIMIT_NOFILE, limits)
        self._limited.clear()
        if self._ballast is not None:
            self._ballast.unlink(missing_ok=True)


@contextlib.contextmanager
def small_disk(directory: Path) -> Iterator[Path]:
    """Mount a small tmpfs on `directory`. Use this only in a private mount namespace."""
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MB}M", "tmpfs", str(directory)], check=True)
    try:
        yield directory
    finally:
        subprocess.run(["umount", "--lazy", str(directory)], check=True)
