"""Stores the key for a cluster's secrets so that the project's directory alone cannot decrypt them.

    STATE/user-UID.key            the user's key, for all clusters; never deleted, and the only file that is not remade
    PROJECT/.swarmtui/keys/NAME   the cluster's key, encrypted with the user's key of that name
    PRIVATE/ca/secrets.key        the cluster's key in plain, for its managers and clients (`private_files`)

With another user's key, a cluster gets another key of its own, in a file beside the first. No key is ever overwritten,
so the old secrets are readable again when the old user's key is back.
"""

import errno
import os
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.files import PRIVATE_DIRECTORY
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.user_state import user_key_path
from swarmtui.storage.files import REAL, replace_file
from swarmtui.storage.secrets_key import KEY_FILE, Keyring, SecretsKey
from swarmtui.util import file_status
lazy from swarmtui.storage.sealer import NO_SEALER, Sealer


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


def _unlock(layout: Layout, user_key: SecretsKey) -> Keyring:
    try:
        locked = (layout.locked_keys / user_key.name).read_bytes()
    except FileNotFoundError:
        return Keyring()
    return Keyring.decode(user_key.decrypt(KEY_FILE, locked) or b"")


def _read_user_key() -> SecretsKey:
    path = user_key_path()
    key = SecretsKey.decode(path.read_bytes())
    if key is None:
        advice = "restore it, or move it away and set the secrets that you made by hand again"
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
