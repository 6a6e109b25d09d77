"""Parses a mount's options: `:ro,z` in the short syntax, and `bind`, `volume`, `tmpfs` and `image` in the long one."""

import re
from typing import Any

import attrs

from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType
from swarmtui.parsing.tables import FileTable, as_flag, as_pairs
from swarmtui.project.compose.engine_keys import EngineKey, keys_below, read_engine_fields
from swarmtui.project.compose.engine_values import integer_reader, one_of, read_size, read_text

_PROPAGATIONS = ("private", "rprivate", "shared", "rshared", "slave", "rslave")
_WITHOUT_EFFECT = ("", "rw", "cached", "delegated", "consistent")
_RECURSIVE = {
    "enabled": {},
    "disabled": {"NonRecursive": True},
    "writable": {"ReadOnlyNonRecursive": True},
    "readonly": {"ReadOnlyForceRecursive": True},
}


def _tmpfs_mode(value: Any) -> int:
    is_octal_text = isinstance(value, str) and re.fullmatch("0o?[0-7]+", value)
    return integer_reader(0, 0o7777)(int(value, 8) if is_octal_text else value)


MOUNT_KEYS = (
    EngineKey("bind.create_host_path", as_flag, "create_source"),
    EngineKey("bind.propagation", one_of(*_PROPAGATIONS), "BindOptions.Propagation"),
    EngineKey("bind.recursive", lambda value: _RECURSIVE[one_of(*_RECURSIVE)(value)], "BindOptions"),
    EngineKey("bind.selinux", lambda value: [one_of("z", "Z")(value)], "flags"),
    EngineKey("image.subpath", read_text, "ImageOptions.Subpath"),
    EngineKey("tmpfs.size", read_size, "TmpfsOptions.SizeBytes"),
    EngineKey("tmpfs.mode", _tmpfs_mode, "TmpfsOptions.Mode"),
    EngineKey("volume.labels", as_pairs, "VolumeOptions.Labels"),
    EngineKey("volume.nocopy", as_flag, "VolumeOptions.NoCopy"),
    EngineKey("volume.subpath", read_text, "VolumeOptions.Subpath"),
)
"""Maps mount keys to fields. A lower-case field belongs to `Mount`, a capitalized one to `HostConfig.Mounts`."""
OPTION_KEYS = keys_below(MOUNT_KEYS)


def to_long_options(options: str, kind: MountType) -> dict[str, Any]:
    """Translate options such as `ro,z` to the long syntax. Unsupported ones are listed under `options`."""
    keys: dict[str, Any] = {}
    for word in options.split(","):
        if word == "ro":
            keys["read_only"] = True
        elif word == "nocopy":
            keys["volume"] = {"nocopy": True}
        elif word == "Z" or (kind is MountType.BIND and word in ("z", *_PROPAGATIONS)):
            key = "propagation" if word in _PROPAGATIONS else "selinux"
            keys.setdefault("bind", {})[key] = word
        elif word not in (*_WITHOUT_EFFECT, "z"):  # the engine treats every volume as `z` anyway
            keys.setdefault("options", []).append(word)
    return keys


def with_mount_options(mount: Mount, table: FileTable) -> Mount:
    """Return the mount with the options for its type from `table`. Options for other types are recorded as ignored."""
    mount_type = mount.type.value
    ignored = {key for key in OPTION_KEYS if key != mount_type and table.raw(key)}
    table.table(mount_type, keys_below(MOUNT_KEYS, f"{mount_type}."))  # called only to reject unknown keys
    fields = read_engine_fields(table, [row for row in MOUNT_KEYS if row.key.startswith(f"{mount_type}.")])
    flags = tuple(fields.pop("flags", ()))
    create_source = fields.pop("create_source", True)
    if flags and "BindOptions" in fields:
        table.refuse("bind.selinux", "cannot be combined with bind.recursive")
    # As in Compose, a named volume accepts `Z` unless it has options that need `HostConfig.Mounts`.
    if mount.type is MountType.VOLUME and mount.source and not fields and table.raw("bind") == {"selinux": "Z"}:
        flags = ("Z",)
        ignored = ignored - {"bind"}
    table.problems.skipped.update(map(table.at, ignored))
    if mount.type is MountType.VOLUME:
        labels = table.pairs("labels")
        if labels:
            fields["VolumeOptions.Labels"] = labels | fields.get("VolumeOptions.Labels", {})
    return attrs.evolve(mount, flags=flags, create_source=create_source, engine_options=fields)
