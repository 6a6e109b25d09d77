"""Builds the /etc/hosts entries that let containers reach the project's processes by name.

    node --`bridge`: "172.18.0.1/16 172.19.0.1/16"--> host, which listens there (`host/bridge`)
    node <--`process-names`: "172.18.0.1,172.19.0.1 api web"-----'

Each container has a file of its own in the place of the engine's, in which those lines are kept up to date: a service that is added
later, or that was a container before, is found without a restart.
"""

from __future__ import annotations

import contextlib
import ipaddress
from collections.abc import Mapping, Sequence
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
    name = (network.get("Options") or {}).get("com.docker.network.bridge.name") or f"br-{str(network.get('Id'))[:12]}"
    here = [one.address for one in psutil.net_if_addrs().get(name, ())]
    for config in (network.get("IPAM") or {}).get("Config") or ():
        for address in here:  # the engine omits the gateway of a subnet that the user chose
            with contextlib.suppress(KeyError, ValueError):
                subnet = ipaddress.IPv4Network(config["Subnet"], strict=False)
                if ipaddress.IPv4Address(address) in subnet:
                    return f"{address}/{subnet.prefixlen}"
    return ""


def file_of(directory: Path, name: str, stack: str) -> Path:
    """A stack has networks of its own, and so its own pair of files."""
    return directory / (f"{name}.{stack}" if stack else name)


def read_bridges(directory: Path, stack: str) -> list[ipaddress.IPv4Interface]:
    """What the nodes of the cluster in this directory have announced."""
    try:
        return [ipaddress.IPv4Interface(word) for word in file_of(directory, BRIDGE_NAME, stack).read_text().split()]
    except (OSError, ValueError):
        return []


async def until_forwarded(directory: Path, gateway: str, stack: str) -> None:
    """A program may ask for a process first thing. Where no host runs, there is no file and nobody to wait for."""
    with trio.move_on_after(HOST_LIMIT_S), contextlib.suppress(OSError):
        while not _is_ready(_words(directory, stack), gateway):  # noqa: ASYNC110  (another process's)
            await trio.sleep(HOST_LOOK_S)


def _is_ready(words: list[bytes], gateway: str) -> bool:
    """The host has seen this bridge, or there are no processes to reach."""
    return len(words) == 1 or (len(words) > 1 and gateway.encode() in words[0].split(b","))


def _words(directory: Path, stack: str) -> list[bytes]:
    file = file_of(directory, NAMES_NAME, stack)
    if stack and not file.exists() and (directory / NAMES_NAME).exists():
        return []  # a host runs, and has not heard of this stack yet
    return file.read_bytes().split()


class HostsFile:
    """The /etc/hosts of one container, at `path`. `directory` is the cluster's, `gateway` this machine's address on the
    container's network. `links` ("NAME:ALIAS") may give processes further names."""

    def __init__(self, path: Path, directory: Path, gateway: str, stack: str = "", links: Sequence[str] = ()) -> None:
        self._gateway = gateway
        self._links = [link.encode().split(b":", 1) for link in links]
        self.path, self._directory, self._stack = path, directory, stack
        self._written: list[bytes] = []

    def make(self, extra_hosts: Sequence[str] = ()) -> None:
        """`extra_hosts` are "NAME:ADDRESS"; the engine does not add them to a mounted file. Raises OSError."""
        extra = "".join(
            f"{self._gateway if address == 'host-gateway' else address}\t{name}\n"
            for name, _, address in (entry.partition(":") for entry in extra_hosts)
        )
        self.path.write_bytes(_USUAL + extra.encode())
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
            names = _words(self._directory, self._stack)[1:]
            names += [alias for name, alias in self._links if name in names]
            if names == self._written:
                return
            with self.path.open("r+b") as file:
                lines = [line for line in file.read(HOSTS_BYTES_MAX).splitlines() if not line.endswith(_OURS)]
                lines += [self._gateway.encode() + b"\t" + name + _OURS for name in names]
                file.seek(0)
                file.write(b"\n".join(lines) + b"\n")
                file.truncate()
            self._written = names
