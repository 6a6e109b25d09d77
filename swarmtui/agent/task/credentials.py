"""Gives a task access to `kv` through its own credentials directory, which clients find in SWARMTUI_CLUSTER.

    TASK_DIR/cluster/cluster.json    the list of managers; a symbolic link, so that it stays current
    TASK_DIR/cluster/task.pem        the node's task certificate and key; a symbolic link, because it is renewed
    TASK_DIR/cluster/ca/ca.pem       the cluster's CA certificate

The certificate has the role `task`, which may only read and write `kv` (`wire.rights`). Partitioning the node also cuts
its tasks' connections. For a task that runs as another user, the links lead to its own copies (`datadir.task_copies`).
These functions block; callers run them in a thread.
"""

import os
from pathlib import Path

from swarmtui.agent.task.environment import CREDENTIALS_NAME, TaskEnvironment
from swarmtui.agent.task.other_user import allow_traversal, task_account
from swarmtui.datadir.layout import NodeLayout
from swarmtui.datadir.task_copies import copy_for_user
from swarmtui.objects.encoding.codec import encode_json
from swarmtui.storage.files import replace_file

MANIFEST_NAME = "cluster.json"
CERTIFICATE_NAME = "task.pem"
AUTHORITY_NAME = "ca.pem"


def credentials_directory(private: Path) -> Path:
    return private / CREDENTIALS_NAME


def make_task_credentials(env: TaskEnvironment, private: Path, user: str = "") -> None:
    """Create or refresh the credentials directory. It is not synced, since no task survives a reboot. Raises OSError.

    The certificate is omitted if the node has none. A cluster from an older version gets one at its next `up`.
    Raises TaskRejected if the task's `user` does not exist.
    """
    node = NodeLayout(env.directory)
    originals = [env.state_directory / MANIFEST_NAME, node.task_certificate]
    account = task_account(user)
    if account is not None and account.uid != os.geteuid():
        originals = [copy_for_user(path, private.parent, account.uid) if path.is_file() else path for path in originals]
        allow_traversal((env.state_directory, env.directory.parent, env.directory))  # to SWARMTUI_NODE_STATE
    manifest, certificate = originals
    task_credentials = credentials_directory(private)
    for directory in (task_credentials, task_credentials / "ca"):
        directory.mkdir(mode=0o700, exist_ok=True)
    if not _make_link(task_credentials / MANIFEST_NAME, manifest):
        replace_file(task_credentials / MANIFEST_NAME, encode_json(env.manifest).encode(), durable=False)
    _make_link(task_credentials / CERTIFICATE_NAME, certificate)
    authority = node.authority_certificate
    if authority.is_file():
        replace_file(task_credentials / "ca" / AUTHORITY_NAME, authority.read_bytes(), durable=False)


def _make_link(link: Path, original: Path) -> bool:
    """Create the link. Return False if `original` does not exist."""
    link.unlink(missing_ok=True)
    if original.is_file():
        link.symlink_to(original.absolute())
    return link.is_symlink()
