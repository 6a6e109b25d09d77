"""Sets up the standard streams and handles closed pipes."""

from __future__ import annotations

import os
import sys
from typing import IO


def open_missing_streams() -> None:
    """Standard streams that were closed (`>&-`) become the null device: else the next file or socket opened would take
    their numbers, and be written to."""
    while (descriptor := os.open(os.devnull, os.O_RDWR)) <= 2:
        os.set_inheritable(descriptor, True)
    os.close(descriptor)
    sys.stdin = sys.stdin or open(0, encoding="utf-8", closefd=False)  # noqa: SIM115  (as long as the process)
    sys.stdout = sys.stdout or open(1, "w", encoding="utf-8", closefd=False)  # noqa: SIM115
    sys.stderr = sys.stderr or open(2, "w", encoding="utf-8", closefd=False)  # noqa: SIM115


def silence(stream: IO[str]) -> None:
    """Nobody reads any more: what is still buffered goes nowhere, and the interpreter's last flush finds no broken pipe."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())


def replace_unsayable() -> None:
    """What a stream's encoding cannot say is replaced, never an error."""
    for stream in (sys.stdout, sys.stderr):
        reconfigure = getattr(stream, "reconfigure", None)
        if reconfigure is not None:
            reconfigure(errors="replace")
