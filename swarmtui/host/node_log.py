"""Limits the size of `node.log`, the output of a node and its launcher."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

NODE_LOG_BYTES_MAX = 5 * 1024 * 1024
CHUNK_BYTES = 256 * 1024


def trim(log: Path) -> str:
    """Empty an oversized log, keeping its tail as `.log.1` if the disk has room. Return an error message, or ""."""
    try:
        if log.stat().st_size <= NODE_LOG_BYTES_MAX:
            return ""
        _save_tail(log, log.with_suffix(".log.1"))
        os.truncate(log, 0)
    except FileNotFoundError:
        return ""
    except OSError as error:
        return error.strerror or str(error)
    return ""


def _save_tail(log: Path, beside: Path) -> None:
    try:
        with log.open("rb") as source, beside.open("wb") as target:
            source.seek(-NODE_LOG_BYTES_MAX, os.SEEK_END)
            for _ in range(NODE_LOG_BYTES_MAX // CHUNK_BYTES):
                target.write(source.read(CHUNK_BYTES))
    except OSError:  # on a full disk, freeing space matters more than keeping old lines
        with contextlib.suppress(OSError):
            beside.unlink(missing_ok=True)
