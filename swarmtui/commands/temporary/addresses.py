"""Finds the local addresses in a service's settings, and updates those whose published port was replaced."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import partial

import attrs

from swarmtui.commands.temporary.isolation import with_container
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.health import CheckKind
from swarmtui.objects.specs import ServiceSpec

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
_URL_WITHOUT_PORT = re.compile(r"\b([a-z]+)(?:\+\w+)?://(?:[^\s/]*@)?(\[::1\]|[\w.-]++)(?![:@])")
USUAL_PORTS = {"postgres": 5432, "postgresql": 5432, "mysql": 3306, "redis": 6379, "mongodb": 27017, "amqp": 5672}
PORT_MAX = 65535


@attrs.frozen
class PortChange:
    """A port that was replaced, and the service that it belongs to."""

    service: ServiceSpec
    old: int
    new: int
    protocol: str = "tcp"


def with_new_addresses(spec: ServiceSpec, changes: Sequence[PortChange], inherited: Mapping[str, str]) -> ServiceSpec:
    """Return the service with the new ports in its command, variables and health check.

    `inherited` are the variables that a process gets from the shell and `.env`. Those that contain an old port are
    added to the service's own variables, with the new port.
    """
    container = spec.task_template.container_spec
    new_ports = {}
    for change in changes:
        for host in _reachable_host_names(change.service, spec):
            new_ports[host.lower(), change.old] = change.new
    from_shell = [] if spec.task_template.is_container else [f"{key}={value}" for key, value in inherited.items()]
    entries = (entry.partition("=") for entry in (*from_shell, *container.env, *container.args))
    replace_ports = partial(_with_ports_replaced, new_ports, {key: value for key, _, value in entries})
    check = container.healthcheck
    if check is not None:
        test = _health_check_with_new_ports(spec, check.test, changes) or tuple(map(replace_ports, check.test))
        check = attrs.evolve(check, test=test)
    affected_from_shell = [entry for entry in from_shell if replace_ports(entry) != entry]
    container = attrs.evolve(
        container,
        args=tuple(map(replace_ports, container.args)),
        command=tuple(map(replace_ports, container.command)),
        env=tuple(map(replace_ports, (*affected_from_shell, *container.env))),
        healthcheck=check,
    )
    return with_container(spec, container)


def variables_with_old_port(spec: ServiceSpec, change: PortChange, inherited: Mapping[str, str]) -> list[str]:
    """Return the names of the service's variables that still have the old port, unless it is another host's."""
    variables = {} if spec.task_template.is_container else dict(inherited)
    for entry in spec.task_template.container_spec.env:
        name, _, value = entry.partition("=")
        variables[name] = value
    variables.pop("PORT", None)  # the port on which the service itself listens
    hosts = {host.lower() for host in _reachable_host_names(change.service, spec)}
    names = []
    for name, value in variables.items():
        # An address or a port variable that `with_new_addresses` has left unchanged names another host.
        if _PORT_VARIABLE.fullmatch(f"{name}={value}"):
            continue
        has_port = str(change.old) in _NUMBER.findall(_ADDRESS.sub("", value))
        may_mean_service = LOOPBACK in hosts or not hosts.isdisjoint(re.findall(r"[\w.-]+", value.lower()))
        if has_port and may_mean_service:
            names.append(name)
    return names


def local_ports_in_settings(spec: ServiceSpec, inherited: Mapping[str, str]) -> dict[int, str]:
    """Return this machine's ports in the service's variables and command, each with a setting that has it."""
    container = spec.task_template.container_spec
    variables = dict(inherited)
    for entry in container.env:
        name, _, value = entry.partition("=")
        variables[name] = value
    texts = [(name, f"{name}={value}") for name, value in variables.items()]
    texts += [("the command", word) for word in (*container.command, *container.args)]
    local_hosts = LOCAL_HOSTS if _uses_host_network(spec) else ENGINE_HOSTS
    ports: dict[int, str] = {}
    for setting, text in texts:
        for host, port in _addresses_in(text, variables):
            if host in local_hosts and 0 < port <= PORT_MAX:
                ports.setdefault(port, setting)
    return ports


def _addresses_in(text: str, variables: Mapping[str, str]) -> Iterator[tuple[str, int]]:
    """Yield the hosts and ports of the forms that `_with_ports_replaced` knows, and of URLs without a port."""
    if variable := _PORT_VARIABLE.fullmatch(text):
        yield from ((host, int(variable[2])) for host in _hosts_of_port_variable(variable[1], variables))
    text = text.lower()
    for host in _HOST_KEYWORD.findall(text):
        yield from ((host, int(port)) for _, port in _PORT_KEYWORD.findall(text))
    yield from ((host, int(port)) for host, port in _ADDRESS.findall(text))
    yield from ((host, USUAL_PORTS.get(scheme, 0)) for scheme, host in _URL_WITHOUT_PORT.findall(text))


def _with_ports_replaced(new_ports: Mapping[tuple[str, int], int], variables: Mapping[str, str], text: str) -> str:
    """Replace the ports in a variable or an argument. `new_ports` has the new port for each host and old port."""

    def replacement(host: str, port: str) -> str:
        return str(new_ports.get((host, int(port)), port))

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
    return _ADDRESS.sub(lambda match: f"{match[1]}:{replacement(match[1].lower(), match[2])}", text)


def _hosts_of_port_variable(prefix: str, variables: Mapping[str, str]) -> tuple[str, ...]:
    """Return the hosts that DB_PORT may belong to: the one in DB_HOST, or else this machine and the service `db`."""
    for suffix in HOST_SUFFIXES:
        if host := variables.get(prefix + suffix, "").lower():
            address = _ADDRESS.fullmatch(host)
            return (address[1],) if address else (host, f"[{host}]")
    name = prefix.lower().removesuffix("_")
    return LOOPBACK, name, name.replace("_", "-")


def _health_check_with_new_ports(
    spec: ServiceSpec, test: tuple[str, ...], changes: Sequence[PortChange]
) -> tuple[str, ...]:
    """Return a `tcp` or `http` health check with the service's ports replaced, or () for other checks."""
    targets = {port.target_port for port in spec.endpoint_spec.ports}
    new_by_old = {
        change.old: change.new for change in changes if change.service.name == spec.name and change.old not in targets
    }
    match test:
        case (CheckKind.TCP, port) if port.isdecimal():
            return CheckKind.TCP, str(new_by_old.get(int(port), port))
        case (CheckKind.HTTP, url):
            new_ports = {(host, old): new_by_old[old] for host in LOCAL_HOSTS for old in new_by_old}
            return CheckKind.HTTP, _with_ports_replaced(new_ports, {}, url)
    return ()


def _reachable_host_names(service: ServiceSpec, caller: ServiceSpec) -> tuple[str, ...]:
    """Return the host names under which `caller` reaches the service's published ports."""
    if _uses_host_network(caller):
        return (*LOCAL_HOSTS, service.name)
    return ENGINE_HOSTS if service.task_template.is_container else (*ENGINE_HOSTS, service.name)


def _uses_host_network(spec: ServiceSpec) -> bool:
    return not spec.task_template.is_container or spec.task_template.container_spec.network_mode == "host"
