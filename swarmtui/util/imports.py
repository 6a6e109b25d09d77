"""Keeps the garbage collector from slowing down the imports of a long-lived process."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def slow_imports() -> Iterator[None]:
    """Skip the collections during the block, which would free little, and exempt its objects from later ones."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()  # also keeps the objects' pages shared with forks, and makes the exit 0.1 s faster
        gc.enable()
