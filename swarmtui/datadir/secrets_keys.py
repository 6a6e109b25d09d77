"""Distributes the secrets' encryption key. Each manager has a copy, and so does the certificate authority.

Any copy can repair the others. A new key is generated if no copy exists. That happens in a new cluster, after an
upgrade from an earlier release, or after restoring a backup without the key.
"""

from __future__ import annotations

from contextlib import suppress

from swarmtui.datadir.layout import Layout
from swarmtui.objects.manifest import Manifest
from swarmtui.storage.files import replace_file
from swarmtui.storage.secrets_key import KEY_FILE, SecretsKey


def find_key(layout: Layout, manifest: Manifest) -> SecretsKey | None:
    """Return the first intact copy of the key, if any. Raises OSError."""
    holders = (layout.authority, *(layout.node(node.name).directory for node in manifest.managers))
    return next(filter(None, map(SecretsKey.read, holders)), None)


def share_key(layout: Layout, manifest: Manifest) -> None:
    """Write the secrets key to the authority's and each manager's directory. For the host only. Raises OSError."""
    key = find_key(layout, manifest) or SecretsKey()
    if SecretsKey.read(layout.authority) is None:
        replace_file(layout.authority / KEY_FILE, key.encode())
    for node in manifest.managers:
        directory = layout.node(node.name).directory
        with suppress(OSError):  # the node reports a missing or unwritable directory when it starts
            if SecretsKey.read(directory) != key:
                replace_file(directory / KEY_FILE, key.encode(), durable=False)  # no fsync: the next start repairs it
