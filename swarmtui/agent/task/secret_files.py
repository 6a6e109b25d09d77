"""Stores a task's secrets and configs in `tasks/ID/secrets/` for the task's lifetime. These functions block."""

import os
import re
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from swarmtui.agent.task.other_user import can_switch_user
from swarmtui.objects.secret_references import CONFIG, PRIVATE_MODE, SECRETS_DIRECTORY, TaskFile, task_files
from swarmtui.objects.specs import ContainerSpec
from swarmtui.platforms.selinux import label_for_containers

SECRETS_NAME = "secrets"  # beside the task's private directory
READABLE_MODE = 0o444  # Docker's default; the enclosing directory keeps other local users out


def write_files(directory: Path, files: Iterable[tuple[TaskFile, bytes | bytearray]]) -> None:
    """Replace `directory` with one that holds these files. Raises OSError."""
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(mode=0o700)
    for file, value in files:
        path = directory / file.name
        mode = file.reference.mode
        path.parent.mkdir(parents=True, exist_ok=True)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, PRIVATE_MODE), "wb") as out:
            out.write(value)
        path.chmod(PRIVATE_MODE if mode is None else mode)


def set_aside_emptied(directory: Path, emptied: Path) -> None:
    """Empty the files in `directory`, if it exists, and rename it to `emptied` for `refill_files`."""
    shutil.rmtree(emptied, ignore_errors=True)
    with suppress(OSError):  # The files are then deleted with their task.
        for path in filter(Path.is_file, directory.rglob("*")):
            path.chmod(PRIVATE_MODE)
            os.truncate(path, 0)
        directory.rename(emptied)


def refill_files(emptied: Path, directory: Path) -> None:
    """Replace the files in `directory` with the emptied ones, which get their contents and modes. Raises OSError."""
    for emptied_file in list(filter(Path.is_file, emptied.rglob("*"))):
        path = directory / emptied_file.relative_to(emptied)
        mode = path.stat().st_mode
        path.chmod(PRIVATE_MODE)
        value = path.read_bytes()
        emptied_file.replace(path)  # first, so that a crash leaves no value where `remove_secrets` does not look
        path.write_bytes(value)
        path.chmod(mode)


def remove_secrets(*places: Path) -> None:
    """Delete the secrets of all tasks of a node. None of them may be running."""
    for tasks in places:
        with suppress(OSError):
            for directory in list(tasks.glob(f"*/{SECRETS_NAME}")):
                shutil.rmtree(directory, ignore_errors=True)


def with_real_paths(value: str, spec: ContainerSpec, directory: Path) -> str:
    """Rewrite secret paths in a variable's value to where the files really are, for a process task.

    A path under /run/secrets is replaced anywhere in the value. Any other target must be the whole value.
    """
    files = task_files(spec)
    if not files:
        return value
    for file in files:
        if value == file.target:
            return str(directory / file.name)
    names = "|".join(re.escape(file.name) for file in files)
    return re.sub(rf"(?<![\w.~-]){SECRETS_DIRECTORY}(?=(/({names})?)?(?![\w./-]))", lambda _: str(directory), value)


def container_mounts(spec: ContainerSpec, directory: Path, user: str) -> list[dict[str, Any]]:
    """Make the secret and config files readable by `user`, and return their container mounts. Raises OSError."""
    mounts = []
    for file in task_files(spec):
        path = directory / file.name
        if not path.exists():
            continue  # `swarmtui run` has only the secrets that the project's file defines.
        _make_readable(user, file, path)
        label_for_containers(path)
        for target in dict.fromkeys((f"{SECRETS_DIRECTORY}/{file.name}", file.target)):
            mounts.append({"Type": "bind", "Source": str(path), "Target": target, "ReadOnly": True})  # noqa: PERF401
    return mounts


def _make_readable(user: str, file: TaskFile, path: Path) -> None:
    """Make a file readable by the container's user, by changing its owner or else making it world-readable.

    Changing the owner requires root and a numeric user. Configs default to world-readable, because servers read them
    after dropping privileges.
    """
    reference = file.reference
    owner = user.partition(":")[0] if reference.uid is None else str(reference.uid)
    owner = "0" if owner in ("", "root") else owner
    can_read = owner == "0"
    if can_switch_user():
        can_read = owner.isdecimal()
        uid = int(owner) if can_read else -1  # -1 leaves it unchanged
        gid = -1 if reference.gid is None else reference.gid
        os.chown(path, uid, gid)
    if reference.mode is None and (file.kind == CONFIG or not can_read):
        path.chmod(READABLE_MODE)
