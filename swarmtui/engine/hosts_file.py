"""Builds the /etc/hosts entries that let containers reach the project's processes by name.

Nodes and the host exchange two files in the cluster's directory:

   node --`bridge`: "172.18.0.1/16 172.19.0.1/16"--> host, which listens there (`host/ports/bridge`)
   node <--`process-names`: "172.18.0.1,172.19.0.1 api web"-----'

Each container gets its own hosts file, mounted over the engine's and kept up to date. A container therefore needs no
restart to find a process service that is added later.
"""

import contextlib
import ipaddress
from collections.abc import Sequence
from pathlib import Path

import trio

from swarmtui.platforms.selinux import label_for_containers

BRIDGE_NAME = "bridge"
NAMES_NAME = "process-names"
NO_GATEWAYS = "none"
HOST_TIMEOUT_S = 2.0  # how long a container's start waits for the host to listen on a new bridge
HOST_POLL_INTERVAL_S = 0.02
UPDATE_INTERVAL_S = 0.5
HOSTS_BYTES_MAX = 1024 * 1024  # a limit is needed because the container can write to the file

_LINE_MARKER = b" # processes of this project"
_OWN_LINE_MARKER = b" # this container"
_DEFAULT_ENTRIES = b"127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n"


def stack_file_path(directory: Path, name: str, stack: str) -> Path:
    """Return the path of a stack's `bridge` or `process-names` file. Each stack has its own networks."""
    return directory / (f"{name}.{stack}" if stack else name)


def read_bridges(directory: Path, stack: str) -> list[ipaddress.IPv4Interface]:
    """Return the bridge addresses that the cluster's nodes have recorded for a stack."""
    try:
        return [
            ipaddress.IPv4Interface(word) for word in stack_file_path(directory, BRIDGE_NAME, stack).read_text().split()
        ]
    except OSError, ValueError:
        return []


async def wait_for_bridge_listener(directory: Path, gateway: str, stack: str) -> None:
    """Wait until the host forwards connections from `gateway` to process tasks. Return at once if no host is running.

    A container may connect to a process as soon as it starts, so the forwarding must be ready first.
    """
    with trio.move_on_after(HOST_TIMEOUT_S), contextlib.suppress(OSError):
        while not _is_forwarding_ready(_read_names_file(directory, stack), gateway):  # noqa: ASYNC110  (polls a file)
            await trio.sleep(HOST_POLL_INTERVAL_S)


def format_names(gateways: Sequence[str], names: Sequence[str], *, has_containers: bool) -> str:
    """Return the text of a stack's names file. `has_containers` says whether the host knows a service on a bridge.

    An empty file makes a container wait. It need not if the host knows its service, and no process to forward to.
    """
    if gateways:
        return " ".join((",".join(gateways), *names))
    return NO_GATEWAYS if has_containers and not names else ""


def _is_forwarding_ready(file_words: list[bytes], gateway: str) -> bool:
    """Whether the host forwards from this gateway, or the stack has no process services to forward to.

    The names file's first word lists the gateways, separated by commas. The other words are the services' names.
    """
    return len(file_words) == 1 or (len(file_words) > 1 and gateway.encode() in file_words[0].split(b","))


def _read_names_file(directory: Path, stack: str) -> list[bytes]:
    file = stack_file_path(directory, NAMES_NAME, stack)
    if stack and not file.exists() and (directory / NAMES_NAME).exists():
        return []  # the host is running, but does not know this stack yet
    return file.read_bytes().split()


class HostsFile:
    """The /etc/hosts of one container, stored at `path`.

    `directory` is the cluster's directory, and `gateway` is this machine's address on the container's network. `links`
    ("NAME:ALIAS") give processes additional names. `own_name` is the container's host name with its domain, if it was
    given one.
    """

    def __init__(
        self, path: Path, directory: Path, gateway: str, stack: str = "", links: Sequence[str] = (), own_name: str = ""
    ) -> None:
        self._gateway = gateway
        self.own_name = own_name
        self._own_lines: list[bytes] = []
        self._links = [link.encode().split(b":", 1) for link in links]
        self.path = path
        self._directory = directory
        self._stack = stack
        self._written_lines: list[bytes] = []

    def make(self, extra_hosts: Sequence[str] = ()) -> None:
        """Create the file, including `extra_hosts` ("NAME:ADDRESS"), which the engine will not add. Raises OSError."""
        extra_lines = []
        for entry in extra_hosts:
            name, _, address = entry.partition(":")
            if address == "host-gateway":
                address = self._gateway
            extra_lines.append(f"{address}\t{name}\n")
        self.path.write_bytes(_DEFAULT_ENTRIES + "".join(extra_lines).encode())
        self.path.chmod(0o644)  # the container may run as any user
        label_for_containers(self.path)
        self.update()

    def set_own_addresses(self, addresses: Sequence[str]) -> None:
        """List the container's own name as the engine does: in full, and then up to its first dot."""
        names = " ".join(dict.fromkeys((self.own_name, self.own_name.partition(".")[0])))
        self._own_lines = [f"{address}\t{names}".encode() + _OWN_LINE_MARKER for address in addresses]
        self.update()

    async def keep_updated(self) -> None:
        """Keep the file up to date until cancelled."""
        while True:
            await trio.sleep(UPDATE_INTERVAL_S)
            self.update()

    def update(self) -> None:
        """Rewrite our entries and keep the container's own. Write in place, because the mount follows the inode."""
        with contextlib.suppress(OSError):  # the next update retries
            names = _read_names_file(self._directory, self._stack)[1:]
            names += [alias for name, alias in self._links if name in names]
            our_lines = [*self._own_lines, *(self._gateway.encode() + b"\t" + name + _LINE_MARKER for name in names)]
            if our_lines == self._written_lines:
                return
            with self.path.open("r+b") as file:
                current_lines = file.read(HOSTS_BYTES_MAX).splitlines()
                lines = [
                    line for line in current_lines if not line.endswith((_LINE_MARKER, _OWN_LINE_MARKER))
                ] + our_lines
                file.seek(0)
                file.write(b"\n".join(lines) + b"\n")
                file.truncate()
            self._written_lines = our_lines
