"""Rewrites a Compose container's volumes and network aliases into `cluster.toml` form."""

from typing import Any

from swarmtui.objects.project_paths import volume_bind_source
from swarmtui.objects.specs import ALIASES_LABEL, HOSTNAME_LABEL
from swarmtui.objects.states import MountType
from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import as_table
from swarmtui.project.compose.mount_options import to_long_options
from swarmtui.project.compose.volumes import VOLUME_KEYS, is_path


def normalize_mounts(service: Located, root: Located) -> Located | None:
    """Return a service's `volumes`, with paths relative to the project and top-level volume settings inlined."""
    declared_volumes = (root.get("volumes") or root.with_value({})).table()
    mounts = [_normalize_mount(item, declared_volumes) for item in as_items(service.get("volumes"))]
    return service.with_value(mounts) if mounts else None


def as_items(located: Located | None) -> list[Located]:
    """Return the items of a list, any other value as a list of one, and [] for a missing or null value."""
    if located is None or located.value is None:
        return []
    return located.value if isinstance(located.value, list) else [located]


def _normalize_mount(item: Located, declared_volumes: dict[str, Located]) -> Located:
    if isinstance(item.value, dict):
        source = item.get("source")
        if source is None or not isinstance(source.value, str):
            return item
        kind = item.get("type")
        if kind is not None and kind.value == MountType.BIND:
            return item.with_entries(source=_relative_to_project(source.value, source))
        return item.with_entries(**_volume_settings(declared_volumes.get(source.value)))
    if not isinstance(item.value, str):
        return item
    source_text, colon, rest = item.value.partition(":")
    if not colon:
        return item
    if is_path(source_text):
        return item.with_value(f"{_relative_to_project(source_text, item)}:{rest}")
    declared = _volume_settings(declared_volumes.get(source_text))
    if not declared:
        return item
    target, _, options = rest.partition(":")
    long_syntax: dict[str, Any] = {"type": "volume", "source": source_text, "target": target, **declared}
    return item.with_value({}).with_entries(**long_syntax, **to_long_options(options, MountType.VOLUME))


def _volume_settings(volume: Located | None) -> dict[str, Located]:
    """Return the settings of a top-level volume, with a bound directory made relative to the project."""
    if volume is None:
        return {}
    keys = {key: item for key, item in volume.table().items() if key in (*VOLUME_KEYS, "labels")}
    driver = keys.get("driver")
    if driver and driver.value == "local":  # omit the default driver
        del keys["driver"]
    external = keys.get("external")
    if external and isinstance(external.value, dict):  # the older `external: {name: NAME}`
        keys |= {**external.table(), "external": external.with_value(True)}
    if options := keys.get("driver_opts"):
        texts = {key: str(item.value or "") for key, item in options.table().items()}
        if device := volume_bind_source(volume.plain().get("driver", ""), texts):
            keys["driver_opts"] = options.with_entries(device=_relative_to_project(device, options.table()["device"]))
    return keys


def volume_keys_needing_engine(service: Located, root: Located) -> set[str]:
    """Return the settings of a service's named volumes that only a container engine can apply."""
    mounts = as_items(normalize_mounts(service, root))
    return {key for mount in mounts for key in ("external", "driver_opts") if mount.get(key)}


def _relative_to_project(path: str, item: Located) -> str:
    """Make a path relative to the project, with a leading `./` to distinguish it from a volume name."""
    if not item.source.directory:
        return path
    moved = item.source.path(path)
    return moved if moved.startswith(("/", "~")) else f"./{moved}"


def with_name_aliases(service: Located) -> Located:
    """Turn `container_name` and `hostname` into labels that make them network aliases."""
    hostname = service.get("hostname")
    declared = [service.get("container_name"), hostname]
    names = [str(item.value) for value in declared for item in as_items(value)]
    labels = as_table(service.get("labels") or service.with_value({}), "labels")
    if not names or not isinstance(labels.value, dict | None):  # invalid labels are rejected later
        return service
    added = {ALIASES_LABEL: " ".join(dict.fromkeys(names)), HOSTNAME_LABEL: hostname}
    return service.without("container_name", "hostname").with_entries(labels=labels.with_entries(**added))


def normalize_networks(service: Located) -> Located | None:
    """Return a service's `networks`, with an empty table for each bare name, which would otherwise be dropped."""
    networks = service.get("networks")
    if networks is None or not networks.table():
        return networks
    table = {
        name: options.with_value({}) if options.value is None else options for name, options in networks.table().items()
    }
    return networks.with_value(table)
