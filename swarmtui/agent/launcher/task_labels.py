"""Labels a task's processes in a way that programs do not overwrite. Part of the launcher: standard library only.

Servers that show their state in the process table (nginx, PostgreSQL, all that call setproctitle) write over their environment,
the mark in it included, and `env -i` starts without one. Limits of resources stay: every descendant has them, whatever it runs
and whichever session it makes. So each task starts with a limit of real-time processor use that no program ever reaches (146
thousand years and more) and whose lower bits tell cluster, node and task. Linux only; elsewhere the environment has to do.
"""

from __future__ import annotations

import resource

IS_LABEL = 1 << 62  # microseconds
SIZES = (16_777_213, 262_139, 1_048_573)  # cluster, node, task: the largest primes of 24, 18 and 20 bits
BITS = (24, 18, 20)

_LIMIT = getattr(resource, "RLIMIT_RTTIME", None)


def label_for(mark: str) -> int:
    """Of a mark `cluster/node/task`; 0 if it is none."""
    parts = mark.split("/")
    return _join(parts) if len(parts) == len(SIZES) else 0


def _join(parts: list[str]) -> int:
    label = 1
    for part, size, bits in zip(parts, SIZES, BITS, strict=True):
        label = label << bits | int.from_bytes(part.encode("utf-8", "replace"), "big") % size
    return label


def set_label(label: int) -> None:
    """On this process, and all that it will start. Where the user has such a limit, that one stays."""
    if _LIMIT is None or not label:
        return
    hard = resource.getrlimit(_LIMIT)[1]
    if hard == resource.RLIM_INFINITY:
        try:
            resource.setrlimit(_LIMIT, (label, hard))
        except (OSError, ValueError, OverflowError):  # smaller numbers on this system
            return


def label_of(pid: int) -> int:
    """0 if it has none, is gone, or is another user's."""
    if _LIMIT is None or not hasattr(resource, "prlimit"):
        return 0
    try:
        soft = resource.prlimit(pid, _LIMIT)[0]
    except (OSError, ValueError):
        return 0
    return soft if soft & IS_LABEL and soft > 0 else 0


def is_of(label: int, cluster_id: str, node_id: str = "") -> bool:
    """Whether the task of this label is one of this cluster's, and of this node's if one is given."""
    known = 2 if node_id else 1
    rest = sum(BITS[known:])
    return bool(label) and label >> rest == _join([cluster_id, node_id, ""]) >> rest
