"""Gives a task access to `kv` through its own credentials directory, which clients find in SWARMTUI_CLUSTER.

    TASK_DIR/cluster/cluster.json    which managers there are: a link to the cluster's own, so that it stays true
    TASK_DIR/cluster/task.pem        this node's certificate for its tasks and its key: a link too, for it is renewed
    TASK_DIR/cluster/ca/ca.pem       whom to believe

The certificate's role is `task`: it reads and writes `kv` and nothing else (`wire.rights`), and its links are broken with
those of the node. Blocking operations on small files; callers run them in a thread.
"""

from __future__ import annotations

import os
from pathlib import Path

from swarmtui.agent.task.environment import CREDENTIALS_NAME, Surroundings
from swarmtui.objects.codec import encode_json
from swarmtui.storage.files import replace_file

MANIFEST_NAME = "cluster.json"
CERTIFICATE_NAME = "task.pem"
AUTHORITY_NAME = "ca.pem"


def task_credentials_of(private: Path) -> Path:
    """Where it lies in a task's private directory."""
    return private / CREDENTIALS_NAME


def make_task_credentials(around: Surroundings, private: Path) -> None:
    """Makes it, or makes it anew. A node that has no certificate for its tasks (its cluster was made by an older version
    and was not started with `up` since) leaves that out: then a task reaches nothing. Not synced: no task outlives the
    machine. Raises OSError."""
    task_credentials = task_credentials_of(private)
    for directory in (task_credentials, task_credentials / "ca"):
        directory.mkdir(mode=0o700, exist_ok=True)
    if not _link(task_credentials / MANIFEST_NAME, around.state_directory / MANIFEST_NAME):
        replace_file(task_credentials / MANIFEST_NAME, encode_json(around.manifest).encode(), durable=False)
    _link(task_credentials / CERTIFICATE_NAME, around.directory / CERTIFICATE_NAME)
    authority = around.directory / AUTHORITY_NAME
    if authority.is_file():
        replace_file(task_credentials / "ca" / AUTHORITY_NAME, authority.read_bytes(), durable=False)


def _link(link: Path, original: Path) -> bool:
    """Relative, so that the project's directory may move. False, and no link, if there is no original."""
    link.unlink(missing_ok=True)
    if original.is_file():
        link.symlink_to(os.path.relpath(original, link.parent))
    return link.is_symlink()
