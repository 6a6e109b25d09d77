"""Parses the `ports` of a service, in the long syntax or in one of these short forms.

    process      8080 or "8080:auto" (each task listens on $PORT), "0:auto" (any free port), "8080:80"
    container    "8080:80", "0.0.0.0:8080:80", "53:53/udp", "80" (any free port), "8000-8009:80"

Ports from a Compose file first go through `normalize_ports`, which expands ranges and removes duplicates.
"""

import ipaddress
import re
from collections import Counter
from collections.abc import Callable, Mapping
from typing import Any

import attrs

from swarmtui.objects.fixed_ports import auto_port_hint, fixed_target_port, has_one_task, why_tasks_cannot_overlap
from swarmtui.objects.specs import ANY_PORT, EPHEMERAL_PORTS, PORT_MAX, PortConfig, ServiceSpec
from swarmtui.objects.states import PublishMode, UpdateOrder
from swarmtui.parsing.located import Located
from swarmtui.parsing.tables import DIGITS_MAX, FileTable, InvalidClusterFile, Problems, as_scalar_text, as_text
from swarmtui.project.loader import ProjectReader

RANGE_PORTS_MAX = 1024
_ANY_ADDRESS = re.compile(r"(?:0\.0\.0\.0|\[::\]):(?=\d)")
_RANGES = re.compile(r"(.+:)?(\d{1,5})-(\d{1,5}):(\d{1,5})-(\d{1,5})(/\w+)?")
_FLEXIBLE_PORT = re.compile(
    r"(?P<address>localhost:|127\.0\.0\.1:)?(?P<published>0?|\d+-\d+):(?P<target>(?:auto|\d+)(?i:/tcp)?)"
)

_LOOPBACK = ("127.0.0.1", "localhost")
_PROCESS_PORT_HINT = '"8080:auto" (each task listens on $PORT), "8080:80" or 8080'

_CONTAINER_PORT_HINT = 'PUBLISHED:TARGET such as "8080:80"'
_PROTOCOLS = ("tcp", "udp")
_CONFLICT_HINT = "start one of them by name, or change a port"


def read_ports(table: FileTable, is_container: bool) -> tuple[PortConfig, ...]:
    value = table.raw("ports", [])
    if not isinstance(value, list):
        value = [value]
    ports: list[PortConfig] = []
    for position, item in enumerate(value):
        path = table.at("ports")
        if len(value) > 1 or isinstance(item, dict):
            path += f"[{position}]"
        with table.problems.collecting():
            if isinstance(item, dict):
                read_long_port = _read_long_container_port if is_container else _read_long_port
                ports.append(read_long_port(item, path, table.problems))
            else:
                parse_short_port = parse_container_port if is_container else _parse_process_port
                ports.append(_read_short_port(item, path, parse_short_port))
    if is_container:
        ports = list(dict.fromkeys(ports))  # the same port may be given in two notations
    published = Counter(port.binding for port in ports if not port.published_range)
    # A port on all addresses also takes that port on the default address.
    published.update((number, protocol, "") for number, protocol, address in list(published) if address == "0.0.0.0")
    duplicates = sorted(binding for binding, count in published.items() if count > 1)
    for port, _, _ in duplicates:
        table.refuse("ports", f"port {port} is published twice")
    return tuple(ports)


def _read_short_port(value: Any, path: str, parse: Callable[[Any], PortConfig]) -> PortConfig:
    try:
        return parse(value)
    except ValueError as error:
        raise InvalidClusterFile(path, str(error)) from None


def parse_port(text: str | int) -> PortConfig:
    """Parse a process's port in the short syntax.

    `8080` and `8080:auto` publish 8080 and give each task a free port of its own. With `8080:80` the tasks listen on
    80, and with `8000:8000` the program listens on the published port itself.
    """
    words, _, protocol = str(text).strip().partition("/")
    if _protocol_name(protocol) != "tcp":
        raise ValueError(f"{text!r}: only tcp can be published; use {_PROCESS_PORT_HINT}")
    parts = words.split(":")
    if len(parts) == 3 and parts[0] in _LOOPBACK:
        parts = parts[1:]
    elif len(parts) == 3:
        raise ValueError(f"{text!r}: published ports listen on 127.0.0.1 only; use {_PROCESS_PORT_HINT}")
    if isinstance(text, bool) or not 1 <= len(parts) <= 2:
        raise ValueError(f"invalid port {text!r}: expected {_PROCESS_PORT_HINT}")
    target = parts[1] if len(parts) == 2 else "auto"
    published_port = _parse_port_number(parts[0], text)
    target_port = 0 if target == "auto" else _parse_port_number(target, text)
    return PortConfig(published_port, target_port)


