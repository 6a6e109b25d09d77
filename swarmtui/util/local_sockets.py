"""Names the Unix sockets of this user's clusters, which share one private directory:

    CLUSTER-HASH        the admin socket of a node or a host
    CLUSTER-HASH-PID    the socket of a warm process; PID is the host's pid
    CLUSTER.shell.json  a file with the variables of the latest `up` (`datadir.markers.given.private`)

A warm process has swarmtui already imported, so it runs commands quickly. It may serve only commands with the same
interpreter, package, user and namespaces, so its HASH is computed from these. `installed_code_hash` detects upgrades.

Every command imports this module first, so it imports almost nothing.
"""

import _socket
import errno
import os
import sys

from swarmtui.platforms.linux_calls import peer_credentials

TYPE_CHECKING = False  # avoids importing typing; type checkers treat it as true
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import Any

PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))  # computed here because pathlib is slow to import
NAMESPACES = ("mnt", "net", "pid", "user")
CODE_VARIABLES = ("PYTHONPATH", "LD_PRELOAD")  # variables that change which code is loaded
PRIVATE_DIRECTORY = 0o700
BACKLOG = 128
SHELL_SUFFIX = ".shell"
STARTING = b"."  # tells a command that a warm process is being started for it
HASH_BYTES = 8  # short, because a socket's path is limited to 107 bytes


def is_warm_process_enabled() -> bool:
    return os.environ.get("SWARMTUI_WARM") != "0"


def socket_directory() -> str:
    """Return the socket directory, which may not exist. Another user's XDG_RUNTIME_DIR (`sudo -E`) is ignored."""
    runtime = os.environ.get("XDG_RUNTIME_DIR", "")
    if runtime.startswith("/") and os.path.isdir(runtime) and os.stat(runtime).st_uid == os.geteuid():
        return f"{runtime}/swarmtui"
    temporary = os.environ.get("TMPDIR", "")
    if not temporary.startswith("/"):
        temporary = "/tmp"
    return f"{temporary}/swarmtui-{os.geteuid()}"


def is_private(directory: str) -> bool:
    """Whether this is a directory that only this user can access."""
    try:
        status = os.lstat(directory)
    except OSError:
        return False
    # The mask selects the file type and the permissions, and 0o040000 is the type of a directory.
    return status.st_uid == os.geteuid() and status.st_mode & 0o170777 == 0o040000 | PRIVATE_DIRECTORY


def is_peer_same_user(connection: Any) -> bool:
    """Whether the peer of a Unix socket runs as this user."""
    return peer_credentials(connection)[1] == os.geteuid()


def make_private(directory: str) -> None:
    """Create the socket directory unless it exists. Raises OSError, also if another user can access it."""
    try:
        os.mkdir(directory, PRIVATE_DIRECTORY)
    except FileExistsError:
        pass
    if not is_private(directory):
        raise PermissionError(f"{directory} is not this user's alone")


def listen_at(path: str) -> int:
    """Listen at `path`, replacing any stale socket, and return the descriptor. Raises OSError."""
    make_private(os.path.dirname(path))
    remove(path)
    listener = _socket.socket(_socket.AF_UNIX)
    try:
        listener.bind(path)
        listener.listen(BACKLOG)
        return listener.detach()
    finally:
        listener.close()


def remove(path: str) -> None:
    try:
        os.unlink(path)
    except OSError:
        pass


def socket_paths() -> list[str]:
    """Return the paths of all sockets, or none if the directory is not private."""
    try:
        directory = socket_directory()
        names = os.listdir(directory) if is_private(directory) else []
        return [f"{directory}/{name}" for name in names if SHELL_SUFFIX not in name]
    except OSError:
        return []


def remove_abandoned() -> None:
    """Remove the sockets that killed processes left behind."""
    try:
        probe = _socket.socket(_socket.AF_UNIX, _socket.SOCK_DGRAM)  # Unlike a stream, this wakes no listener.
    except OSError:
        return
    for path in socket_paths():
        if probe.connect_ex(path) == errno.ECONNREFUSED:
            remove(path)
    probe.close()


def admin_socket_path(cluster_id: str, node_id: str, address: str) -> str:
    """Return the admin socket's path for a TCP address in this network namespace. Raises OSError."""
    return f"{socket_directory()}/{cluster_id}-{_hash([node_id, address, os.readlink('/proc/self/ns/net')])}"


def warm_socket_path(cluster_id: str, host_pid: int) -> str:
    """Return the path of the warm process's socket. Raises OSError."""
    return f"{socket_directory()}/{cluster_id}-{interpreter_hash()}-{host_pid}"


def interpreter_hash() -> str:
    """Return a hash of everything that a warm process must share with this one to run its commands."""
    root = os.stat("/")
    return _hash(
        [
            PACKAGE,
            *(sys.prefix, sys.version, sys.getfilesystemencoding()),
            *(os.environ.get(name, "") for name in CODE_VARIABLES),
            f"{os.geteuid()} {os.getegid()} {sorted(os.getgroups())} {root.st_dev} {root.st_ino}",
            *(os.readlink(f"/proc/self/ns/{kind}") for kind in NAMESPACES),
        ]
    )


def installed_code_hash() -> str:
    """Return a hash that changes when this package's files or the set of installed packages change."""
    return _hash([*_site_package_stamps(), *_file_stamps(PACKAGE)])


def _hash(parts: Iterable[str]) -> str:
    try:
        from _blake2 import blake2b  # avoids hashlib, which loads all of OpenSSL
    except ImportError:
        from hashlib import blake2b

    return blake2b(os.fsencode("\0".join(parts)), digest_size=HASH_BYTES).hexdigest()


def _site_package_stamps() -> Iterator[str]:
    for path in sorted({path for path in sys.path if path.endswith("-packages") and os.path.isdir(path)}):
        yield f"{path} {os.stat(path).st_mtime_ns}"  # changes when a package is installed, upgraded or removed


def _file_stamps(root: str) -> Iterator[str]:
    """Yield the name, size and modification time of each file below `root`, in directory order."""
    directories = [root]
    for directory in directories:
        yield directory
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)  # avoids resolving the full path for each file
        try:
            for entry in list(os.scandir(descriptor)):
                if entry.is_file():  # skips dangling links, such as an editor's lock
                    status = entry.stat()
                    yield f"{entry.name} {status.st_size} {status.st_mtime_ns}"
                elif entry.is_dir() and entry.name != "__pycache__":
                    directories.append(f"{directory}/{entry.name}")
        finally:
            os.close(descriptor)
