"""Injects errors and power cuts into a simulated disk."""

import errno
import os
from pathlib import Path

from swarmtui.sim.hardware.simulated_files import SimulatedFileSystem


class PowerCutError(BaseException):
    """Aborts the code under test. It is a BaseException, so that no error handler runs."""


def cut_at(disk: SimulatedFileSystem, step: int) -> None:
    """Raise PowerCutError at disk operation number `step`, counted from now."""
    count = 0

    def on_step(what: str, path: Path, length: int) -> None:
        nonlocal count
        count += 1
        if count == step:
            raise PowerCutError

    disk.on_step = on_step


def fail_once(disk: SimulatedFileSystem, what: str, number: int = errno.EIO) -> None:
    """Make the next operation of this kind fail, once."""

    def on_step(step: str, path: Path, length: int) -> None:
        if step == what:
            disk.on_step = None
            raise OSError(number, os.strerror(number))

    disk.on_step = on_step


def fail_always(disk: SimulatedFileSystem, what: str, number: int = errno.EMFILE) -> None:
    """Make every operation of this kind fail."""

    def on_step(step: str, path: Path, length: int) -> None:
        if step == what:
            raise OSError(number, os.strerror(number), str(path))

    disk.on_step = on_step