def _parse_process_port(text: str | int) -> PortConfig:
    """Parse a process's port in a file, where `0:auto`, `127.0.0.1::auto` and `8000-8009:auto` let `up` pick one."""
    match = _FLEXIBLE_PORT.fullmatch(str(text).strip())
    if match is None or not (match["published"] or match["address"]):
        return parse_port(text)
    # Parse the address and the target with a placeholder for the published port.
    port = parse_port(f"{match['address'] or ''}{EPHEMERAL_PORTS[0]}:{match['target']}")
    if match["published"] in ("", "0"):
        return attrs.evolve(port, published_range=EPHEMERAL_PORTS)
    first, choices = _parse_port_range(match["published"], text, _PROCESS_PORT_HINT)
    return attrs.evolve(port, published_port=first, published_range=choices)


def _read_long_port(value: object, path: str, problems: Problems) -> PortConfig:
    """Parse a process's port in the long syntax: `{ published = 8080, target = 80 }`."""
    table = FileTable(
        value, path, ("published", "target", "protocol", "mode", "name", "app_protocol"), problems, skipped=("host_ip",)
    )
    published = table.integer("published", low=0, high=PORT_MAX)
    target = 0 if table.raw("target", "auto") == "auto" else table.integer("target", low=1, high=PORT_MAX)
    if _protocol_name(table.text("protocol", "")) != "tcp":
        table.refuse("protocol", "only tcp can be published")
    return PortConfig(published or EPHEMERAL_PORTS[0], target, published_range=() if published else EPHEMERAL_PORTS)


def parse_container_port(text: str | int) -> PortConfig:
    """Parse `[[ADDRESS:][PUBLISHED]:]TARGET[/udp]`. Raises ValueError."""
    words, _, protocol = str(text).strip().partition("/")
    outer, _, target = words.rpartition(":")
    address, _, published = outer.rpartition(":")
    if address and not published:
        published = "0"
    port = _container_port(published, _parse_port_number(target, text, _CONTAINER_PORT_HINT), text)
    return _with_address(attrs.evolve(port, protocol=protocol), address.strip("[]"))


def _container_port(published: str, target: int, text: object) -> PortConfig:
    """Build a port. `published` is a number, a range, "0" (ephemeral) or "" (any, preferably `target`)."""
    if published in ("", "0"):
        return PortConfig(target, target, published_range=EPHEMERAL_PORTS if published else ANY_PORT)
    first, choices = _parse_port_range(published, text, _CONTAINER_PORT_HINT)
    return PortConfig(first, target, published_range=choices)


def _parse_port_range(published: str, text: object, hint: str) -> tuple[int, tuple[int, ...]]:
    """Parse `8000-8009` into its first port and the range, or a single port into that port and ()."""
    numbers = [_parse_port_number(word, text, hint) for word in published.split("-", 1)]
    first = numbers[0]
    last = numbers[-1]
    if first > last:
        raise ValueError(f"invalid port {text!r}: the range ends before it starts")
    choices = (first, last) if first < last else ()
    return first, choices


def _read_long_container_port(value: object, path: str, problems: Problems) -> PortConfig:
    table = FileTable(
        value, path, ("published", "target", "protocol", "host_ip"), problems, skipped=("mode", "name", "app_protocol")
    )
    target = table.integer("target", low=1, high=PORT_MAX)
    any_port = _container_port("", target, "")
    port = table.read("published", lambda value: _container_port(as_scalar_text(value), target, value), any_port)
    port = table.read("protocol", lambda name: _with_address(attrs.evolve(port, protocol=as_text(name)), ""), port)
    return table.read("host_ip", lambda address: _with_address(port, as_text(address)), _with_address(port, ""))


