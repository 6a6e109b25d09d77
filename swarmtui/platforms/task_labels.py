"""Tells which task a process belongs to: by its *mark*, the variable SWARMTUI_TASK, and on Linux by its *label*.

The mark can get lost: nginx, PostgreSQL and other callers of setproctitle overwrite their
environment, and `env -i` clears it. Resource limits, however, are inherited by every descendant. So each task starts
with an unreachably high RLIMIT_RTTIME (over 146,000 years) whose low bits encode its cluster, node and task.
"""

import resource

from swarmtui.platforms.processes import read_variable

MARK = "SWARMTUI_TASK"
IS_LABEL = 1 << 62  # the highest bit of every label
SIZES = (16_777_213, 262_139, 1_048_573)  # cluster, node, task: the largest primes of 24, 18 and 20 bits
BITS = (24, 18, 20)

_LIMIT = getattr(resource, "RLIMIT_RTTIME", None)


def read_mark(pid: int) -> str:
    """Return a process's SWARMTUI_TASK, or "" if it has none or its environment is unreadable."""
    return read_variable(pid, MARK)


def label_for(mark: str) -> int:
    """Return the numeric label for a SWARMTUI_TASK value (`cluster/node/task`), or 0 for any other string."""
    parts = mark.split("/")
    return _encode_label(parts) if len(parts) == len(SIZES) else 0


def _encode_label(parts: list[str]) -> int:
    """Pack a hash of the cluster, node and task ID into one number, below a leading 1 that becomes IS_LABEL."""
    label = 1
    for part, size, bits in zip(parts, SIZES, BITS, strict=True):
        label = label << bits | int.from_bytes(part.encode("utf-8", "replace"), "big") % size
    return label


def set_label(label: int) -> None:
    """Label this process and its future descendants, unless the user has set a hard RLIMIT_RTTIME."""
    if _LIMIT is None or not label:
        return
    hard = resource.getrlimit(_LIMIT)[1]
    if hard == resource.RLIM_INFINITY:
        try:
            resource.setrlimit(_LIMIT, (label, hard))
        except OSError, ValueError, OverflowError:  # The label does not fit in this system's resource limits.
            return


def read_label(pid: int) -> int:
    """Return a process's label, or 0 if it has none, has exited or belongs to another user."""
    if _LIMIT is None or not hasattr(resource, "prlimit"):
        return 0
    try:
        soft = resource.prlimit(pid, _LIMIT)[0]
    except OSError, ValueError:
        return 0
    # RLIM_INFINITY is outside this range: it is -1 before Python 3.15, and then the largest 64-bit number.
    return soft if IS_LABEL <= soft < 2 * IS_LABEL else 0


def label_belongs_to(label: int, cluster_id: str, node_id: str = "") -> bool:
    """Whether the label belongs to a task of this cluster and, if `node_id` is given, of this node."""
    compared_parts = 2 if node_id else 1
    ignored_bits = sum(BITS[compared_parts:])
    return bool(label) and label >> ignored_bits == _encode_label([cluster_id, node_id, ""]) >> ignored_bits
