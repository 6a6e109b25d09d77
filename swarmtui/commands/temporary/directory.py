"""Creates the directory of a temporary cluster, and deletes it with its processes, containers and volumes.

The directory is locked while it is in use. An unlocked directory was left behind by a killed program, and is removed
when the next temporary cluster is created.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import trio

from swarmtui.client.discovery import holds_cluster
from swarmtui.client.errors import ClientError
from swarmtui.commands.down.deletion import delete_data
from swarmtui.commands.down.plan import Rules, Target
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.machine.machine import CLUSTER_DIRECTORY
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.datadir.cluster_records import describe_cluster

LOCK_NAME = "lesson.lock"  # must match swarmtui 0.6.0, or its running lessons would look abandoned


@contextmanager
def temporary_directory(context: Context, root: Path) -> Iterator[Path]:
    """Yield a new directory below `root` for a cluster, and delete it afterwards. Raises CommandFailed."""
    with ExitStack() as stack:
        try:
            root.mkdir(mode=0o700, parents=True, exist_ok=True)
            base = Path(tempfile.mkdtemp(dir=root, prefix="")).resolve()
            stack.enter_context(_lock_directory(base))
        except OSError as error:
            raise CommandFailed(f"cannot create a temporary cluster in {root}: {error.strerror}") from None
        stack.callback(trio.run, _delete_cluster, context, base)
        # Delete abandoned clusters. A directory without a cluster is skipped: it may be new and about to be locked.
        for left in list(root.glob(f"*/{CLUSTER_DIRECTORY}")):
            with suppress(OSError, CommandFailed, ClientError), _lock_directory(left.parent):
                trio.run(_delete_cluster, context, left.parent)
        yield base


@contextmanager
def _lock_directory(directory: Path) -> Iterator[None]:
    descriptor = os.open(directory / LOCK_NAME, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


async def _delete_cluster(context: Context, base: Path) -> None:
    """Shut down and delete the cluster. If that fails, the next temporary cluster retries the deletion."""
    directory = base / CLUSTER_DIRECTORY
    if holds_cluster(directory):
        manifest = context.machine.manifest(directory)
        if await context.machine.wake_host(directory):
            await shut_down(context, directory, manifest.name)
        else:
            await context.machine.kill_leftovers(directory)
        record = describe_cluster(directory, manifest)
        await delete_data(context, Target.CLUSTER, directory, record, Rules(is_full_reset=True))
    shutil.rmtree(base, ignore_errors=True)
    context.machine.clusters()  # listing unregisters the clusters whose directory is gone
