"""`python power_cut.py PROJECT [SECONDS PID]` kills all processes of a real cluster, and a command, after a delay."""

import sys
import time
from contextlib import suppress
from pathlib import Path

import psutil

POLL_S = 0.01


def cut_power(project: str, delay_s: str = "0", command_pid: str = "") -> None:
    from swarmtui.datadir.host_info import is_locked, running_host
    from swarmtui.datadir.layout import DIRECTORY_NAME

    directory = Path(project, DIRECTORY_NAME).resolve()
    time.sleep(float(delay_s))
    if command_pid:
        kill_tree(int(command_pid))
    while is_locked(directory):
        if host := running_host(directory):
            kill_tree(host.process.pid)
        time.sleep(POLL_S)


def kill_tree(pid: int) -> None:
    with suppress(psutil.NoSuchProcess):
        parent = psutil.Process(pid)
        for process in (parent, *parent.children(recursive=True)):
            with suppress(psutil.NoSuchProcess):
                process.kill()


if __name__ == "__main__":
    sys.path[0] = str(Path(__file__).parents[3])
    cut_power(*sys.argv[1:])