def _with_address(port: PortConfig, address: str) -> PortConfig:
    """Set the port's address and publish mode. Raises ValueError.

    The host process serves TCP on 127.0.0.1. The container engine publishes UDP and all other addresses.
    """
    if _protocol_name(port.protocol) not in _PROTOCOLS:
        raise ValueError(f"unknown protocol {port.protocol!r}: expected {' or '.join(_PROTOCOLS)}")
    port = attrs.evolve(port, protocol=_protocol_name(port.protocol))
    if address in ("", "localhost", "127.0.0.1"):
        mode = PublishMode.INGRESS if port.protocol == "tcp" else PublishMode.HOST
        return attrs.evolve(port, publish_mode=mode)
    return attrs.evolve(port, publish_mode=PublishMode.HOST, address=str(ipaddress.ip_address(address)))


def _protocol_name(text: str) -> str:
    """Return the protocol as Docker reads it: in any case, and TCP by default."""
    return text.lower() or "tcp"


def _is_port(word: str) -> bool:
    return word.isdecimal() and len(word) <= DIGITS_MAX and 1 <= int(word) <= PORT_MAX


def _parse_port_number(word: str, text: object, hint: str = _PROCESS_PORT_HINT) -> int:
    if not _is_port(word):
        raise ValueError(f"invalid port {text!r}: expected {hint}, with ports from 1 to {PORT_MAX}")
    return int(word)


def normalize_ports(ports: Located, key: str, is_container: bool, reader: ProjectReader) -> list[Located]:
    """Rewrite a Compose file's ports into `cluster.toml` form, expanding ranges and dropping duplicates.

    In a Compose file, `8000` is the port on which the program listens. A process's ports lose any wildcard address, and
    its UDP ports are dropped because they need no forwarding. `key` is the path of `ports`, for warnings.
    """
    normalized: list[Located] = []
    items = ports.value if isinstance(ports.value, list) else [ports]
    for port in items:
        if isinstance(port.value, dict):
            is_complete = is_container or port.get("published")
            normalized.append(port if is_complete else port.with_entries(published=port.get("target")))
            continue
        written = str(port.value)
        text = with_published_port(written)
        is_completed = text != written  # whether the file gave only a target port
        if not is_container:
            text = _ANY_ADDRESS.sub("", text)
            if text.lower().endswith("/udp"):
                reader.record_ignored_key(f"{key} (UDP)")
                continue
        if _range_length(text) > RANGE_PORTS_MAX:
            problem = f"{written!r} has {_range_length(text)} ports, but a range can have at most {RANGE_PORTS_MAX}"
            reader.refuse(port, key, problem, "split it, or use network_mode: host" if is_container else "split it")
            continue
        expanded = _expand_range(text)
        last_target = expanded[-1].partition("/")[0].rpartition(":")[2]
        if is_completed and not _is_port(last_target):
            expanded = [written]  # keep the original, so that the error quotes it
        elif is_completed and is_container:
            # The published port was filled in only to expand a range. For a container, any free one will do.
            expanded = [_without_published_port(short_form) for short_form in expanded]
        normalized += [port.with_value(short_form) for short_form in expanded]
    return list({_port_identity(port.plain()): port for port in normalized}.values())


def without_replaced_ports(ports: Located, later: Located, *, is_container: bool) -> Located:
    """Drop the ports whose address, fixed published port and protocol are also in `later`."""
    replaced = {_fixed_binding(port, is_container) for port in _single_ports(later)} - {None}
    kept = [port for port in _single_ports(ports) if _fixed_binding(port, is_container) not in replaced]
    return ports.with_value(kept)


def _single_ports(ports: Located) -> list[Located]:
    """Return the entries of `ports`, with their ranges expanded."""
    singles = []
    for port in ports.value if isinstance(ports.value, list) else [ports]:
        if isinstance(port.value, str):
            singles += [port.with_value(text) for text in _expand_range(port.value)]
        else:
            singles.append(port)
    return singles


def _fixed_binding(port: Located, is_container: bool) -> tuple[str, str, str] | None:
    """Return the address, published port and protocol, or None if the entry leaves the port to be chosen."""
    address, published, target, protocol = _port_identity(port.plain() if port.table() else str(port.value))
    if not published and not is_container:
        published = target
    if address in _LOOPBACK:  # where a port without an address is published too
        address = "0.0.0.0"
    return (address, published, protocol) if _is_port(published) else None


