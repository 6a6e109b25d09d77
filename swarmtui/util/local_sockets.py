"""The Unix sockets of this user's clusters, in one private directory:

    CLUSTER-HASH-PID    a warm process (`cli/warm`), with the pid of its host
    CLUSTER-HASH        a node or a host (`wire/admin_socket`)

Two processes can stand in for each other if interpreter, package, user and namespaces are the same: that is the hash in a warm
socket's name, so that others do not even find it. Whether the files are still those that were imported, whoever asks
compares (`fingerprint`): nobody runs old code.

Imports next to nothing: every command begins here.
"""

from __future__ import annotations

import _socket
import errno
import os
import sys

from swarmtui.platforms.linux_calls import peer_of

TYPE_CHECKING = False  # type checkers take it for true
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import Any

PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))  # `swarmtui.paths` would import pathlib
NAMESPACES = ("mnt", "net", "pid", "user")
LOADED = ("PYTHONPATH", "LD_PRELOAD")  # name other modules and libraries
PRIVATE_DIRECTORY = 0o700
BACKLOG = 128
STARTING = b"."  # said to a command for which a warm process has to be made first
HASH_BYTES = 8  # a socket's path holds 107


def runs_commands() -> bool:
    """False if every command is to be a process of its own."""
    return os.environ.get("SWARMTUI_WARM") != "0"


def socket_directory() -> str:
    """It need not be there. `sudo -E` keeps the runtime directory of another user: that one is not ours to write to."""
    runtime = os.environ.get("XDG_RUNTIME_DIR", "")
    if runtime.startswith("/") and os.path.isdir(runtime) and os.stat(runtime).st_uid == os.geteuid():
        return f"{runtime}/swarmtui"
    temporary = os.environ.get("TMPDIR", "")
    return f"{temporary if temporary.startswith('/') else '/tmp'}/swarmtui-{os.geteuid()}"


def is_private(directory: str) -> bool:
    """It is a directory of this user's that nobody else may look into."""
    try:
        status = os.lstat(directory)
    except OSError:
        return False
    return status.st_uid == os.geteuid() and status.st_mode & 0o170777 == 0o040000 | PRIVATE_DIRECTORY


def is_own_user(connection: Any) -> bool:
    """The other end of this Unix socket."""
    return peer_of(connection)[1] == os.geteuid()


def listen_at(path: str) -> int:
    """The descriptor of a new listener, in place of what was left there. Raises OSError."""
    directory = os.path.dirname(path)
    try:
        os.mkdir(directory, PRIVATE_DIRECTORY)
    except FileExistsError:
        pass
    if not is_private(directory):
        raise PermissionError(f"{directory} is not this user's alone")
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
    """All that there are, and can be trusted."""
    try:
        directory = socket_directory()
        return [f"{directory}/{name}" for name in os.listdir(directory)] if is_private(directory) else []
    except OSError:
        return []


def remove_abandoned() -> None:
    """The sockets of processes that were killed."""
    try:
        probe = _socket.socket(_socket.AF_UNIX, _socket.SOCK_DGRAM)  # of the wrong type, which wakes no listener
    except OSError:
        return
    for path in socket_paths():
        if probe.connect_ex(path) == errno.ECONNREFUSED:
            remove(path)
    probe.close()


def admin_socket_path(cluster_id: str, node_id: str, address: str) -> str:
    """One for each TCP address: containers that share the directory have ports of their own. Raises OSError."""
    return f"{socket_directory()}/{cluster_id}-{_hash([node_id, address, os.readlink('/proc/self/ns/net')])}"


def warm_socket_path(cluster_id: str, host_pid: int) -> str:
    """Raises OSError."""
    return f"{socket_directory()}/{cluster_id}-{interpreter_hash()}-{host_pid}"


def interpreter_hash() -> str:
    """In the names of those sockets at which this process could have its commands run."""
    root = os.stat("/")
    return _hash(
        [
            PACKAGE,
            *(sys.prefix, sys.version, sys.getfilesystemencoding()),
            *(os.environ.get(name, "") for name in LOADED),
            f"{os.geteuid()} {os.getegid()} {sorted(os.getgroups())} {root.st_dev} {root.st_ino}",
            *(os.readlink(f"/proc/self/ns/{kind}") for kind in NAMESPACES),
        ]
    )


def fingerprint() -> str:
    """Of the files of this package, by size and time, and of which other packages are installed."""
    return _hash([*_installed(), *_files(PACKAGE)])


def _hash(parts: Iterable[str]) -> str:
    try:
        from _blake2 import blake2b  # hashlib loads all of OpenSSL
    except ImportError:
        from hashlib import blake2b

    return blake2b(os.fsencode("\0".join(parts)), digest_size=HASH_BYTES).hexdigest()


def _installed() -> Iterator[str]:
    for path in sorted({path for path in sys.path if path.endswith("-packages") and os.path.isdir(path)}):
        yield f"{path} {os.stat(path).st_mtime_ns}"  # what is installed, renewed or removed there changes it


def _files(root: str) -> Iterator[str]:
    """In the order of the file system."""
    directories = [root]
    for directory in directories:
        yield directory
        opened = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)  # so that no long path is walked for each file
        try:
            for entry in list(os.scandir(opened)):
                if entry.is_file():  # an editor's lock is a link to nowhere
                    status = entry.stat()
                    yield f"{entry.name} {status.st_size} {status.st_mtime_ns}"
                elif entry.is_dir() and entry.name != "__pycache__":
                    directories.append(f"{directory}/{entry.name}")
        finally:
            os.close(opened)
