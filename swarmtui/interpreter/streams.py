"""Sets up the standard streams and handles closed pipes."""

from __future__ import annotations

import os
import sys
from typing import IO


def open_missing_streams() -> None:
    """Open the null device for any closed standard stream (`>&-`).

    Otherwise the next file or socket would get that descriptor, and our output would be written to it.
    """
    while (descriptor := os.open(os.devnull, os.O_RDWR)) <= 2:
        os.set_inheritable(descriptor, True)
    os.close(descriptor)
    sys.stdin = sys.stdin or open(0, encoding="utf-8", closefd=False)  # noqa: SIM115  (as long as the process)
    sys.stdout = sys.stdout or open(1, "w", encoding="utf-8", closefd=False)  # noqa: SIM115
    sys.stderr = sys.stderr or open(2, "w", encoding="utf-8", closefd=False)  # noqa: SIM115


def redirect_to_null(stream: IO[str]) -> None:
    """Redirect a stream to the null device after a broken pipe, so that Python's final flush does not fail."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())


def tolerate_encoding_errors() -> None:
    for stream in (sys.stdout, sys.stderr):
        reconfigure = getattr(stream, "reconfigure", None)
        if reconfigure is not None:
            reconfigure(errors="replace")
