"""Converts a service spec to the form in which Docker stores it, so that posted and stored specs can be compared.

The engine adds defaults and drops the fields that it does not know. An empty object is kept, because Docker replaces
tasks when one appears or disappears.
"""

import ipaddress
from collections.abc import Iterator, Mapping
from typing import Any

from swarmtui.docker_swarm.spec_fields import Field

TEXT_TABLES = ("Labels", "Options", "DriverOpts", "Sysctls")  # their keys are user-defined
# Each pair here and below is (the name of an object, one of its fields). Docker drops a field whose value is zero,
# except for these.
ZERO_IS_A_VALUE = {
    ("ContainerSpec", "Init"),
    ("ContainerSpec", "StopGracePeriod"),
    ("Resources", "MemorySwappiness"),
    ("Resources", "SwapBytes"),
    ("RestartPolicy", "Delay"),
    ("RestartPolicy", "Window"),
    ("Replicated", "Replicas"),
    ("ReplicatedJob", "MaxConcurrent"),
    ("ReplicatedJob", "TotalCompletions"),
    ("UpdateConfig", "Parallelism"),
    ("RollbackConfig", "Parallelism"),
}
DEFAULTS: dict[str, dict[str, Any]] = {
    "EndpointSpec": {"Mode": "vip"},
    "Ports": {"Protocol": "tcp", "PublishMode": "ingress"},
    "Mounts": {"Type": "bind"},
    "RestartPolicy": {"Condition": "any"},
    "UpdateConfig": {"FailureAction": "pause", "Order": "stop-first"},
    "RollbackConfig": {"FailureAction": "pause", "Order": "stop-first"},
    "Replicated": {"Replicas": 1},
    "ReplicatedJob": {"MaxConcurrent": 1},
}
# A field with this value means the same as one that is absent, so it is dropped.
IMPLIED_VALUES = {("TaskTemplate", "Runtime"): "container", ("ContainerSpec", "Isolation"): "default"}
LOWER_CASE = ("Mode", "Protocol", "PublishMode", "Type", "Propagation", "Condition", "Isolation")
# A secret or config cannot be replaced while it is in use, so comparing its name is enough, and its ID is dropped.
# Docker never stores `Consistency`.
OMITTED_FIELDS = ("SecretID", "ConfigID", "Consistency")
FIRST_API_VERSIONS = {
    ("BindOptions", "CreateMountpoint"): (1, 42),
    ("Mounts", "ClusterOptions"): (1, 42),
    ("Healthcheck", "StartInterval"): (1, 44),
    ("Privileges", "AppArmor"): (1, 44),
    ("Privileges", "NoNewPrivileges"): (1, 44),
    ("Privileges", "Seccomp"): (1, 44),
    ("VolumeOptions", "Subpath"): (1, 45),
    ("ContainerSpec", "OomScoreAdj"): (1, 46),
    ("TmpfsOptions", "Options"): (1, 46),
    ("Mounts", "ImageOptions"): (1, 48),
    ("Resources", "MemorySwappiness"): (1, 52),
    ("Resources", "SwapBytes"): (1, 52),
}
PARSES_ADDRESSES = (1, 52)  # first API version that normalizes name server addresses


class StoredForm:
    """Normalizes specs as one engine version does. `network_names` maps network IDs to the names that were posted."""

    def __init__(self, api_version: tuple[int, ...], network_names: Mapping[str, str]) -> None:
        self._unsupported = {
            field for field, first_version in FIRST_API_VERSIONS.items() if api_version < first_version
        }
        self._parses_addresses = api_version >= PARSES_ADDRESSES
        self._network_names = network_names

    def stored_service(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        return self._normalize_object("Spec", spec)

    def stored_task(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        return self._normalize_object("TaskTemplate", spec)

    def unsupported_fields(self, value: Any, field: Field = ()) -> Iterator[Field]:
        """Yield the fields of a posted spec that this engine version does not support."""
        if field[-2:] in self._unsupported and value:
            yield field
        if isinstance(value, list):
            for item in value:
                yield from self.unsupported_fields(item, field)
        elif isinstance(value, dict):
            for key, item in value.items():
                yield from self.unsupported_fields(item, (*field, key))

    def _normalize_object(self, name: str, fields: Mapping[str, Any]) -> dict[str, Any]:
        stored = dict(DEFAULTS.get(name, {}))
        for key, posted_value in fields.items():
            value = self._normalize_value(key, posted_value)
            if value is None or key in OMITTED_FIELDS or (name, key) in self._unsupported:
                continue
            # An object is kept even if it is empty, unless it is a table of texts or the options of a bind mount.
            is_object = isinstance(value, dict) and key not in (*TEXT_TABLES, "BindOptions")
            is_set = value or is_object or (name, key) in ZERO_IS_A_VALUE
            if is_set and value != IMPLIED_VALUES.get((name, key)):
                stored[key] = value
        return self._with_derived_values(name, stored, fields)

    def _with_derived_values(self, name: str, stored: dict[str, Any], fields: Mapping[str, Any]) -> dict[str, Any]:
        """Add the defaults that depend on other fields, and replace IDs with names."""
        if name == "ReplicatedJob":
            stored.setdefault("TotalCompletions", stored["MaxConcurrent"])
        if name == "Networks" and "Target" in stored:
            stored["Target"] = self._network_names.get(stored["Target"], stored["Target"])
        if name == "ContainerSpec":
            credential = stored.get("Privileges", {}).get("CredentialSpec", {})
            if credential.get("Config"):
                names = {config.get("ConfigID"): config.get("ConfigName") for config in fields.get("Configs") or ()}
                credential["Config"] = names.get(credential["Config"], credential["Config"])
        return stored

    def _normalize_value(self, name: str, value: Any) -> Any:
        if isinstance(value, list):
            return [self._normalize_value(name, item) for item in value]
        if isinstance(value, dict):
            return value if name in TEXT_TABLES else self._normalize_object(name, value)
        if name == "Nameservers" and value and self._parses_addresses:
            return _normalize_ipv6_address(value)
        return value.lower() if isinstance(value, str) and name in LOWER_CASE else value


def _normalize_ipv6_address(text: str) -> str:
    try:
        address = ipaddress.IPv6Address(text)
    except ValueError:
        return text
    return f"::ffff:{address.ipv4_mapped}" if address.ipv4_mapped else str(address)
