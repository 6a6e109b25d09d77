"""Parses a service's `volumes` and `tmpfs`: "./data:/data:ro", "pgdata:/data", "/cache", or the long syntax."""

from typing import Any

import attrs

from swarmtui.objects.notations import check_name
from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType
from swarmtui.parsing.located import Located
from swarmtui.parsing.suggestions import MISSPELT, did_you_mean
from swarmtui.parsing.tables import FileTable, InvalidClusterFile, Problems, describe_value, is_false
from swarmtui.project.compose.engine_values import texts
from swarmtui.project.compose.mount_options import OPTION_KEYS, to_long_options, with_mount_options

VOLUME_KEYS = ("name", "external", "driver", "driver_opts")
"""The keys of a top-level volume, which the long syntax of a mount also accepts."""
_VOLUME_HINT = 'expected a form such as "./data:/data", "name:/data" or "/data"'


def read_mounts(table: FileTable) -> tuple[Mount, ...]:
    """Read `volumes` and `tmpfs`. As in Compose, the last volume for a target wins."""
    mounts: list[Mount] = []
    for position, item in enumerate(table.read("volumes", _as_list, list[Any]())):
        path = f"{table.at('volumes')}[{position}]"
        with table.problems.collecting():
            long_syntax = item if isinstance(item, dict) else _to_long_syntax(item, path)
            mounts.append(_read_long_mount(long_syntax, path, table.problems))
    mounts = list({mount.target.rstrip("/"): mount for mount in mounts}.values())
    for entry in table.read("tmpfs", texts, list[str]()):
        target, _, options = entry.partition(":")
        mounts.append(Mount(MountType.TMPFS, "", target, flags=tuple(filter(None, options.split(",")))))
    for mount in mounts:
        if not mount.target.startswith("/"):
            table.refuse("volumes", f"mount target {mount.target!r} is not an absolute path", _VOLUME_HINT)
    targets = [mount.target.rstrip("/") for mount in mounts]
    for target in sorted({target for target in targets if targets.count(target) > 1}):
        table.refuse("volumes", f"duplicate mount point {target}")
    return tuple(mounts)


def check_declared_volumes(root: Located, problems: Problems) -> None:
    """Warn of a top-level volume's unknown keys, but refuse a misspelt one, which could lead to an empty volume."""
    known_keys = (*VOLUME_KEYS, "labels")
    for name, volume in (root.get("volumes") or root.with_value({})).table().items():
        if volume.value is not None:
            keys = map(str.lower, volume.table())
            harmless = [key for key in keys if not did_you_mean(key, known_keys, cutoff=MISSPELT)]
            with problems.collecting():
                FileTable(volume.plain(), f"volumes.{name}", known_keys, problems, skipped=harmless)


def protected_volumes(root: Located) -> frozenset[str]:
    """Return the key and the name of every volume that is `external` or has a `name`, in any profile or unused."""
    volumes = list((root.get("volumes") or root.with_value({})).table().items())
    for service in (root.get("services") or root.with_value({})).table().values():
        mounts = service.get("volumes")
        items = mounts.value if mounts is not None and isinstance(mounts.value, list) else []
        for mount in items:
            source = mount.get("source")
            if source:
                volumes.append((str(source.value), mount))
    names: set[str] = set()
    for key, volume in volumes:
        external = volume.get("external")
        name = volume.get("name")
        if name is None and external is not None:
            name = external.get("name")  # the older `external: {name: NAME}`
        if name is not None and name.value:
            names |= {key, str(name.value)}
        elif external is not None and external.value and not is_false(external.value):
            names.add(key)
    return frozenset(names)


def volume_names(root: Located) -> dict[str, str]:
    """Return the `name` of each top-level volume that has one, by its key."""
    volumes = (root.get("volumes") or root.with_value({})).table()
    names = {key: volume.get("name") for key, volume in volumes.items()}
    return {key: str(name.value) for key, name in names.items() if name and name.value}


def is_path(source: str) -> bool:
    """Whether a mount's source is a path, and not the name of a volume."""
    return source.startswith((".", "/", "~"))


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _to_long_syntax(value: Any, path: str) -> dict[str, Any]:
    if not isinstance(value, str) or not value:
        raise InvalidClusterFile(path, f"{describe_value(value)} is not a valid volume", _VOLUME_HINT)
    source, colon, rest = value.partition(":")
    if not colon:
        return {"target": source}
    target, _, options = rest.partition(":")
    kind = MountType.BIND if is_path(source) else MountType.VOLUME
    source = source if is_path(source) else _check_volume_name(source, path)
    return {"type": kind.value, "source": source, "target": target, **to_long_options(options, kind)}


def _read_long_mount(value: object, path: str, problems: Problems) -> Mount:
    known_keys = ("type", "source", "target", "read_only", "labels", *VOLUME_KEYS, *OPTION_KEYS)
    table = FileTable(value, path, known_keys, problems, skipped=("consistency", "options"))
    kind = table.choice("type", MountType, MountType.VOLUME)
    source = table.text("source", "")
    if kind in (MountType.BIND, MountType.IMAGE) and not source:
        table.refuse("source", "is missing", _VOLUME_HINT)
    name = table.text("name", "")
    external = table.flag("external", False)
    driver = table.text("driver", "")
    options = table.pairs("driver_opts")
    if external and options:
        table.refuse("driver_opts", "cannot be set for an external volume")
    if kind is MountType.VOLUME and source and not (external or name):
        source = _check_volume_name(source, path)
    mount = with_mount_options(Mount(kind, source, table.text("target"), table.flag("read_only", False)), table)
    if kind is not MountType.VOLUME or not source:
        return mount
    return attrs.evolve(
        mount,
        source=name or source,
        # A volume with a name of its own is not this project's alone, but only an external one must already exist.
        external=external or bool(name),
        must_exist=external,
        driver="" if external or driver == "local" else driver,
        driver_opts=options,
    )


def _check_volume_name(name: str, path: str) -> str:
    try:
        check_name(name.replace(".", "-"), "volume name")
    except ValueError as error:
        raise InvalidClusterFile(path, str(error)) from None
    return name
