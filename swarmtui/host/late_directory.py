"""How a host that was started early learns its directory. `commands.machine.early_host` describes the steps."""

import os
import select
import socket
from pathlib import Path

FROM_INPUT = "-"  # the host's argument in place of a directory
PATH_BYTES_MAX = 64 * 1024
INPUT = 0
OUTPUT = 1
ERRORS = 2


def send_directory(channel: socket.socket, directory: Path, log: int) -> None:
    """Send the directory and the descriptor of its log to the host. Raises OSError if the host has exited."""
    socket.send_fds(channel, [os.fsencode(directory)], [log])


def receive_directory() -> Path | None:
    """Wait for the directory, and redirect all output to its log. Return None if the command has given up instead."""
    with socket.socket(fileno=os.dup(INPUT)) as channel:
        path, logs, _, _ = socket.recv_fds(channel, PATH_BYTES_MAX, 1)
    for log in logs:
        os.dup2(log, OUTPUT)
        os.dup2(log, ERRORS)
        os.close(log)
    return Path(os.fsdecode(path)) if path else None


def disconnect_from_command() -> bool:
    """Close the connection to the command that started this host, and return whether it was still waiting."""
    readable, _, _ = select.select([INPUT], [], [], 0)
    has_given_up = bool(readable)  # the command sends nothing after the directory, so this is an end-of-file
    null = os.open(os.devnull, os.O_RDONLY)
    os.dup2(null, INPUT)
    os.close(null)
    return not has_given_up
