"""Returns freed heap memory to the operating system.

The C library keeps freed memory for later allocations. After a snapshot or a recovery that can be as much as the store itself
uses, and it is not needed again soon. Only glibc can be asked to release it; elsewhere nothing happens.
"""

from __future__ import annotations

import ctypes

_malloc_trim = getattr(ctypes.CDLL(None), "malloc_trim", None)


def give_back() -> None:
    """For a thread beside the event loop. It holds no lock of the interpreter, but the heap's own: a request for more than a
    kilobyte waits meanwhile, some 0.15 ms for each MB that goes back, and longer where the processors are busy."""
    if _malloc_trim is not None:
        _malloc_trim(0)
