"""Stores the key for a cluster's secrets so that the project's directory alone cannot decrypt them.

    STATE/user-UID.key            the user's key, for all clusters; never deleted, and the only file that is not remade
    PROJECT/.swarmtui/keys/NAME   the cluster's key, encrypted with the user's key of that name; also in backups
    PRIVATE/ca/secrets.key        the cluster's key in plain, for its managers and clients (`private_files`)

With another user's key, a cluster gets another key of its own, in a file beside the first. No key is ever overwritten,
so the old secrets are readable again when the old user's key is back.
"""

import errno
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.user_state import user_key_path
from swarmtui.storage.files import REAL, replace_file
from swarmtui.storage.secrets_key import KEY_FILE, NAME_LENGTH, Keyring, SecretsKey
from swarmtui.util import file_status
lazy from swarmtui.storage.sealer import NO_SEALER, Sealer

_KEY_NAME = re.compile(f"[0-9a-f]{{{NAME_LENGTH}}}")


def find_keys(layout: Layout) -> Keyring:
    """Return the keys of the running cluster, or else those that its next start would have. Raises OSError."""
    in_use = Keyring.read(layout.authority)
    return in_use if in_use.keys else collect_keys(layout)


def read_sealer(directory: Path) -> Sealer:
    """Return the sealer for the files that commands keep in this `.swarmtui/`."""
    with suppress(OSError):  # The cluster's start reports a damaged key.
        return Sealer(find_keys(Layout(directory)))
    return NO_SEALER


def collect_keys(layout: Layout) -> Keyring:
    """Return the cluster's keys from every place that may have one. Raises OSError."""
    keyrings = []
    with suppress(FileNotFoundError, NotADirectoryError, PermissionError):
        keyrings.append(_unlock(layout, _read_user_key()))
    keyrings.append(Keyring.read(layout.authority))
    keyrings += [Keyring.read(path.parent) for path in _plain_keys_in_project(layout)]
    return Keyring.join(keyrings)


def _plain_keys_in_project(layout: Layout) -> list[Path]:
    """Return the unencrypted copies in `.swarmtui/`. Up to 0.19.0, the authority and each manager had one."""
    return [*layout.directory.glob(f"ca/{KEY_FILE}"), *sorted(layout.nodes.glob(f"*/{KEY_FILE}"))]


def lock_keys(layout: Layout, keyring: Keyring) -> None:
    """Store the keys durably in the project, encrypted with the user's key, which may be new. Raises OSError."""
    user_key = _provide_user_key()
    if _unlock(layout, user_key) != keyring:
        layout.locked_keys.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
        replace_file(layout.locked_keys / user_key.name, user_key.encrypt(KEY_FILE, keyring.encode()))
        REAL.sync_directory(layout.directory)


def read_locked_keys(layout: Layout) -> dict[str, bytes]:
    """Return the project's encrypted keys, by the name of the user's key that unlocks each. Raises OSError."""
    return {path.name: path.read_bytes() for path in layout.locked_keys.glob("*") if _KEY_NAME.fullmatch(path.name)}


def write_locked_keys(layout: Layout, locked_keys: Mapping[str, bytes]) -> None:
    """Give a new cluster the encrypted keys of its backup, whose user's key may still follow. Raises OSError."""
    for name, locked in locked_keys.items():
        if _KEY_NAME.fullmatch(name):  # It comes from a file, and must not lead to another directory.
            layout.locked_keys.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
            replace_file(layout.locked_keys / name, locked)


def lock_for_backup(layout: Layout, keyring: Keyring) -> dict[str, bytes]:
    """Return the keys in a form that only their users can unlock. Raises OSError if no user could."""
    locked_keys = read_locked_keys(layout)
    try:
        user_key = _provide_user_key()
    except OSError:
        if locked_keys:  # The cluster's start has locked them, and this command may be in a sandbox.
            return locked_keys
        raise
    all_keys = Keyring.join((keyring, _unlock(layout, user_key)))
    return {**locked_keys, user_key.name: user_key.encrypt(KEY_FILE, all_keys.encode())}


def unlock_keys(locked_keys: Mapping[str, bytes]) -> Keyring:
    """Return those of a backup's keys that this user can unlock. Raises OSError."""
    with suppress(FileNotFoundError, NotADirectoryError, PermissionError):
        user_key = _read_user_key()
        return _decrypt_keys(locked_keys.get(user_key.name, b""), user_key)
    return Keyring()


def _unlock(layout: Layout, user_key: SecretsKey) -> Keyring:
    try:
        return _decrypt_keys((layout.locked_keys / user_key.name).read_bytes(), user_key)
    except FileNotFoundError:
        return Keyring()


def _decrypt_keys(locked: bytes, user_key: SecretsKey) -> Keyring:
    return Keyring.decode(user_key.decrypt(KEY_FILE, locked) or b"")


def _read_user_key() -> SecretsKey:
    path = user_key_path()
    key = SecretsKey.decode(path.read_bytes())
    if key is None:
        advice = "restore it, or move it away and make again what you had made by hand"
        raise OSError(errno.EBADMSG, f"this key is damaged; {advice}", str(path))
    return key


def _provide_user_key() -> SecretsKey:
    path = user_key_path()
    if not file_status.exists(path):
        path.parent.mkdir(mode=PRIVATE_DIRECTORY, parents=True, exist_ok=True)
        key = SecretsKey()
        new = path.with_name(f"{path.name}.{key.name}")
        replace_file(new, key.encode())
        with suppress(FileExistsError):  # unlike a rename, a link keeps the key of a cluster that starts just now
            os.link(new, path)
        new.unlink()
        for directory in (path.parent, path.parent.parent):
            REAL.sync_directory(directory)
    return _read_user_key()
