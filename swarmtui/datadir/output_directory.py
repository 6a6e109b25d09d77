"""Manages the directory for task output and journals, which a running cluster writes constantly. It is outside the
project, where no file watcher sees it.

    PROJECT/.swarmtui/output-path     the path of the output directory
    STATE/output/RANDOM/.owner        the path of that `.swarmtui/` when the cluster last started
    STATE/output/RANDOM/.private/     certificates, keys and the tasks' files (`private_files`)
    STATE/output/RANDOM/              the host's journal
    STATE/output/RANDOM/NODE/         a node's journal
    STATE/output/RANDOM/NODE/TASK/    one task's output

A moved project keeps its output directory. A copied project has the same `output-path`, but cannot use the directory
while the original owns it. A cluster without an output directory keeps its output in `.swarmtui/`.

A deleted project looks the same as one that was moved and has not started since. The output of both is therefore kept,
up to a limit. Output is disposable, so only `claim_output` raises OSError. All functions here block.
"""

import errno
import os
import secrets
import shutil
from contextlib import suppress
from pathlib import Path

from swarmtui.datadir.files import PRIVATE_DIRECTORY, is_writable_only_by_us
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.output_link import OWNER_NAME, find_output, is_claimed, read_owner
from swarmtui.datadir.user_state import state_directory
from swarmtui.storage.files import replace_file
from swarmtui.storage.journal import NEWER, OLDER
from swarmtui.util import file_status

ORPHANS_MAX = 20  # An orphan is an output directory whose cluster was deleted or moved.
ORPHAN_BYTES_MAX = 256 * 1024 * 1024  # the total output kept for clusters that are gone
ORPHAN_AGE_MAX_S = 30 * 24 * 3600.0


def claim_output(directory: Path) -> Path:
    """Give a starting cluster its output directory, and return that. Raises OSError."""
    output = find_output(directory)
    if output is None:
        output = _output_root() / secrets.token_hex(8)
        for path in (state_directory(), _output_root(), output):
            path.mkdir(mode=PRIVATE_DIRECTORY, parents=True, exist_ok=True)
        if not is_writable_only_by_us(output):
            output.rmdir()
            raise PermissionError(errno.EPERM, "the file system does not support permissions", str(output))
        _write_path(Layout(directory).output_path, output)
    try:
        _write_path(output / OWNER_NAME, directory.absolute())
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT) or read_owner(output) != directory.absolute():
            raise
    return output


def prune_task_output(directory: Path) -> None:
    """Delete the output of tasks whose files their node has deleted."""
    if (output := find_output(directory)) is None:
        return
    with suppress(OSError):
        for task in output.glob("[!.]*/*/"):
            if not file_status.exists(Layout(directory).node(task.parent.name).tasks / task.name):
                shutil.rmtree(task, ignore_errors=True)


def journal_directory(directory: Path, node_name: str = "") -> Path:
    """Return the journal directory of this node or the host, after moving any journal from the old location."""
    in_project = Layout(directory).node(node_name).directory if node_name else directory
    if (output := find_output(directory)) is None:
        return in_project
    in_output = output / node_name
    try:
        in_output.mkdir(mode=PRIVATE_DIRECTORY, exist_ok=True)
    except OSError:
        return in_project
    for name in (OLDER, NEWER):
        with suppress(OSError):
            shutil.move(in_project / name, in_output / name)
    return in_output


def remove_output(directory: Path, node_name: str = "") -> None:
    """Delete the output of this cluster, or of one of its nodes."""
    if (output := find_output(directory)) is not None:
        shutil.rmtree(output / node_name, ignore_errors=True)


def remove_output_left_by(directory: Path) -> None:
    """Delete the output of the clusters that were in this `.swarmtui/` and are gone."""
    with suppress(OSError):
        for output in _output_root().iterdir():
            if read_owner(output) == directory and not is_claimed(output):
                shutil.rmtree(output, ignore_errors=True)


def prune_orphans(now: float) -> None:
    """Delete the output of clusters that are gone, keeping the most recent within the limits."""
    orphans: list[tuple[float, int, Path]] = []
    with suppress(OSError):
        for output in _output_root().iterdir():
            with suppress(OSError):  # another cluster may be deleting the same output
                if not is_claimed(output):
                    orphans.append((*_last_use_and_size(output), output))
    kept_count = 0
    kept_bytes = 0
    for used_at, size, output in sorted(orphans, reverse=True):
        if kept_count < ORPHANS_MAX and kept_bytes + size <= ORPHAN_BYTES_MAX and now - used_at <= ORPHAN_AGE_MAX_S:
            kept_count += 1
            kept_bytes += size
        else:
            shutil.rmtree(output, ignore_errors=True)


def _output_root() -> Path:
    return state_directory() / "output"


def _last_use_and_size(output: Path) -> tuple[float, int]:
    statuses = [path.lstat() for path in (output, *output.rglob("*"))]
    return max(status.st_mtime for status in statuses), sum(status.st_size for status in statuses)


def _write_path(file: Path, path: Path) -> None:
    replace_file(file, os.fsencode(path), durable=False)
