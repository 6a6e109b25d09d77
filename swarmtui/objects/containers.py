"""What a service says that is a container: the image's command in the place of a program, and what it finds inside.

command, entrypoint    "redis-server --save ''" or a list; nothing: the image's. No shell runs, and none is warned of
volumes                "./data:/data:ro", "pgdata:/var/lib/postgresql/data", "/cache", or a table
ports                  "8080:80", "0.0.0.0:8080:80", "53:53/udp", or a table
"""

from __future__ import annotations

import ipaddress
from typing import Any

import attrs

from swarmtui.objects.notations import check_name
from swarmtui.objects.specs import PORT_MAX, Mount, PortConfig
from swarmtui.objects.states import MountType, PublishMode
from swarmtui.parsing.command_text import split_words
from swarmtui.parsing.tables import InvalidClusterFile, Problems, Table, as_scalar_text, as_text, shown

ALIASES_LABEL, HOSTNAME_LABEL = (
    "swarmtui.aliases",
    "swarmtui.hostname",
)  # more names on its network; what it calls itself

CONTAINER_KEYS = ("user", "volumes", "tmpfs")
"""What a process has no use for."""

VOLUME_KEYS = ("name", "external", "driver", "driver_opts")
"""What a top-level `volumes` entry says of a volume. The long form of a mount takes the same keys."""

_VOLUME_VALID = 'write one such as "./data:/data", "name:/data" or "/data"'
_PORT_VALID = 'write one such as "8080:80", the published port before the one in the container'
_PROTOCOLS = ("tcp", "udp")
NO_ENTRYPOINT = ("",)  # how an engine is told to leave out the image's


def read_words(value: Any) -> tuple[str, ...]:
    """Raises ValueError."""
    if isinstance(value, str):
        return split_words(value)
    if not isinstance(value, list):
        raise ValueError(f"must be a list of words or one text, not {shown(value)}")
    words = tuple(as_scalar_text(word) for word in value)
    if any("\0" in word for word in words):
        raise ValueError("must not hold a zero byte")
    return words


# ---------------------------------------------------------------------------------------------------------------- mounts


def read_mounts(table: Table) -> tuple[Mount, ...]:
    """`volumes` and `tmpfs`. Two at one place are refused."""
    mounts: list[Mount] = []
    for position, item in enumerate(table.read("volumes", _as_list, list[Any]())):
        path = f"{table.at('volumes')}[{position}]"
        with table.problems.collecting():
            mounts.append(
                _long_mount(item, path, table.problems) if isinstance(item, dict) else _short_mount(item, path)
            )
    for item in table.read("tmpfs", _as_list, list[Any]()):
        target, _, options = str(item).partition(":")
        mounts.append(Mount(MountType.TMPFS, "", target))
        if options:
            table.problems.skipped.add("options of tmpfs")
    for mount in mounts:
        if not mount.target.startswith("/"):
            table.refuse("volumes", f"{mount.target!r} is no path in a container", _VOLUME_VALID)
    targets = [mount.target.rstrip("/") for mount in mounts]
    for target in sorted({target for target in targets if targets.count(target) > 1}):
        table.refuse("volumes", f"two things are to be found at {target}")
    return tuple(mounts)


def is_path(source: str) -> bool:
    """Or else it is a volume's name."""
    return source.startswith((".", "/", "~"))


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _short_mount(value: Any, path: str) -> Mount:
    if not isinstance(value, str) or not value:
        raise InvalidClusterFile(path, f"{shown(value)} is no volume", _VOLUME_VALID)
    source, colon, rest = value.partition(":")
    if not colon:
        return Mount(MountType.VOLUME, "", source)
    target, _, options = rest.partition(":")
    is_bind = is_path(source)
    return Mount(
        MountType.BIND if is_bind else MountType.VOLUME,
        source if is_bind else _volume(source, path),
        target,
        read_only="ro" in options.split(","),
    )


def _long_mount(value: object, path: str, problems: Problems) -> Mount:
    skipped = ("bind", "volume", "tmpfs", "consistency", "labels")
    table = Table(value, path, ("type", "source", "target", "read_only", *VOLUME_KEYS), problems, skipped=skipped)
    kind, source = table.choice("type", MountType, MountType.VOLUME), table.text("source", "")
    if kind is MountType.BIND and not source:
        table.refuse("source", "is missing", _VOLUME_VALID)
    name, external = table.text("name", ""), table.flag("external", False)
    driver, options = table.text("driver", ""), table.pairs("driver_opts")
    if external and options:
        table.refuse("driver_opts", "cannot be set for an external volume")
    if kind is MountType.VOLUME and source and not (external or name):
        source = _volume(source, path)
    mount = Mount(kind, source, table.text("target"), table.flag("read_only", False))
    if kind is not MountType.VOLUME or not source:
        return mount
    return attrs.evolve(
        mount,
        source=name or source,
        external=external or bool(name),
        must_exist=external,
        driver="" if external or driver == "local" else driver,
        driver_opts=options,
    )


def _volume(name: str, path: str) -> str:
    try:
        return check_name(name.replace(".", "-"), "a volume's name") and name
    except ValueError as error:
        raise InvalidClusterFile(path, str(error)) from None


# ----------------------------------------------------------------------------------------------------------------- ports


def parse_container_port(text: str | int) -> PortConfig:
    """`[ADDRESS:]PUBLISHED:TARGET[/udp]`. Raises ValueError."""
    words, slash, protocol = str(text).strip().partition("/")
    outer, _, target = words.rpartition(":")
    address, _, published = outer.rpartition(":")
    if isinstance(text, bool) or not published:
        raise ValueError(f"{text!r} does not say where the container listens; {_PORT_VALID}")
    port = PortConfig(_number(published, text), _number(target, text), protocol if slash else "tcp")
    return _published_at(port, address.strip("[]"))


def read_container_port(value: object, path: str, problems: Problems) -> PortConfig:
    """Compose's long form."""
    table = Table(
        value, path, ("published", "target", "protocol", "host_ip"), problems, skipped=("mode", "name", "app_protocol")
    )
    target = table.integer("target", low=1, high=PORT_MAX)
    port = PortConfig(table.integer("published", target, low=1, high=PORT_MAX), target, table.text("protocol", "tcp"))
    return table.read("host_ip", lambda address: _published_at(port, as_text(address)), _published_at(port, ""))


def _published_at(port: PortConfig, address: str) -> PortConfig:
    """Who listens there: the host on 127.0.0.1; for any other address, and for what is no TCP, the engine. Raises ValueError."""
    if port.protocol not in _PROTOCOLS:
        raise ValueError(f"{port.protocol!r} is no protocol; there are {' and '.join(_PROTOCOLS)}")
    if address in ("", "localhost", "127.0.0.1"):
        mode = PublishMode.INGRESS if port.protocol == "tcp" else PublishMode.HOST
        return attrs.evolve(port, publish_mode=mode)
    return attrs.evolve(port, publish_mode=PublishMode.HOST, address=str(ipaddress.ip_address(address)))


def _number(word: str, text: object) -> int:
    if not word.isdecimal() or not 1 <= int(word) <= PORT_MAX:
        raise ValueError(f"{text!r} is no port; {_PORT_VALID}")
    return int(word)
