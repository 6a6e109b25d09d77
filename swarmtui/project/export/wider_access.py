"""Finds container restrictions that Docker Swarm cannot apply, so that dropping them would widen access."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from swarmtui.parsing.located import Written
from swarmtui.parsing.tables import InvalidClusterFile, is_false, refusal_at
from swarmtui.project.export.conversions import Reason
from swarmtui.project.normalize.containers import items_of

Rules = Mapping[str, Callable[[Any], bool]]
"""Maps a key to a test of whether its value restricts anything."""

UNSUPPORTED = f"is not supported by Docker Swarm, and {Reason.WIDER_ACCESS}"

_OPEN_MODES = (0o1777, 0o777)
_LOOSER_OPTIONS = ("unconfined", "disable", "false")
_IGNORED: Rules = {
    "network_mode": lambda mode: str(mode).startswith(("none", "service:", "container:")),
    "security_opt": lambda option: not str(option).endswith(_LOOSER_OPTIONS),
    "userns_mode": lambda mode: mode not in ("", "host"),
    "tmpfs": lambda mount: any(map(_is_private, re.findall(r"[:,]mode=(\w+)", str(mount)))),
    "volumes": lambda mount: isinstance(mount, dict) and _has_private_tmpfs(mount),
}
_OF_SERVICE: Rules = dict.fromkeys(("runtime", "oci_runtime"), lambda name: name not in ("", "runc", "crun", "nvidia"))
_OF_MOUNT: Rules = {
    "bind.recursive": lambda value: value in ("disabled", "readonly"),
    "image.subpath": bool,
    **dict.fromkeys(("readonly", "read-only", "ro", "subpath", "volume.sub_path"), lambda value: not is_false(value)),
}
_BRIDGE = "com.docker.network.bridge"
_OF_BRIDGE: Rules = {
    f"driver_opts.{_BRIDGE}.enable_icc": is_false,
    f"driver_opts.{_BRIDGE}.enable_ip_masquerade": is_false,
    f"driver_opts.{_BRIDGE}.host_binding_ipv4": lambda address: address != "0.0.0.0",
}


def ignored_restrictions(service: Written) -> list[str]:
    """Return the restrictions that a service may already run without, because earlier deploys ignored them."""
    keys = (key for key, _ in _restrictions(service, _IGNORED))
    return list(dict.fromkeys("the mode of a tmpfs" if key in ("tmpfs", "volumes") else key for key in keys))


def _has_private_tmpfs(mount: Mapping[str, Any]) -> bool:
    options = mount.get("tmpfs")
    return isinstance(options, dict) and _is_private(options.get("mode", _OPEN_MODES[0]))


def _is_private(mode: object) -> bool:
    return not str(mode).endswith("777") and mode not in _OPEN_MODES


def service_refusals(service: Written, path: str) -> Iterator[InvalidClusterFile]:
    yield from _refusals(service, _OF_SERVICE, path)
    for mount in items_of(service.get("volumes")):
        yield from _refusals(mount, _OF_MOUNT, f"{path}.volumes")


def bridge_refusals(network: Written, path: str) -> Iterator[InvalidClusterFile]:
    return _refusals(network, _OF_BRIDGE, path)


def _refusals(table: Written, rules: Rules, path: str) -> Iterator[InvalidClusterFile]:
    for key, item in _restrictions(table, rules):
        yield refusal_at(item, f"{path}.{key}", UNSUPPORTED, "remove it to deploy without it")


def _restrictions(table: Written, rules: Rules) -> Iterator[tuple[str, Written]]:
    for key, restricts in rules.items():
        first, _, rest = key.partition(".")
        found = table.get(first)
        for item in items_of(found.get(rest) if found and rest else found):
            if restricts(item.plain()):
                yield key, item
