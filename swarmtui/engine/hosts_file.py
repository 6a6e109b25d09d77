"""Builds the /etc/hosts entries that let containers reach the project's processes by name.

    node --`bridge`: "172.18.0.1/16"--> host, which listens there (`host/bridge`)
    node <--`process-names`: "172.18.0.1 api web"--'

Each container has a file of its own in the place of the engine's, in which those lines are kept up to date: a service that is added
later, or that was a container before, is found without a restart.
"""

from __future__ import annotations

import contextlib
import ipaddress
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import psutil
import trio

BRIDGE_NAME, NAMES_NAME = "bridge", "process-names"  # in the cluster's directory
HOST_LIMIT_S = 2.0  # for the host to listen at a new bridge; after that a container starts without
HOST_LOOK_S = 0.02
FOLLOW_S = 0.5
HOSTS_BYTES_MAX = 1024 * 1024  # a container may write to its file

_OURS = b" # processes of this project"
_USUAL = b"127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n"


def local_bridge(network: Mapping[str, Any]) -> str:
    """This machine's address on a network that the engine describes so, as "172.18.0.1/16". "" if its bridge is no interface of this
    machine (an engine in a virtual machine, or without root): the same address may then be that of a real network."""
    here = {one.address for one in psutil.net_if_addrs().get(f"br-{str(network.get('Id'))[:12]}", ())}
    for config in (network.get("IPAM") or {}).get("Config") or ():
        with contextlib.suppress(KeyError, ValueError):
            subnet = ipaddress.IPv4Network(config["Subnet"])
            if config["Gateway"] in here:
                return f"{config['Gateway']}/{subnet.prefixlen}"
    return ""


def file_of(directory: Path, name: str, stack: str) -> Path:
    """A stack has a network of its own, and so its own pair of files."""
    return directory / (f"{name}.{stack}" if stack else name)


def read_bridge(directory: Path, stack: str) -> ipaddress.IPv4Interface | None:
    """What a node of the cluster in this directory has announced."""
    try:
        return ipaddress.IPv4Interface(file_of(directory, BRIDGE_NAME, stack).read_text())
    except (OSError, ValueError):
        return None


async def until_forwarded(directory: Path, bridge: str, stack: str) -> None:
    """A program may ask for a process first thing. Where no host runs, there is no file and nobody to wait for."""
    with trio.move_on_after(HOST_LIMIT_S), contextlib.suppress(OSError):
        while _words(directory, stack)[:1] != [bridge.partition("/")[0].encode()]:  # noqa: ASYNC110  (another process's)
            await trio.sleep(HOST_LOOK_S)


def _words(directory: Path, stack: str) -> list[bytes]:
    file = file_of(directory, NAMES_NAME, stack)
    if stack and not file.exists() and (directory / NAMES_NAME).exists():
        return []  # a host runs, and has not heard of this stack yet
    return file.read_bytes().split()


class HostsFile:
    """The /etc/hosts of one container, at `path`. `directory` is the cluster's."""

    def __init__(self, path: Path, directory: Path, stack: str = "") -> None:
        self.path, self._directory, self._stack = path, directory, stack
        self._written: list[bytes] = []

    def make(self) -> None:
        """Raises OSError."""
        self.path.write_bytes(_USUAL)
        self.path.chmod(0o644)  # for whichever user the container has
        self.update()

    async def follow(self) -> None:
        """For ever."""
        while True:
            await trio.sleep(FOLLOW_S)
            self.update()

    def update(self) -> None:
        """In place, since it is the file that is mounted and not its name. The container's own lines stay."""
        with contextlib.suppress(OSError):  # tried again at the next look
            words = _words(self._directory, self._stack)
            if words == self._written:
                return
            with self.path.open("r+b") as file:
                lines = [line for line in file.read(HOSTS_BYTES_MAX).splitlines() if not line.endswith(_OURS)]
                lines += [words[0] + b"\t" + name + _OURS for name in words[1:]]
                file.seek(0)
                file.write(b"\n".join(lines) + b"\n")
                file.truncate()
            self._written = words
