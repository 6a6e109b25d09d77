"""Finds the container restrictions that Docker Swarm cannot apply. Dropping one would widen a container's access."""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from swarmtui.parsing.located import Located
from swarmtui.parsing.tables import InvalidClusterFile, error_at, is_false
from swarmtui.project.export.conversions import ConversionReason
from swarmtui.project.normalize.containers import as_items

Rules = Mapping[str, Callable[[Any], bool]]
"""Maps a key to a test of whether its value restricts anything."""

UNSUPPORTED = f"is not supported by Docker Swarm, and {ConversionReason.WIDER_ACCESS}"

_OPEN_MODES = (0o1777, 0o777)  # file modes that let everyone write
_LOOSER_OPTIONS = ("unconfined", "disable", "false")  # the endings of a `security_opt` that restricts nothing
_IGNORED: Rules = {
    "network_mode": lambda mode: str(mode).startswith(("none", "service:", "container:")),
    "security_opt": lambda option: not str(option).endswith(_LOOSER_OPTIONS),
    "userns_mode": lambda mode: mode not in ("", "host"),
    "tmpfs": lambda mount: any(map(_is_private, re.findall(r"[:,]mode=(\w+)", str(mount)))),
    "volumes": lambda mount: isinstance(mount, dict) and _has_private_tmpfs(mount),
}
_SERVICE_RULES: Rules = dict.fromkeys(
    ("runtime", "oci_runtime"), lambda name: name not in ("", "runc", "crun", "nvidia")
)
_MOUNT_RULES: Rules = {
    "bind.recursive": lambda value: value in ("disabled", "readonly"),
    "image.subpath": bool,
    **dict.fromkeys(("readonly", "read-only", "ro", "subpath", "volume.sub_path"), lambda value: not is_false(value)),
}
_BRIDGE = "com.docker.network.bridge"
_BRIDGE_RULES: Rules = {
    f"driver_opts.{_BRIDGE}.enable_icc": is_false,
    f"driver_opts.{_BRIDGE}.enable_ip_masquerade": is_false,
    f"driver_opts.{_BRIDGE}.host_binding_ipv4": lambda address: address != "0.0.0.0",
}


def ignored_restrictions(service: Located) -> list[str]:
    """Return the service's restrictions that Docker ignores."""
    keys = (key for key, _ in _find_restrictions(service, _IGNORED))
    return list(dict.fromkeys("the mode of a tmpfs" if key in ("tmpfs", "volumes") else key for key in keys))


def _has_private_tmpfs(mount: Mapping[str, Any]) -> bool:
    options = mount.get("tmpfs")
    return isinstance(options, dict) and _is_private(options.get("mode", _OPEN_MODES[0]))


def _is_private(mode: object) -> bool:
    """Whether a file mode, as text or as a number, denies some user access."""
    return not str(mode).endswith("777") and mode not in _OPEN_MODES


def service_restriction_errors(service: Located, path: str) -> Iterator[InvalidClusterFile]:
    yield from _restriction_errors(service, _SERVICE_RULES, path)
    for mount in as_items(service.get("volumes")):
        yield from _restriction_errors(mount, _MOUNT_RULES, f"{path}.volumes")


def network_restriction_errors(network: Located, path: str) -> Iterator[InvalidClusterFile]:
    return _restriction_errors(network, _BRIDGE_RULES, path)


def _restriction_errors(table: Located, rules: Rules, path: str) -> Iterator[InvalidClusterFile]:
    for key, item in _find_restrictions(table, rules):
        yield error_at(item, f"{path}.{key}", UNSUPPORTED, "remove it to deploy without it")


def _find_restrictions(table: Located, rules: Rules) -> Iterator[tuple[str, Located]]:
    for key, restricts in rules.items():
        first, _, rest = key.partition(".")
        value = table.get(first)
        if value and rest:
            value = value.get(rest)
        for item in as_items(value):
            if restricts(item.plain()):
                yield key, item
