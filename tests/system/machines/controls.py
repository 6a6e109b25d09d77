"""Shifts the clock of a cluster's processes and makes their forks fail, through a preloaded library."""

import shutil
import subprocess
import sys
from pathlib import Path

from tests.system.cluster.real_cluster import RealCluster

SOURCE = Path(__file__).with_name("shims") / "machine.c"


class Skipped(Exception):
    """The environment cannot be simulated here. The message says what is missing."""


class Controls:
    """Controls every process that the cluster starts from now on. `room` is a scratch directory. Raises Skipped."""

    def __init__(self, cluster: RealCluster, room: Path) -> None:
        compiler = shutil.which("cc")
        if compiler is None or not sys.platform.startswith("linux"):
            raise Skipped("needs Linux and a C compiler")
        self._clock, self._refused, library = room / "clock", room / "refused", room / "machine.so"
        subprocess.run([compiler, "-shared", "-fPIC", "-o", str(library), str(SOURCE), "-ldl"], check=True)
        self.set_clock(0)
        cluster.preload(library, SWARMTUI_TEST_CLOCK=str(self._clock), SWARMTUI_TEST_REFUSED=str(self._refused))

    def set_clock(self, wrong_by_s: int) -> None:
        new = self._clock.with_suffix(".new")
        new.write_text(str(wrong_by_s))
        new.replace(self._clock)

    def refuse_processes(self, refused: bool) -> None:
        """Make the creation of processes and threads fail, or work again."""
        if refused:
            self._refused.touch()
        else:
            self._refused.unlink(missing_ok=True)
