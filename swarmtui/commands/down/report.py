"""Tells the user what `down --volumes` is about to delete, and afterwards what it kept."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import attrs
import trio

from swarmtui.commands.down.facts import Found
from swarmtui.commands.down.plan import DownFacts, DownTarget, Kept, Volume, why_kept
from swarmtui.commands.down.unsaved_state import describe_unsaved_data
from swarmtui.commands.down.volumes import engine_of_volumes
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.query.confirmation import is_interactive
from swarmtui.engine.address import docker_host
from swarmtui.objects.templates import VOLUMES_DIRECTORY

SIZES_TIMEOUT_S = 10.0  # the engine measures all its volumes, not only ours
FILES_MAX = 100_000  # files measured per volume; beyond that its size is shown as a lower bound
_UNITS = ("B", "kB", "MB", "GB", "TB")
KEPT_REASONS = {
    Kept.CREATED_BY_COMPOSE: "that Docker Compose created",
    Kept.PROTECTED: "that a file has declared `external` or given a `name`",
    Kept.MOVED: "of an earlier .swarmtui that still exists, perhaps in the trash",
    Kept.ELSEWHERE: "in another engine than this shell's",
    Kept.UNUSED: "that these files and profiles do not use",
    Kept.UNKNOWN: "of a project whose files cannot be read",
}


@attrs.frozen
class MeasuredVolume:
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


def measure_directory(path: Path) -> MeasuredVolume:
    total = 0
    for count, size in enumerate(() if path.is_symlink() else _file_sizes(path)):
        if count >= FILES_MAX:
            return MeasuredVolume(path.name, total, is_lower_bound=True)
        total += size
    return MeasuredVolume(path.name, total)


def _file_sizes(path: Path) -> Iterator[int]:
    for root, _, names in os.walk(path):
        for name in names:
            try:
                yield os.lstat(os.path.join(root, name)).st_size
            except OSError:  # the file was deleted meanwhile
                continue


async def _measure(subject: Found, volumes: Sequence[Volume]) -> list[MeasuredVolume]:
    sizes: dict[str, Mapping[str, int]] = {}
    for address in sorted({volume.engine for volume in volumes} - {""}):
        with trio.move_on_after(SIZES_TIMEOUT_S), suppress(CommandFailed):
            async with engine_of_volumes(address, subject.record) as engine:
                sizes[address] = await engine.volume_sizes()
    return [
        MeasuredVolume(_name_with_engine(one), sizes.get(one.engine, {}).get(one.name))
        if one.engine
        else measure_directory(subject.directory / VOLUMES_DIRECTORY / one.name)
        for one in volumes
    ]


def _name_with_engine(volume: Volume) -> str:
    return f"{volume.name} in {docker_host(volume.engine)}" if volume.is_elsewhere else volume.name


async def confirm_deletion(context: Context, subject: Found, facts: DownFacts, *, is_confirmed: bool) -> None:
    """List the volumes to be deleted. In a terminal, also list other unsaved data and ask for confirmation.

    Raises CommandFailed if the user declines.
    """
    volumes = await _measure(subject, [volume for volume in facts.volumes if why_kept(volume, facts.rules) is None])
    if volumes:
        context.out.show(Note(f"volumes to be deleted: {', '.join(map(str, volumes))}"))
    if is_confirmed or context.confirm is None or not is_interactive():
        return
    has_state = subject.target in (DownTarget.CLUSTER, DownTarget.COPY) and not facts.keeps_cluster
    if unsaved := await describe_unsaved_data(context, subject.directory) if has_state else "":
        context.out.show(Note(unsaved))
    if (volumes or unsaved) and not context.confirm("Delete them?"):
        raise CommandFailed("nothing was changed")


def describe_kept(kept: Mapping[Volume, Kept], directory: Path, *, are_found_again: bool) -> list[str]:
    """Return a line for each reason, with the commands that delete those volumes."""
    unreachable = (docker_host(volume.engine) for volume in kept if not volume.name)
    lines = [f"kept any volumes in the engine at {address}, which is unreachable" for address in unreachable]
    for why, which in KEPT_REASONS.items():
        volumes = [volume for volume in kept if kept[volume] is why and volume.name]
        words: dict[tuple[str, ...], list[str]] = {}
        for one in volumes:
            if one.engine:  # this shell's engine may have a volume of the same name
                host = ("--host", docker_host(one.engine)) if one.is_elsewhere else ()
                words.setdefault(("docker", *host, "volume", "rm"), []).append(one.name)
        words["rm", "-r"] = [str(directory / VOLUMES_DIRECTORY / one.name) for one in volumes if not one.engine]
        if commands := [shlex.join((*command, *targets)) for command, targets in words.items() if targets]:
            there = " with that engine" if why is Kept.ELSEWHERE else ""
            again = f", and the next `up`{there} uses them again" if are_found_again else ""
            lines.append(f"kept the volumes {which}{again}; delete them with: {' && '.join(commands)}")
    return lines


def describe_deleted(name: str, directory: Path, original: Path | None, *, has_kept: bool) -> str:
    """Return the last line. `original` is the cluster of which `directory` was a copy."""
    but = ", except for the kept volumes" if has_kept else ""
    if original is not None:
        return f"deleted the copy {directory}{but}; the cluster in {original.parent} is unchanged"
    return f"deleted {name}'s data: {directory}{but}"
