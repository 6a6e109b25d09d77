"""Lists and deletes volumes for `down --volumes`: directories under `.swarmtui/volumes/` and container volumes."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import Path

import attrs

from swarmtui.commands.deploy.unsaved_state import describe_unsaved_data
from swarmtui.commands.framework.command import YES, Arguments, Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.interactive.attach import NotReached
from swarmtui.commands.interactive.containers import remove_volumes, volume_sizes
from swarmtui.commands.query.confirmation import is_interactive
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.templates import VOLUMES_DIRECTORY

FILES_MAX = 100_000  # files measured per volume; beyond that its size is shown as a lower bound
_UNITS = ("B", "kB", "MB", "GB", "TB")


@attrs.frozen
class Volume:
    """A volume and its size. `is_lower_bound` is set if not all files were measured."""

    name: str
    size_bytes: int | None
    is_lower_bound: bool = False

    def __str__(self) -> str:
        if self.size_bytes is None:
            return f"{self.name} (size unknown)"
        return f"{self.name} ({'more than ' if self.is_lower_bound else ''}{format_size(self.size_bytes)})"


def format_size(size_bytes: float) -> str:
    """Format a size in powers of 1000, as Docker does: `3 kB`, `1.2 GB`."""
    unit = 0
    while size_bytes >= 1000 and unit < len(_UNITS) - 1:
        size_bytes /= 1000
        unit += 1
    return f"{size_bytes:.3g} {_UNITS[unit]}"


def list_volumes(directory: Path) -> list[Volume]:
    try:
        entries = (directory / VOLUMES_DIRECTORY).iterdir()
        paths = sorted(path for path in entries if path.is_dir() and not path.is_symlink())
    except OSError:
        return []
    return [_measure_volume(path) for path in paths]


def _measure_volume(path: Path) -> Volume:
    total = 0
    for count, size in enumerate(_file_sizes(path)):
        if count >= FILES_MAX:
            return Volume(path.name, total, is_lower_bound=True)
        total += size
    return Volume(path.name, total)


def _file_sizes(path: Path) -> Iterator[int]:
    for root, _, names in os.walk(path):
        for name in names:
            try:
                yield os.lstat(os.path.join(root, name)).st_size
            except OSError:  # the file was deleted meanwhile
                continue


async def confirm_deletion(
    context: Context, arguments: Arguments, directory: Path, engine_volumes: Sequence[Volume] = ()
) -> None:
    """List the volumes to be deleted. In a terminal, also list other unsaved data and ask for confirmation.

    Raises CommandFailed if the user declines.
    """
    volumes = [*list_volumes(directory), *engine_volumes]
    if volumes:
        context.out.show(Note(f"volumes to be deleted: {', '.join(map(str, volumes))}"))
    if arguments.get(YES) or context.confirm is None or not is_interactive():
        return
    if unsaved := await describe_unsaved_data(context, directory):
        context.out.show(Note(unsaved))
    if (volumes or unsaved) and not context.confirm("Delete them?"):
        raise CommandFailed("nothing was changed")


async def container_volumes(directory: Path, cluster_id: str) -> list[Volume]:
    """Return the cluster's volumes in the engine.

    Raises CommandFailed if the engine is unreachable: once the cluster directory is deleted, nothing would identify
    them.
    """
    try:
        return [Volume(name, size) for name, size in (await volume_sizes(directory, cluster_id)).items()]
    except NotReached as error:
        raise CommandFailed(str(error)) from None


async def delete_container_volumes(context: Context, directory: Path, manifest: Manifest) -> None:
    """Delete the cluster's volumes in the engine, except those of Docker Compose. Raises CommandFailed."""
    try:
        kept = await remove_volumes(directory, manifest)
    except NotReached as error:
        raise CommandFailed(str(error)) from None
    if kept:
        what = "kept the volumes that Docker Compose created, and the next `up` uses them again"
        context.out.show(Note(f"{what}; delete them with: docker volume rm {' '.join(kept)}"))
