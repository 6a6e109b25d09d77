"""Readers that convert Compose values to the Engine API's form, for the table in `engine_keys`.

Each reader takes a plain value and returns JSON, or raises ValueError with the cause.
"""

import ipaddress
import re
from collections.abc import Callable, Collection
from typing import Any

from swarmtui.objects.quantities import parse_duration_ns, parse_size_bytes
from swarmtui.objects.specs import PORT_MAX
from swarmtui.parsing.tables import as_integer, as_pairs, as_scalar_text, describe_value, typo_hint

Reader = Callable[[Any], Any]
Json = dict[str, Any]

INTEGER_MAX = 2**63 - 1
ALL_DEVICES = -1
_ULIMITS = "as core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack"
_CDI_NAME = re.compile(r"[\w.-]+/[\w.-]+=.+")  # Container Device Interface: nvidia.com/gpu=all


def read_text(value: Any) -> str:
    if isinstance(value, dict | list | bool):
        raise ValueError(f"must be a string, not {describe_value(value)}")
    text = as_scalar_text(value)
    if "\0" in text:
        raise ValueError("contains a NUL character")
    return text


def as_list(value: Any) -> list[Any]:
    """Return a list as it is, and any other value as a list of one."""
    return value if isinstance(value, list) else [value]


def list_of(read: Callable[[Any], str]) -> Callable[[Any], list[str]]:
    """Return a list reader that drops duplicates (from merged files) and empty entries (from unset variables)."""
    return lambda value: list(dict.fromkeys(read(item) for item in as_list(value) if item != ""))


def integer_reader(low: int = 0, high: int = INTEGER_MAX) -> Callable[[Any], int]:
    return lambda value: int(as_integer(value, low, high))


def pattern_reader(pattern: str, expected: str) -> Callable[[Any], str]:
    """Return a reader for text that is empty or matches `pattern`. `expected` describes the pattern in errors."""

    def read(value: Any) -> str:
        text = read_text(value)
        if text and not re.fullmatch(pattern, text, re.DOTALL):
            raise ValueError(f"invalid value {describe_value(value)}: expected {expected}")
        return text

    return read


def one_of(*words: str) -> Callable[[Any], str]:
    return pattern_reader("|".join(words), " or ".join(words))


def check_table(value: Any, known_keys: Collection[str], required: Collection[str] = ()) -> Json:
    """Return `value` if it is a table with only known or `x-` keys, and all `required` ones. Raises ValueError."""
    if not isinstance(value, dict):
        raise ValueError(f"must be a table, not {describe_value(value)}")
    for key in value:
        if key not in known_keys and not key.startswith("x-"):
            raise ValueError(f"unknown key {describe_value(key)}; {typo_hint(key, known_keys)}")
    for key in required:
        if key not in value:
            raise ValueError(f"{key} is missing")
    return value


texts = list_of(read_text)
platform = pattern_reader(r"[\w.-]+(/[\w.-]+){0,2}", "a platform such as linux/amd64")


def read_capability(value: Any) -> str:
    name = pattern_reader("[A-Za-z_]+", "a capability such as NET_ADMIN")(value).upper()
    return name if name == "ALL" else f"CAP_{name.removeprefix('CAP_')}"


def read_size(value: Any) -> int:
    return parse_size_bytes(value if isinstance(value, int) else read_text(value))


def read_size_or_unlimited(value: Any) -> int:
    return -1 if str(value) == "-1" else read_size(value)


def read_microseconds(value: Any) -> int:
    """Read a number of microseconds, or a duration such as `400ms`."""
    if isinstance(value, str) and value[-1:].isalpha():
        return parse_duration_ns(value) // 1000
    return integer_reader(-1)(value)


def read_address(value: Any) -> str:
    address = read_text(value).strip("[]")
    try:
        ipaddress.ip_address(address)
    except ValueError:
        raise ValueError(f"invalid IP address {describe_value(value)}") from None
    return address


def read_hosts(value: Any) -> list[str]:
    """Convert `name=address`, `name:address` or `{name: addresses}` to a list of `name:address`."""
    if isinstance(value, dict):
        value = [f"{name}={address}" for name, addresses in value.items() for address in texts(addresses)]
    entries = []
    for entry in texts(value):
        if not (match := re.fullmatch(r"([^\s:=]+)[:=](.+)", entry)):
            raise ValueError(f"invalid host {describe_value(entry)}: expected NAME=ADDRESS")
        name, address = match.groups()
        if address != "host-gateway":
            address = read_address(address)
        entries.append(f"{name}:{address}")
    return entries


