"""Finds the addresses in a variable or an argument, and replaces their ports.

These forms are known: `HOST:PORT`, `host=HOST port=PORT`, a variable such as `DB_PORT`, and a database's URL without a
port, which means its usual one.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from swarmtui.objects.addresses import LOOPBACK

LOCAL_HOSTS = ("localhost", LOOPBACK, "[::1]", "0.0.0.0")  # connecting to 0.0.0.0 also reaches this machine
ENGINE_HOSTS = ("host.docker.internal", "host.containers.internal")
HOST_SUFFIXES = ("HOST", "HOSTNAME", "HOSTADDR", "SERVER")  # of the variable that goes with one that ends in PORT
# `host:port`, also after a short option, as in `-hlocalhost:5432`. It is not `user:password@` or `ipv4:127.0.0.1`.
_WORD_START = r"(?:(?<![\w.-])|(?<=^-[a-zA-Z])|(?<=[\s=]-[a-zA-Z]))(?!-)"
_ADDRESS = re.compile(_WORD_START + r"(\[::1\]|[\w.-]+):(\d{1,5})(?!\w|\.\d|[\w.~%!$*+-]*@)")
_NUMBER = re.compile(r"(?<![\w./-])\d{1,5}(?![\w.-])")  # not part of a word, version or path
_PORT_VARIABLE = re.compile(r"(\w+)PORT=(\d{1,5})")  # such as PGPORT
# Connection strings of libpq, PDO and .NET, such as `host=localhost port=5432`.
_HOST_KEYWORD = re.compile(r"(?<![\w.-])(?:host|hostaddr|server) *= *'?([\w.-]+)", re.IGNORECASE)
_PORT_KEYWORD = re.compile(r"(?<![\w.-])(port *= *'?)(\d{1,5})(?!\w)", re.IGNORECASE)
# A URL such as `postgresql+psycopg://ann@localhost/shop`, which means its scheme's usual port.
_URL_WITHOUT_PORT = re.compile(r"\b([a-z][a-z0-9]*)(?:\+\w+)?://(?:[^\s/]*@)?(\[::1\]|[\w.-]++)(?![:@])", re.IGNORECASE)
_ADDRESS_IN_QUERY = re.compile(r"[?&](?:host|hostaddr|port|socket|unix_socket)=", re.IGNORECASE)
POSTGRES_PORT = 5432
USUAL_PORTS = {
    **dict.fromkeys(("postgres", "postgresql", "postgis"), POSTGRES_PORT),
    **dict.fromkeys(("mysql", "mysql2", "mariadb"), 3306),
    **dict.fromkeys(("redis", "valkey"), 6379),
    "mongodb": 27017,
    "amqp": 5672,
}

NewPorts = Mapping[tuple[str, int], int]
"""The new port for each host name, in lower case, and old port."""


def addresses_in(text: str, variables: Mapping[str, str]) -> Iterator[tuple[str, int]]:
    """Yield the hosts and ports in an argument or in `NAME=value`. `variables` may have the host of `DB_PORT`."""
    if variable := _PORT_VARIABLE.fullmatch(text):
        yield from ((host, int(variable[2])) for host in _hosts_of_port_variable(variable[1], variables))
    text = text.lower()
    for host in _HOST_KEYWORD.findall(text):
        yield from ((host, int(port)) for _, port in _PORT_KEYWORD.findall(text))
    yield from ((host, int(port)) for host, port in _ADDRESS.findall(text))
    yield from ((url[2], _implied_port(url, variables)) for url in _URL_WITHOUT_PORT.finditer(text))


def with_ports_replaced(new_ports: NewPorts, variables: Mapping[str, str], text: str) -> str:
    """Replace the ports of the addresses that `addresses_in` finds."""

    def replacement(host: str, port: str) -> str:
        return str(new_ports.get((host, int(port)), port))

    def with_port_added(url: re.Match[str]) -> str:
        new_port = new_ports.get((url[2].lower(), _implied_port(url, variables)))
        return f"{url[0]}:{new_port}" if new_port else url[0]

    if variable := _PORT_VARIABLE.fullmatch(text):
        prefix, old_port = variable.groups()
        for host in _hosts_of_port_variable(prefix, variables):
            if (host, int(old_port)) in new_ports:
                return f"{prefix}PORT={replacement(host, old_port)}"
        return text
    hosts = set(_HOST_KEYWORD.findall(text.lower()))
    if len(hosts) == 1:
        (host,) = hosts
        text = _PORT_KEYWORD.sub(lambda match: match[1] + replacement(host, match[2]), text)
    text = _ADDRESS.sub(lambda match: f"{match[1]}:{replacement(match[1].lower(), match[2])}", text)
    return _URL_WITHOUT_PORT.sub(with_port_added, text)


def has_port_without_host(name: str, value: str, port: int) -> bool:
    """Whether the variable has this number in a form that does not say whose port it is, as in `-p 5432`."""
    if _PORT_VARIABLE.fullmatch(f"{name}={value}"):
        return False
    return str(port) in _NUMBER.findall(_ADDRESS.sub("", value))


def _implied_port(url: re.Match[str], variables: Mapping[str, str]) -> int:
    """Return the port that a URL without one means, or 0 if its query or PGPORT says where the server is."""
    port = USUAL_PORTS.get(url[1].lower(), 0)
    has_other_port = port == POSTGRES_PORT and variables.get("PGPORT", "") not in ("", str(port))
    return 0 if has_other_port or _ADDRESS_IN_QUERY.search(url.string, url.end()) else port


def _hosts_of_port_variable(prefix: str, variables: Mapping[str, str]) -> tuple[str, ...]:
    """Return the hosts that DB_PORT may belong to: the one in DB_HOST, or else this machine and the service `db`."""
    for suffix in HOST_SUFFIXES:
        if host := variables.get(prefix + suffix, "").lower():
            address = _ADDRESS.fullmatch(host)
            return (address[1],) if address else (host, f"[{host}]")
    name = prefix.lower().removesuffix("_")
    return LOOPBACK, name, name.replace("_", "-")
