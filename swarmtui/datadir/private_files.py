"""Provides a cluster's private directory, `Layout.private`, which keeps keys and secrets out of the project.

    ca/                       the certificate authority, and the key for secrets (`secrets_keys`)
    admin.pem, ...            the certificates of clients and the host, with their keys
    nodes/NAME/               a node's certificates, and its tasks' directories with their secrets

All of it is disposable: each start makes what is missing. If the state directory is not writable, as in a sandbox,
`.swarmtui/` takes its place, as it did up to 0.19.0. A start that can write there moves the files out, in this order:

    1. store the key for secrets durably, encrypted with the user's key
    2. make a new authority outside, because the old one may have been copied with the project
    3. move the tasks' directories
    4. delete the old authority's certificate, at which `Layout.private` changes, and then the other files

Every start repeats these steps, so a crash between two of them loses nothing.
"""

import errno
import fcntl
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from time import time as wall_time

from swarmtui.datadir.certificates import provide_node_files, read_authority, renew_certificates
from swarmtui.datadir.files import PRIVATE_DIRECTORY, PRIVATE_FILE
from swarmtui.datadir.layout import AUTHORITY_CERTIFICATE, PRIVATE_NAME, Layout
from swarmtui.datadir.output_directory import claim_output
from swarmtui.datadir.secrets_keys import collect_keys, lock_keys
from swarmtui.objects.manifest import Manifest
from swarmtui.storage.files import replace_file
from swarmtui.storage.secrets_key import KEY_FILE, Keyring, SecretsKey
from swarmtui.wire.authority import create_authority
from swarmtui.wire.certificates import NotCertified

_LOCK_NAME = "keys.lock"
# A full or failing disk is not among these errors, because it is no reason to put keys into the project.
_FORBIDDEN = frozenset({errno.EACCES, errno.EPERM, errno.EROFS, errno.ENOENT, errno.ENOTDIR, errno.EEXIST})
_CERTIFICATES = ("*.pem", "*.pem.tmp", "nodes/*/*.pem", "nodes/*/*.pem.tmp")
_OTHER_OLD_FILES = (f"nodes/*/{KEY_FILE}*", "piped-env.json")
_TASK_SECRETS = ("secrets", "task.pem", "private/cluster")  # in a task's directory


def provide_private_files(layout: Layout, manifest: Manifest) -> None:
    """Make what is missing, and move any keys out of the project. No node may be running. Raises OSError."""
    with _lock_private_files(layout):
        keyring = collect_keys(layout)
        if not keyring.keys:
            keyring = Keyring((SecretsKey(),))
        private = _claim_private_directory(layout, keyring)
        _provide_authority(Layout(private), manifest, keyring)
        if private != layout.directory:
            _move_tasks(layout, private)
            _delete_keys_in_project(layout)
        for node in manifest.nodes:
            with suppress(OSError):  # a node's start tries again, and reports the error
                provide_node_files(layout, node)
        renew_certificates(layout, manifest, wall_time())


def store_restored_keys(layout: Layout, keyring: Keyring) -> None:
    """Give a cluster that is being created the keys of its backup. Raises OSError."""
    try:
        lock_keys(layout, keyring)
    except OSError as error:
        if error.errno not in _FORBIDDEN:
            raise
        _write_plain_keys(layout, keyring)


@contextmanager
def _lock_private_files(layout: Layout) -> Iterator[None]:
    """Lock a file, because a lock on `.swarmtui/` itself says that its volumes are being deleted (`volume_lock`)."""
    descriptor = os.open(layout.directory / _LOCK_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, PRIVATE_FILE)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def _claim_private_directory(layout: Layout, keyring: Keyring) -> Path:
    try:
        lock_keys(layout, keyring)
        private = claim_output(layout.directory) / PRIVATE_NAME
        private.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
    except OSError as error:
        if error.errno not in _FORBIDDEN:
            raise
        layout.output_path.unlink(missing_ok=True)
        return layout.directory
    return private


def _provide_authority(private: Layout, manifest: Manifest, keyring: Keyring) -> None:
    _write_plain_keys(private, keyring)
    with suppress(FileNotFoundError, NotCertified):
        if read_authority(private).cluster_id == manifest.id:
            return
    private.authority_key.unlink(missing_ok=True)  # it is written last, so a crash leaves no half of an authority
    _delete(private.directory, _CERTIFICATES)
    authority = create_authority(manifest.id)
    replace_file(private.authority_certificate, authority.certificate_pem)
    replace_file(private.authority_key, authority.key_pem)


def _write_plain_keys(private: Layout, keyring: Keyring) -> None:
    private.authority.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
    if Keyring.read(private.authority) != keyring:
        replace_file(private.authority / KEY_FILE, keyring.encode())


def _move_tasks(layout: Layout, private: Path) -> None:
    """Move the directories of ended tasks, which hold their last status, without their secrets."""
    for task in list(layout.nodes.glob("*/tasks/*/")):
        _delete(task, _TASK_SECRETS)
        moved = private / task.relative_to(layout.directory)
        for directory in reversed(moved.parents[:3]):
            directory.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
        with suppress(shutil.Error):  # a task may have left a socket, which cannot be copied
            shutil.copytree(task, moved, symlinks=True, dirs_exist_ok=True)
        shutil.rmtree(task, ignore_errors=True)
    _delete(layout.nodes, ("*/tasks",))


def _delete_keys_in_project(layout: Layout) -> None:
    certificate = layout.directory / AUTHORITY_CERTIFICATE
    certificate.unlink(missing_ok=True)
    _delete(layout.directory, (certificate.parent.name, *_CERTIFICATES, *_OTHER_OLD_FILES))


def _delete(directory: Path, patterns: tuple[str, ...]) -> None:
    for path in [*directory.glob(pattern) for pattern in patterns]:
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path, ignore_errors=True)
        else:
            path.unlink()