def read_exposed_ports(value: Any) -> Json:
    ports: Json = {}
    for entry in texts(value):
        match = re.fullmatch(r"(?:\d+:)?(\d{1,5})(?:-(\d{1,5}))?(/tcp|/udp|/sctp)?", entry.lower())
        if not match or not 0 < int(match[1]) <= int(match[2] or match[1]) <= PORT_MAX:
            raise ValueError(f"invalid port {describe_value(entry)}: expected a form such as 80, 53/udp or 8000-8009")
        first = int(match[1])
        last = int(match[2] or match[1])
        protocol = match[3] or "/tcp"
        ports |= {f"{port}{protocol}": {} for port in range(first, last + 1)}
    return ports


def read_log_driver(value: Any) -> str:
    """Return the driver of a `logging` table, or "" for the engine's default."""
    return read_text(check_table(value, ("driver", "options")).get("driver", ""))


def read_ulimits(value: Any) -> list[Json]:
    limits = []
    for name, limit in sorted(check_table(value, _ULIMITS.split()).items()):
        sides = ("soft", "hard")
        limit_by_side = check_table(limit, sides, sides) if isinstance(limit, dict) else dict.fromkeys(sides, limit)
        soft, hard = (integer_reader(-1)(limit_by_side[side]) for side in sides)
        # A limit of -1 means unlimited.
        if hard != -1 and not 0 <= soft <= hard:
            raise ValueError(f"the soft limit of {name} ({soft}) exceeds its hard limit ({hard})")
        limits.append({"Name": name, "Soft": soft, "Hard": hard})
    return limits


def _read_device(value: Any) -> Json:
    if isinstance(value, dict):
        keys = ("source", "target", "permissions")
        source, target, permissions = (read_text(check_table(value, keys, ["source"]).get(key, "")) for key in keys)
    elif _CDI_NAME.fullmatch(read_text(value)):
        source = value
        target = ""
        permissions = ""
    else:
        source, target, permissions, *_ = *read_text(value).split(":", 2), "", ""  # missing parts are ""
    if not source or not set(permissions) <= set("rwm"):
        raise ValueError(
            f"invalid device {describe_value(value)}: expected a form such as /dev/ttyUSB0:/dev/ttyUSB0:rwm"
        )
    return {"PathOnHost": source, "PathInContainer": target or source, "CgroupPermissions": permissions or "rwm"}


def read_devices(value: Any) -> list[Json]:
    """Read the entries of `devices` that are paths. Of several with the same target, the last wins."""
    by_target = {device["PathInContainer"]: device for device in map(_read_device, as_list(value))}
    return [device for device in by_target.values() if not _CDI_NAME.fullmatch(device["PathOnHost"])]


def read_cdi_devices(value: Any) -> list[Json]:
    """Read the entries of `devices` that are CDI names, such as `nvidia.com/gpu=all`, as one device request."""
    names = [
        device["PathOnHost"]
        for device in map(_read_device, as_list(value))
        if _CDI_NAME.fullmatch(device["PathOnHost"])
    ]
    return [{"Driver": "cdi", "DeviceIDs": names}] if names else []


def read_device_requests(value: Any, implied: Collection[str] = ()) -> list[Json]:
    """Read device reservations, adding the `implied` capabilities to each."""
    requests = []
    for item in as_list(value):
        required_keys = () if implied else ["capabilities"]
        check_table(item, ("capabilities", "count", "device_ids", "driver", "options"), required_keys)
        if "count" in item and "device_ids" in item:
            raise ValueError("count and device_ids cannot both be set")
        count = item.get("count", 0 if "device_ids" in item else "all")
        request = {
            "Driver": read_text(item.get("driver", "")),
            "Count": ALL_DEVICES if count == "all" else integer_reader(ALL_DEVICES)(count),
            "DeviceIDs": texts(item.get("device_ids", [])),
            "Capabilities": [[*texts(item.get("capabilities", [])), *implied]],
            "Options": as_pairs(item.get("options", {})),
        }
        requests.append({key: setting for key, setting in request.items() if setting})
    return requests


def read_gpus(value: Any) -> list[Json]:
    if value != "all" and not isinstance(value, list):
        raise ValueError(f"must be all or a list of devices, not {describe_value(value)}")
    return read_device_requests({} if value == "all" else value, ["gpu"])


def device_list_reader(key: str, read: Reader) -> Reader:
    """Return a reader for a list of `{path, KEY}` tables, as in `blkio_config`."""

    def read_entry(item: Any) -> Json:
        check_table(item, ("path", key), ("path", key))
        return {"Path": read_text(item["path"]), key.title(): read(item[key])}

    return lambda value: [read_entry(item) for item in as_list(value)]
