"""Describes the programs that listen on this machine's ports. All methods block."""

from __future__ import annotations

import pwd
import time
from collections.abc import Callable
from contextlib import suppress

import psutil

from swarmtui.agent.processes.port_holders import cluster_of_process, describe_process
from swarmtui.platforms.ip_addresses import covers
from swarmtui.platforms.listeners import find_listener, linux_listeners
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.platforms.sock_diag import Address

HOLDER_AGE_MAX_S = 10.0  # finding a listener's process reads the descriptors of all processes


class HolderCache:
    """Remembers who listens at an address, for HOLDER_AGE_MAX_S. `describe_program` may raise one of UNREADABLE."""

    def __init__(self, describe_program: Callable[[psutil.Process], str] = describe_process) -> None:
        self._describe_program = describe_program
        self._holders: dict[Address, tuple[float, str]] = {}  # each with the monotonic time of its search

    def describe(self, address: Address, is_own: Callable[[int], bool]) -> str:
        """Describe the program that listens at this address, or return "" if `is_own` is true of its pid."""
        now = time.monotonic()
        self._holders = {key: found for key, found in self._holders.items() if now < found[0] + HOLDER_AGE_MAX_S}
        if address not in self._holders:
            self._holders[address] = (now, self._search(address, is_own))
        return self._holders[address][1]

    def _search(self, address: Address, is_own: Callable[[int], bool]) -> str:
        host, port = address
        with suppress(*UNREADABLE):
            process = find_listener(port, host)
            if process is not None:
                if is_own(process.pid):
                    return ""
                directory = cluster_of_process(process.pid)
                return f"the cluster in {directory.parent}" if directory else self._describe_program(process)
        return _describe_hidden_holder(address)


def _describe_hidden_holder(address: Address) -> str:
    """Linux shows everyone whose a listener is, which is enough to recognize a server of the system."""
    host, port = address
    for listener in linux_listeners():
        if listener.port == port and covers(listener.address, host):
            with suppress(KeyError):
                return f"a program of the user {pwd.getpwuid(listener.uid).pw_name}"
    return "another program"
