"""Rewrites a Compose container's volumes and network aliases into `cluster.toml` form."""

from __future__ import annotations

from typing import Any

from swarmtui.objects.project_paths import bound_device
from swarmtui.objects.specs import ALIASES_LABEL, HOSTNAME_LABEL
from swarmtui.objects.states import MountType
from swarmtui.parsing.located import Written
from swarmtui.parsing.merging import as_table
from swarmtui.project.compose.mount_options import long_options
from swarmtui.project.compose.volumes import VOLUME_KEYS, is_path


def project_mounts(service: Written, root: Written) -> Written | None:
    """Return a service's `volumes`, with paths relative to the project and top-level volume settings inlined."""
    top = (root.get("volumes") or root.with_value({})).table()
    mounts = [_volume(item, top) for item in items_of(service.get("volumes"))]
    return service.with_value(mounts) if mounts else None


def items_of(some: Written | None) -> list[Written]:
    if some is None or some.value is None:
        return []
    return some.value if isinstance(some.value, list) else [some]


def _volume(item: Written, top: dict[str, Written]) -> Written:
    if isinstance(item.value, dict):
        source = item.get("source")
        if source is None or not isinstance(source.value, str):
            return item
        kind = item.get("type")
        if kind is not None and kind.value == MountType.BIND:
            return item.with_keys(source=_from_project(source.value, source))
        return item.with_keys(**_declared(top.get(source.value)))
    if not isinstance(item.value, str):
        return item
    source_text, colon, rest = item.value.partition(":")
    if not colon:
        return item
    if is_path(source_text):
        return item.with_value(f"{_from_project(source_text, item)}:{rest}")
    declared = _declared(top.get(source_text))
    if not declared:
        return item
    target, _, options = rest.partition(":")
    long: dict[str, Any] = {"type": "volume", "source": source_text, "target": target, **declared}
    return item.with_value({}).with_keys(**long, **long_options(options, MountType.VOLUME))


def _declared(volume: Written | None) -> dict[str, Written]:
    """Return the settings of a top-level volume, with a bound directory made relative to the project."""
    if volume is None:
        return {}
    keys = {key: item for key, item in volume.table().items() if key in (*VOLUME_KEYS, "labels")}
    if (driver := keys.get("driver")) and driver.value == "local":  # the default
        del keys["driver"]
    if (external := keys.get("external")) and isinstance(external.value, dict):  # the older `external: {name: NAME}`
        keys |= {**external.table(), "external": external.with_value(True)}
    if options := keys.get("driver_opts"):
        texts = {key: str(item.value or "") for key, item in options.table().items()}
        if device := bound_device(volume.plain().get("driver", ""), texts):
            keys["driver_opts"] = options.with_keys(device=_from_project(device, options.table()["device"]))
    return keys


def ignored_by_process(service: Written, root: Written) -> set[str]:
    """Return the settings of a service's named volumes that only a container engine can apply."""
    mounts = items_of(project_mounts(service, root))
    return {key for mount in mounts for key in ("external", "driver_opts") if mount.get(key)}


def _from_project(path: str, item: Written) -> str:
    """Make a path relative to the project, with a leading `./` to distinguish it from a volume name."""
    if not item.source.directory:
        return path
    moved = item.source.path(path)
    return moved if moved.startswith(("/", "~")) else f"./{moved}"


def with_other_names(service: Written) -> Written:
    """Turn `container_name` and `hostname` into labels that make them network aliases."""
    none, hostname = service.with_value({}), service.get("hostname")
    said = [service.get("container_name"), hostname]
    names = [str(item.value) for some in said for item in items_of(some)]
    labels = as_table(service.get("labels") or none, "labels")
    if not names or not isinstance(labels.value, dict | None):  # invalid labels are rejected later
        return service
    added = {ALIASES_LABEL: " ".join(dict.fromkeys(names)), HOSTNAME_LABEL: hostname}
    return service.without("container_name", "hostname").with_keys(labels=labels.with_keys(**added))


def project_networks(service: Written) -> Written | None:
    """Return a service's `networks`, with an empty table for each bare name, which would otherwise be dropped."""
    networks = service.get("networks")
    if networks is None or not networks.table():
        return networks
    table = {name: one.with_value({}) if one.value is None else one for name, one in networks.table().items()}
    return networks.with_value(table)
