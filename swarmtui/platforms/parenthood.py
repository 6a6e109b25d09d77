"""Parent and child features that only Linux has. Elsewhere these functions do nothing, and process 1 adopts orphans."""

import ctypes
import os
import sys

ADOPTS_ORPHANS: bool = sys.platform == "linux"
PR_SET_PDEATHSIG = 1  # linux/prctl.h
PR_SET_CHILD_SUBREAPER = 36

_prctl = ctypes.CDLL(None, use_errno=True).prctl if ADOPTS_ORPHANS else None  # looked up before any fork


def become_subreaper() -> None:
    """Make this process adopt every descendant that loses its parent."""
    _set_process_option(PR_SET_CHILD_SUBREAPER, 1)


def signal_on_parent_exit(number: int) -> None:
    """Have the kernel send this process the signal when its parent exits."""
    _set_process_option(PR_SET_PDEATHSIG, number)


def peek_exited_child() -> tuple[int, int] | None:
    """Return the pid and exit code of an exited child, without reaping it. Raises ChildProcessError."""
    if sys.platform == "linux":
        child = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        if child:
            code = child.si_status if child.si_code == os.CLD_EXITED else -child.si_status
            return child.si_pid, code
    return None


def _set_process_option(option: int, value: int) -> None:
    if _prctl is not None and _prctl(option, value, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), f"prctl({option})")
