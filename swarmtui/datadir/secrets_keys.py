"""Distributes the secrets' encryption key: each manager has a copy, and the authority keeps one for future managers.

Any copy repairs the others. A cluster that has none gets a new key: one that was just made, one of an earlier release, and one
restored from a backup without it.
"""

from __future__ import annotations

from contextlib import suppress

from swarmtui.datadir.layout import Layout
from swarmtui.objects.manifest import Manifest
from swarmtui.storage.files import replace_file
from swarmtui.storage.secrets_key import KEY_FILE, SecretsKey


def find_key(layout: Layout, manifest: Manifest) -> SecretsKey | None:
    """Raises OSError."""
    holders = (layout.authority, *(layout.node(node.name).directory for node in manifest.managers))
    return next(filter(None, map(SecretsKey.read, holders)), None)


def share_key(layout: Layout, manifest: Manifest) -> None:
    """By the host alone, so that no two keys are made. Raises OSError."""
    key = find_key(layout, manifest) or SecretsKey()
    if SecretsKey.read(layout.authority) is None:
        replace_file(layout.authority / KEY_FILE, key.encode())
    for node in manifest.managers:
        directory = layout.node(node.name).directory
        with suppress(OSError):  # a directory that is lost or closed is reported by its node's start
            if SecretsKey.read(directory) != key:
                replace_file(directory / KEY_FILE, key.encode(), durable=False)  # checked again at each start
