"""Lists the API fields that swarmtui supports. Other fields are never served, and are reported if posted.

A "shape" describes valid JSON. It is a Python type, a list that holds the shape of its items, or a dict that maps field
names to shapes. The type `dict` stands for a mapping of strings, and a `range` for an integer in that range.
"""

from typing import Any

from swarmtui.docker_swarm.api_messages import ApiError, Json

COUNT = range(2**63)
INTEGER = range(-(2**63), 2**63)

_FILE = {"Name": str, "UID": str, "GID": str, "Mode": COUNT}
_AMOUNTS = {"NanoCPUs": COUNT, "MemoryBytes": COUNT}
_UPDATE = {
    **dict.fromkeys(("Parallelism", "Delay", "Monitor"), COUNT),
    "FailureAction": str,
    "MaxFailureRatio": float,
    "Order": str,
}
_MOUNT = {
    "Type": str,
    "Source": str,
    "Target": str,
    "ReadOnly": bool,
    "BindOptions": {"Propagation": str, "NonRecursive": bool, "CreateMountpoint": bool},
    "VolumeOptions": {"NoCopy": bool, "Labels": dict, "Subpath": str, "DriverConfig": {"Name": str, "Options": dict}},
    "TmpfsOptions": {"SizeBytes": COUNT, "Mode": COUNT},
}
_PROCESS = {
    **dict.fromkeys(("Image", "Dir", "User", "StopSignal"), str),
    "Command": [str],
    "Args": [str],
    "Env": [str],
    "Labels": dict,
    "TTY": bool,
    "OpenStdin": bool,
    "StopGracePeriod": COUNT,
    "Healthcheck": {
        "Test": [str],
        **dict.fromkeys(("Interval", "Timeout", "Retries", "StartPeriod", "StartInterval"), COUNT),
    },
    "Mounts": [_MOUNT],
    "Secrets": [{"File": _FILE, "SecretID": str, "SecretName": str}],
    "Configs": [{"File": _FILE, "ConfigID": str, "ConfigName": str}],
}
_CONTAINER = {
    **_PROCESS,
    "CapabilityAdd": [str],
    "CapabilityDrop": [str],
    "Groups": [str],
    "Hosts": [str],
    "Sysctls": dict,
    "Hostname": str,
    "Isolation": str,
    "Init": bool,
    "ReadOnly": bool,
    "OomScoreAdj": INTEGER,
    "DNSConfig": {"Nameservers": [str], "Search": [str], "Options": [str]},
    "Ulimits": [{"Name": str, "Soft": INTEGER, "Hard": INTEGER}],
}
_PROCESS_TASK: Json = {
    "ContainerSpec": _PROCESS,
    "Resources": {"Limits": {**_AMOUNTS, "Pids": COUNT}, "Reservations": _AMOUNTS},
    "RestartPolicy": {"Condition": str, "Delay": COUNT, "MaxAttempts": COUNT, "Window": COUNT},
    "Placement": {"Constraints": [str], "Preferences": [{"Spread": {"SpreadDescriptor": str}}], "MaxReplicas": COUNT},
    "ForceUpdate": COUNT,
    "Runtime": str,
}
_CONTAINER_TASK: Json = {
    **_PROCESS_TASK,
    "ContainerSpec": _CONTAINER,
    "Networks": [{"Target": str, "Aliases": [str]}],
    "LogDriver": {"Name": str, "Options": dict},
}
_SERVICE: Json = {
    "Name": str,
    "Labels": dict,
    "Mode": {
        "Replicated": {"Replicas": COUNT},
        "Global": {},
        "ReplicatedJob": {"MaxConcurrent": COUNT, "TotalCompletions": COUNT},
        "GlobalJob": {},
    },
    "UpdateConfig": _UPDATE,
    "RollbackConfig": _UPDATE,
    "EndpointSpec": {
        "Mode": str,
        "Ports": [{"Protocol": str, "TargetPort": COUNT, "PublishedPort": COUNT, "PublishMode": str}],
    },
}
NODE: Json = {"Name": str, "Labels": dict, "Role": str, "Availability": str}
VALUE: Json = {"Name": str, "Labels": dict, "Data": str}  # a secret or a config
NETWORK: Json = {
    "Name": str,
    "Labels": dict,
    "Driver": str,
    "Scope": str,
    **dict.fromkeys(("Internal", "Attachable", "CheckDuplicate"), bool),
    "IPAM": {"Driver": str, "Config": [{"Subnet": str, "IPRange": str, "Gateway": str}]},
}

_EXPECTED = {str: "a string", bool: "a boolean", float: "a number", list: "an array", dict: "an object"}


def task_shape(is_container: bool) -> Json:
    return _CONTAINER_TASK if is_container else _PROCESS_TASK


def service_shape(is_container: bool) -> Json:
    return {**_SERVICE, "TaskTemplate": task_shape(is_container)}


def split_known_fields(value: Json, shape: Json) -> tuple[Json, list[str]]:
    """Return the fields that `shape` has, and the paths of all other fields that are set.

    As in Go, names match in any case and empty values are left out. Raises ApiError for a wrong type.
    """
    unknown_paths: list[str] = []
    known_fields = _filter_fields(value, shape, "", unknown_paths)
    return known_fields, list(dict.fromkeys(unknown_paths))


def _filter_fields(value: Any, shape: Any, path: str, unknown_paths: list[str]) -> Any:
    """Return `value` with only the fields that `shape` has. Append the paths of the others to `unknown_paths`."""
    _check_type(value, shape, path)
    if shape is dict:
        return {key: _filter_fields(item, str, f"{path}.{key}", unknown_paths) for key, item in value.items()}
    if isinstance(shape, list):
        return [_filter_fields(item, shape[0], path, unknown_paths) for item in value]
    if not isinstance(shape, dict):
        return value
    names = {name.lower(): name for name in shape}
    known_fields = {}
    for key, item in value.items():
        name = names.get(key.lower(), key)
        item_path = f"{path}.{name}" if path else name
        if name not in shape:
            if _is_non_empty(item):
                unknown_paths.append(item_path)
        elif item is not False and item not in (None, "", []):  # 0 equals False, but is kept
            known_fields[name] = _filter_fields(item, shape[name], item_path, unknown_paths)
    return known_fields


def _check_type(value: Any, shape: Any, path: str) -> None:
    if isinstance(shape, range):
        if type(value) is not int or value not in shape:
            raise ApiError(f"invalid {path}: expected an integer from {shape[0]} to {shape[-1]}")
        return
    kind = shape if isinstance(shape, type) else type(shape)
    accepted_types = {list: (list, tuple), float: (float, int)}.get(kind, kind)
    if not isinstance(value, accepted_types):
        raise ApiError(f"invalid {path}: expected {_EXPECTED[kind]}")


def _is_non_empty(value: Any) -> bool:
    """Whether the value is non-empty. Go sends an unused struct as an object of empty fields."""
    return any(value.values()) if isinstance(value, dict) else bool(value)
