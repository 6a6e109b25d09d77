"""Creates the directory of a temporary cluster, and deletes it with its processes, containers and volumes.

The directory is locked while it is in use. An unlocked directory was left behind by a killed program, and is removed
when the next temporary cluster is created.

Tasks use paths inside the directory. If they could not use a path below the root, the directory is created elsewhere,
and the root has a link to it.
"""

import fcntl
import os
import re
import shutil
import stat
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import platformdirs
import trio

from swarmtui.agent.task.other_user import allow_traversal
from swarmtui.client.discovery import holds_cluster
from swarmtui.client.errors import ClientError
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.down.deletion import delete_data
from swarmtui.commands.local.down.plan import DownTarget, Rules
from swarmtui.commands.machine.machine import CLUSTER_DIRECTORY
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.datadir.cluster_records import describe_cluster

LOCK_NAME = "lesson.lock"  # under another name, the running tests of a second installation would look abandoned
_SPECIAL_TO_SHELLS = re.compile(r"""[\s'"$`\\*?\[\]()&;|<>]""")


@contextmanager
def temporary_directory(context: Context, root: Path, *, for_other_users: bool = False) -> Iterator[Path]:
    """Yield a new directory for a cluster, listed in `root`, and delete it afterwards. Raises CommandFailed.

    With `for_other_users`, processes that run as another user can reach what they own inside it.
    """
    with ExitStack() as stack:
        try:
            root.mkdir(mode=0o700, parents=True, exist_ok=True)
            suitable_parents = (path for path in _possible_parents(root) if _suits_tasks(path, for_other_users))
            parent = next(suitable_parents, root)
            base = Path(tempfile.mkdtemp(dir=parent, prefix="" if parent == root else "swarmtui-")).resolve()
            stack.enter_context(_lock_directory(base))
            if for_other_users:
                allow_traversal([base])
            if parent != root:
                (root / base.name).symlink_to(base)
        except OSError as error:
            raise CommandFailed(f"cannot create a temporary cluster in {root}: {error.strerror}") from None
        stack.callback(_remove_stale_links, root)
        stack.callback(trio.run, _delete_cluster, context, base)
        _remove_stale_links(root)
        # Delete abandoned clusters. A directory without a cluster is skipped: it may be new and about to be locked.
        for abandoned in list(root.glob(f"*/{CLUSTER_DIRECTORY}")):
            with suppress(OSError, CommandFailed, ClientError), _lock_directory(abandoned.parent):
                trio.run(_delete_cluster, context, abandoned.parent.resolve())
        yield base


def _possible_parents(root: Path) -> Iterator[Path]:
    """Yield the directories in which a cluster may be created, best first.

    The home directory precedes the temporary ones, because some engines in a virtual machine mount nothing outside it.
    """
    yield root
    with suppress(RuntimeError):  # no home directory
        yield platformdirs.user_cache_path()
    with suppress(OSError):
        yield Path(tempfile.gettempdir())
    yield Path("/tmp")


def _suits_tasks(parent: Path, for_other_users: bool) -> bool:
    """Whether tasks can use this directory: it is writable, and its path needs no quotes in a shell script.

    With `for_other_users`, every user must also be able to enter it.
    """
    path = parent.resolve()
    if _SPECIAL_TO_SHELLS.search(str(path)) or not os.access(path, os.W_OK):
        return False
    return not for_other_users or all(directory.stat().st_mode & stat.S_IXOTH for directory in (path, *path.parents))


def _remove_stale_links(root: Path) -> None:
    """Remove the links whose directory is gone. In a shared directory, another user may have taken its name since."""
    for link in root.glob("swarmtui-*"):
        with suppress(OSError):
            target = link.readlink()
            if not os.path.lexists(target) or target.lstat().st_uid != link.lstat().st_uid:
                link.unlink()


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
        await delete_data(context, DownTarget.CLUSTER, directory, record, Rules(is_full_reset=True))
    shutil.rmtree(base, ignore_errors=True)
    context.machine.clusters()  # listing unregisters the clusters whose directory is gone
