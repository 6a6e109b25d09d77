"""Named volumes of processes: directories under `.swarmtui/volumes/` that outlive tasks, nodes and `down`.

A service gets a volume by mentioning it, as `{{.Volume "pgdata"}}` or `$SWARMTUI_VOLUME_PGDATA`.
"""

import os
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.volume_claims import WritableVolume, has_path_per_slot
from swarmtui.objects.specs import ContainerSpec
from swarmtui.objects.stacks import prefix_of, stack_of
from swarmtui.objects.templates import VOLUME_VARIABLE_PREFIX as PREFIX
from swarmtui.objects.templates import VOLUMES_DIRECTORY, volumes_in

_VARIABLE = re.compile(rf"{PREFIX}([A-Za-z0-9_]+)")


def volume_variable(name: str) -> str:
    """Return a volume's environment variable: `SWARMTUI_VOLUME_PG_DATA` for `pg-data`."""
    return PREFIX + re.sub("[^A-Z0-9]", "_", name.upper())


def uses_volumes(container: ContainerSpec) -> bool:
    return any(_volume_references(container))


def used_volumes(container: ContainerSpec, existing: Collection[str]) -> set[str]:
    """Return the names of the volumes that a process uses. `existing` names those that exist already.

    A reference such as $SWARMTUI_VOLUME_DATA counts only if exactly one known volume has that variable.
    """
    names, suffixes = _volume_references(container)
    meanings = _volumes_by_variable(names, existing)
    candidates = (meanings.get(PREFIX + suffix, ()) for suffix in suffixes)
    return names.union(*(volumes for volumes in candidates if len(volumes) == 1))


def _volumes_by_variable(own_names: Iterable[str], existing: Iterable[str]) -> dict[str, list[str]]:
    """Return the volumes that each variable may stand for.

    Names such as `pg-data` and `pg_data` share a variable. The task's own volumes then take precedence.
    """

    def group(names: Iterable[str]) -> dict[str, list[str]]:
        groups: dict[str, list[str]] = {}
        for name in sorted(names):
            groups.setdefault(volume_variable(name), []).append(name)
        return groups

    return group(existing) | group(own_names)


def _volume_references(container: ContainerSpec) -> tuple[set[str], set[str]]:
    """Return the names of the volumes that a spec uses, and the NAME of each $SWARMTUI_VOLUME_NAME in it."""
    texts = (*container.args, *container.env, container.dir)
    names = {mount.source for mount in container.mounts} | {*volumes_in(text) for text in texts}
    return names, {*_VARIABLE.findall(text) for text in texts}


def writable_volumes(container: ContainerSpec) -> tuple[WritableVolume, ...]:
    """Return the volumes that a process can write to. Each one's key is its environment variable."""
    names, suffixes = _volume_references(container)
    by_variable = {PREFIX + suffix: suffix.lower() for suffix in suffixes}
    by_variable |= {volume_variable(name): name for name in names}
    writable = {mount.source for mount in container.mounts if not mount.read_only}
    read_only = {mount.source for mount in container.mounts} - writable
    return tuple(
        WritableVolume(variable, name, has_path_per_slot(container, _volume_reference_regex(name, variable)))
        for variable, name in sorted(by_variable.items())
        if name not in read_only
    )


def _volume_reference_regex(name: str, variable: str) -> str:
    """Return a pattern for `{{.Volume "data"}}` or `${SWARMTUI_VOLUME_DATA}`, with an optional closing quote."""
    return rf"""(?:\.Volume\s+"{re.escape(name)}"\s*-?\}}\}}|{variable}\}}?)["']?"""


def make_volumes(cluster_directory: Path, containers: Sequence[ContainerSpec]) -> None:
    """Create the volumes of processes in advance, so that a task's variables do not depend on which task starts first.

    Errors are left to the tasks, which report them.
    """
    with suppress(OSError):
        if cluster_directory.stat().st_uid != os.geteuid():
            return  # Volumes that another user created would not be writable by the cluster's owner.
        for container in containers:  # names first, because they decide which volume a variable stands for
            Volumes(cluster_directory, container.labels).create(_volume_references(container)[0])
        for container in containers:
            with suppress(TaskRejected):
                Volumes(cluster_directory, container.labels).make(container)


class Volumes:
    """The volumes that a task with these labels can see. Each stack has its own."""

    def __init__(self, cluster_directory: Path, labels: Mapping[str, str]) -> None:
        self._prefix = prefix_of(stack_of(labels))
        self._directory = cluster_directory / VOLUMES_DIRECTORY

    def path(self, name: str) -> str:
        return str(self._directory / (self._prefix + name))

    def make(self, container: ContainerSpec) -> list[Path]:
        """Create the volumes that the spec mentions, and return their paths. Raises OSError or TaskRejected."""
        names, suffixes = _volume_references(container)
        meanings = _volumes_by_variable(names, self._volume_names())
        for suffix in sorted(suffixes):
            name, *others = meanings.get(PREFIX + suffix, [suffix.lower()])
            if others:
                advice = f'name the one that you mean, as in {{{{.Volume "{name}"}}}}'
                raise TaskRejected(f"${PREFIX}{suffix} could be the volume {' or '.join((name, *others))}; {advice}")
            names.add(name)
        return self.create(names)

    def create(self, names: Collection[str]) -> list[Path]:
        """Create the volumes that do not exist, and return all their paths. Raises OSError."""
        for name in names:
            self._directory.mkdir(mode=0o700, exist_ok=True)
            Path(self.path(name)).mkdir(mode=0o700, exist_ok=True)
        return [Path(self.path(name)) for name in sorted(names)]

    def variables(self, container: ContainerSpec) -> dict[str, str]:
        """Return each variable that stands for exactly one volume, with that volume's path. Raises OSError."""
        meanings = _volumes_by_variable(_volume_references(container)[0], self._volume_names())
        return {variable: self.path(names[0]) for variable, names in meanings.items() if len(names) == 1}

    def _volume_names(self) -> list[str]:
        return sorted(path.name.removeprefix(self._prefix) for path in self._directory.glob(f"{self._prefix}*"))
