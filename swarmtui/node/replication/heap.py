"""Returns freed heap memory to the operating system.

The C library keeps freed memory for later allocations. After a snapshot or a recovery that can be as much as the store
itself uses, and it is not needed again soon. Only glibc can release it; elsewhere nothing happens.
"""

from __future__ import annotations

import ctypes

_malloc_trim = getattr(ctypes.CDLL(None), "malloc_trim", None)


def trim_heap() -> None:
    """Release free heap memory. Call this in a background thread.

    It releases the GIL but locks the heap, which delays allocations over 1 kB by at least 0.15 ms per MB released.
    """
    if _malloc_trim is not None:
        _malloc_trim(0)
