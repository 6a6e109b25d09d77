"""Tells the user what `down --volumes` is about to delete, and afterwards what it kept."""

import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import attrs
import trio

from swarmtui.commands.cluster.query.confirmation import is_interactive
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import human_bytes
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.down.facts import DownSubject
from swarmtui.commands.local.down.plan import DownFacts, DownTarget, KeepReason, Volume, why_kept
from swarmtui.commands.local.down.unsaved_state import describe_unsaved_data
from swarmtui.commands.local.down.volumes import engine_of_volumes
from swarmtui.engine.address import docker_host
from swarmtui.engine.labels import Owner
from swarmtui.objects.templates import VOLUMES_DIRECTORY

SIZES_TIMEOUT_S = 10.0  # the engine measures all its volumes, not only ours
FILES_MAX = 100_000  # files measured per volume; beyond that its size is shown as a lower bound
KEPT_REASONS = {
    KeepReason.CREATED_BY_COMPOSE: "that Docker Compose created",
    KeepReason.PROTECTED: "that a file has declared `external` or given a `name`",
    KeepReason.MOVED: "of an earlier .swarmtui that still exists, perhaps in the trash",
    KeepReason.ELSEWHERE: "in another engine than this shell's",
    KeepReason.UNUSED: "that these files and profiles do not use",
    KeepReason.UNKNOWN: "of a project whose files cannot be read",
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
        if self.is_lower_bound:
            return f"{self.name} (more than {format_size(self.size_bytes)})"
        return f"{self.name} ({format_size(self.size_bytes)})"


def format_size(size_bytes: int) -> str:
    """Format a size in powers of 1000, as Docker does: `3 kB`, `1.2 GB`."""
    return human_bytes(size_bytes, 1000, separator=" ")


def measure_directory(path: Path) -> MeasuredVolume:
    if path.is_symlink():
        return MeasuredVolume(path.name, 0)
    total = 0
    for count, size in enumerate(_file_sizes(path)):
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


async def _measure(subject: DownSubject, volumes: Sequence[Volume]) -> list[MeasuredVolume]:
    sizes: dict[str, Mapping[str, int]] = {}
    for address in sorted({volume.engine for volume in volumes} - {""}):
        with trio.move_on_after(SIZES_TIMEOUT_S), suppress(CommandFailed):
            async with engine_of_volumes(address, subject.record) as engine:
                sizes[address] = await engine.volume_sizes()
    measured_volumes = []
    for volume in volumes:
        if volume.engine:
            size_bytes = sizes.get(volume.engine, {}).get(volume.name)
            measured_volumes.append(MeasuredVolume(_name_with_engine(volume), size_bytes))
        else:
            measured_volumes.append(measure_directory(subject.directory / VOLUMES_DIRECTORY / volume.name))
    return measured_volumes


def _name_with_engine(volume: Volume) -> str:
    return f"{volume.name} in {docker_host(volume.engine)}" if volume.is_elsewhere else volume.name


async def confirm_deletion(context: Context, subject: DownSubject, facts: DownFacts, *, is_confirmed: bool) -> None:
    """List the volumes to be deleted. In a terminal, also list other unsaved data and ask for confirmation.

    `is_confirmed` stands for --yes. Raises CommandFailed if the user declines.
    """
    volumes = await _measure(subject, [volume for volume in facts.volumes if why_kept(volume, facts.rules) is None])
    if volumes:
        context.out.show(Note(f"volumes to be deleted: {', '.join(map(str, volumes))}"))
    if is_confirmed or context.confirm is None or not is_interactive():
        return
    has_state = subject.target in (DownTarget.CLUSTER, DownTarget.COPY) and not facts.keeps_cluster
    unsaved = ""
    if has_state:
        unsaved = await describe_unsaved_data(context, subject.directory)
    if unsaved:
        context.out.show(Note(unsaved))
    if (volumes or unsaved) and not context.confirm("Delete them?"):
        raise CommandFailed("nothing was changed")


def describe_kept(kept_volumes: Mapping[Volume, KeepReason], directory: Path, *, are_found_again: bool) -> list[str]:
    """Return a line for each reason to keep volumes, with the commands that delete those volumes.

    `are_found_again` says whether the project's next `up` will use the volumes again.
    """
    unreachable = (docker_host(volume.engine) for volume in kept_volumes if not volume.name)
    lines = [f"kept any volumes in the engine at {address}, which is unreachable" for address in unreachable]
    for reason, description in KEPT_REASONS.items():
        volumes = [volume for volume in kept_volumes if kept_volumes[volume] is reason and volume.name]
        if not volumes:
            continue
        if not are_found_again or not all(volume.can_be_found for volume in volumes):
            statement = f"kept the volumes {description}"
        elif reason is KeepReason.ELSEWHERE:
            statement = f"kept the volumes {description}, and the next `up` with that engine uses them again"
        else:
            statement = f"kept the volumes {description}, and the next `up` uses them again"
        lines.append(f"{statement}; delete them with: {_deletion_command(volumes, directory)}")
    return lines


def kept_data_error(volumes: Sequence[Volume], directory: Path) -> CommandFailed:
    return CommandFailed(
        "kept the volumes that Docker Compose created, so the next `up` would start with their data",
        advice=f"delete them with: {_deletion_command(volumes, directory)}",
    )


def _deletion_command(volumes: Sequence[Volume], directory: Path) -> str:
    """Return a shell command that deletes the volumes: first those in engines, then the directories."""
    names_by_command: dict[tuple[str, ...], list[str]] = {}
    paths = []
    for volume in volumes:
        if volume.engine:  # this shell's engine may have a volume of the same name
            host = ("--host", docker_host(volume.engine)) if volume.is_elsewhere else ()
            names_by_command.setdefault(("docker", *host, "volume", "rm"), []).append(volume.name)
        else:
            paths.append(str(directory / VOLUMES_DIRECTORY / volume.name))
    commands = [(*command, *names) for command, names in names_by_command.items()]
    # The engine deletes no volume that a container has, and Compose's anonymous ones always have one.
    containers = {volume.outside_container for volume in volumes if volume.owner is Owner.COMPOSE and volume.slot_key}
    if holders := sorted(containers - {""}):
        commands.insert(0, ("docker", "rm", *holders))
    if paths:
        commands.append(("rm", "-r", *paths))
    return " && ".join(map(shlex.join, commands))


def describe_deleted(name: str, directory: Path, original: Path | None, *, has_kept: bool) -> str:
    """Return the last line of `down --volumes`.

    `original` is the cluster of which `directory` was a copy, and `has_kept` says whether any volumes were kept.
    """
    deleted = f"deleted {name}'s data: {directory}" if original is None else f"deleted the copy {directory}"
    if has_kept:
        deleted += ", except for the kept volumes"
    if original is None:
        return deleted
    return f"{deleted}; the cluster in {original.parent} is unchanged"