def _port_identity(port: Any) -> tuple[str, ...]:
    """Return the key by which Compose compares ports: address, published port, target and protocol."""
    if isinstance(port, dict):
        address, published, target, protocol = (
            str(port.get(key, "")) for key in ("host_ip", "published", "target", "protocol")
        )
    else:
        words, _, protocol = port.partition("/")
        address, published, target = ["", "", *words.rsplit(":", 2)][-3:]
    return address.strip("[]") or "0.0.0.0", published, target, _protocol_name(protocol)


def _without_published_port(text: str) -> str:
    """Remove the published port: `80:80` becomes `80`, and `127.0.0.1:80:80` becomes `127.0.0.1::80`."""
    *address, _, target = text.rsplit(":", 2)
    return "::".join((*address, target))


def with_published_port(text: str) -> str:
    """Fill in a missing published port with the target, as in `80`, `:80` and `127.0.0.1::80`."""
    words, slash, protocol = text.partition("/")
    outer, _, target = words.rpartition(":")
    return text if outer.rpartition(":")[2] else f"{outer}{target}:{target}{slash}{protocol}"


def _range_length(text: str) -> int:
    """Return the number of ports in `8000-8002:80-82`, or 0 for anything but two ranges of the same length."""
    match = _RANGES.fullmatch(text)
    if match is None:
        return 0
    first, last, first_target, last_target = map(int, match.group(2, 3, 4, 5))
    return last - first + 1 if 0 <= last - first == last_target - first_target else 0


def udp_targets(ports: Located) -> list[str]:
    """Return the numbers on which the program listens for the UDP ports in the short syntax."""
    items = ports.value if isinstance(ports.value, list) else [ports]
    texts = (with_published_port(str(port.value).lower()) for port in items)
    udp = (text for text in texts if text.endswith("/udp") and _range_length(text) <= RANGE_PORTS_MAX)
    expanded = [*_expand_range(text) for text in udp]
    return sorted({text.removesuffix("/udp").rpartition(":")[2] for text in expanded})


def _expand_range(text: str) -> list[str]:
    """Expand `8000-8002:80-82` into three ports. Any other text is returned unchanged."""
    match = _RANGES.fullmatch(text)
    length = _range_length(text)
    if match is None or not 0 < length <= RANGE_PORTS_MAX:
        return [text]
    address, first, _, first_target, _, protocol = match.groups("")
    return [f"{address}{int(first) + step}:{int(first_target) + step}{protocol}" for step in range(length)]


def port_conflicts(services: Mapping[str, ServiceSpec]) -> list[str]:
    """Describe each pair of services that need the same port. A file may define such services as alternatives."""
    owners: dict[tuple[int, str], str] = {}
    conflicts: dict[tuple[str, str], str] = {}
    for name, service in services.items():
        for port in service.endpoint_spec.ports:
            fixed_published_port = 0 if port.published_range else port.published_port
            for number in filter(None, (fixed_published_port, fixed_target_port(port))):
                owner = owners.setdefault((number, port.protocol), name)
                if owner != name:
                    advice = _CONFLICT_HINT if number == port.published_port else auto_port_hint(port)
                    conflicts.setdefault((owner, name), f"both need port {number}; {advice}")
    return [f"{first} and {second} cannot run together: {why}" for (first, second), why in conflicts.items()]


def shared_port_notes(services: Mapping[str, ServiceSpec]) -> list[str]:
    """Return a warning for each service whose tasks would all listen on one port. Few programs can share a port."""
    notes = []
    for name, spec in services.items():
        if has_one_task(spec):
            continue
        notes += [
            f"{name}: all its tasks listen on port {port.target_port}, which most programs cannot share; "
            f"{auto_port_hint(port)}"
            for port in filter(fixed_target_port, spec.endpoint_spec.ports)
        ]
    return notes


def start_first_notes(services: Mapping[str, ServiceSpec]) -> list[str]:
    """Return a warning for each service that requests start-first updates but cannot use them."""
    notes = []
    for name, spec in services.items():
        if spec.update_config.order is not UpdateOrder.START_FIRST:
            continue
        if why := why_tasks_cannot_overlap(spec):
            notes.append(f"{name}: updates use stop-first instead of start-first, because two tasks cannot {why}")
    return notes
