"""Names the settings that may still lead to an old port, after those that are certainly addresses have been changed.

A warning never shows a value, which may hold a password.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import TYPE_CHECKING

from msgspec import Struct

from swarmtui.objects.moved_ports.address_text import (
    ENGINE_HOSTS,
    assignments_in,
    is_this_machine,
    ports_in,
    simple_commands,
)
from swarmtui.objects.moved_ports.table import (
    MovedPort,
    PortTable,
    kept_by_address_test,
    program_variables,
    reachable_host_names,
    uses_host_network,
    variable_name,
)
from swarmtui.objects.programs import ProgramKind, TaskProgram, main_program, programs_of
from swarmtui.objects.specs import ServiceSpec, TaskSpec
from swarmtui.util.prose import join_names

if TYPE_CHECKING:  # `exec` does not load the project's parsers
    from swarmtui.project.compose.build import Build

ALL_INTERFACES = ("0.0.0.0", "::", "[::]")
_NAME_WITHOUT_PORT = re.compile(r"[\w.-]++(?!:\d)")


class Source(Enum):
    VARIABLE = auto()
    COMMAND = auto()
    BUILD_ARGUMENT = auto()


class Reason(Enum):
    """Why a setting has not followed the new numbers."""

    UNKNOWN_FORM = auto()  # as in `-p 5432`
    CANNOT_CHANGE = auto()  # it is built into an image, or a container may mean itself
    UNKNOWN_SCHEME = auto()  # a URL of this machine has no port
    OTHER_ADDRESS = auto()  # DB_ADDRESS does not look like this machine, but may be another name for it


class Setting(Struct, frozen=True):
    name: str
    text: str
    source: Source
    variables: Mapping[str, str]  # they may have the host of `DB_PORT`


class OldAddress(Struct, frozen=True):
    """A setting of `service` that may lead to an old port. `change` is None if it does not say to which."""

    service: str
    setting: str
    source: Source
    reason: Reason
    change: MovedPort | None = None


def find_old_addresses(
    spec: ServiceSpec,
    table: PortTable,
    inherited: Mapping[str, str],
    project_services: Iterable[ServiceSpec],
    build: Build | None = None,
) -> Iterator[OldAddress]:
    """Yield each setting with an old number that is not plainly another machine's, or a local URL without a port.

    `spec` has the table's numbers, and the `inherited` variables do not have them yet. A variable may be yielded
    once for each program that gets it.
    """
    task = spec.task_template
    inherited = table.with_new_variables(task, inherited)
    container_ports = _ports_inside_containers(project_services)
    for program in programs_of(task.container_spec):
        variables = program_variables(task, program, inherited)
        settings = list(_settings(program, variables, build))
        caller = _Caller(spec, program, settings, container_ports)
        for setting in settings:
            for reason, change in _reasons(setting, program, caller, table.tcp_changes):
                yield OldAddress(spec.name, setting.name, setting.source, reason, change)
        for change in table.tcp_changes:
            for name, source in _kept_by_address(task, program, variables, change):
                yield OldAddress(spec.name, name, source, Reason.OTHER_ADDRESS, change)


def describe_old_addresses(found: Iterable[OldAddress]) -> dict[str, int]:
    """Return the warnings, each with its old port or 0. Services with the same settings share one, as for `.env`."""
    settings_by_service: dict[tuple[MovedPort | None, Reason, str], dict[str, None]] = {}
    for address in found:
        settings_by_service.setdefault((address.change, address.reason, address.service), {})[address.setting] = None
    groups: dict[tuple[MovedPort | None, Reason, str], list[str]] = {}
    for (change, reason, service), settings in settings_by_service.items():
        groups.setdefault((change, reason, ", ".join(settings)), []).append(service)
    return {
        _warning(change, reason, settings, services): change.old if change else 0
        for (change, reason, settings), services in groups.items()
    }


def describe_typed_ports(table: PortTable, task: TaskSpec, command: Sequence[str]) -> list[str]:
    """Return a warning for each old port in a command that the user has typed, which is run as it is."""
    if not uses_host_network(task):
        return []
    found = list(ports_in(" ".join(command), main_program(task.container_spec).variables))
    return [
        f"the command has port {change.old}, but {change.service} is at {change.new} in this checkout"
        for change in table.tcp_changes
        if any(port == change.old and _may_mean_service(host, change) for host, port in found)
    ]


class _Caller:
    """Judges an address from where a program runs. In a container, `localhost` is the container itself."""

    def __init__(
        self, spec: ServiceSpec, program: TaskProgram, settings: Sequence[Setting], container_ports: Collection[int]
    ) -> None:
        self._task = spec.task_template
        self._names = {*_NAME_WITHOUT_PORT.findall(setting.text.lower()) for setting in settings}
        self._own_ports = _ports_inside_containers([spec])
        self._container_ports = container_ports
        # Such a program calls its own container, while the main one or a step may hand an address to clients.
        self._calls_own_container = program.kind in (ProgramKind.HEALTH_CHECK, ProgramKind.HOOK)

    def reaches_this_machine(self, host: str, setting: Setting) -> bool:
        is_on_this_machine = uses_host_network(self._task) or setting.source is Source.BUILD_ARGUMENT
        return host in ENGINE_HOSTS or (is_on_this_machine and is_this_machine(host))

    def why_unmoved(self, host: str, change: MovedPort, setting: Setting) -> Reason | None:
        """Return None if the old number, at this host, does not mean the published port."""
        is_built = setting.source is Source.BUILD_ARGUMENT
        if uses_host_network(self._task):
            reason = Reason.CANNOT_CHANGE if is_built else Reason.UNKNOWN_FORM
            return reason if _may_mean_service(host, change) else None
        if self._calls_own_container and is_this_machine(host):
            return None
        if host:
            is_local = host in ENGINE_HOSTS or (is_this_machine(host) and host not in ALL_INTERFACES)
            return Reason.CANNOT_CHANGE if is_local else None
        if change.old in self._own_ports:
            return None
        if is_built:
            return Reason.CANNOT_CHANGE
        if any(name.lower() in self._names for name in reachable_host_names(change, self._task)):
            return Reason.UNKNOWN_FORM
        if self._calls_own_container or change.old in self._container_ports:
            return None
        return Reason.CANNOT_CHANGE


def _reasons(
    setting: Setting, program: TaskProgram, caller: _Caller, changes: Sequence[MovedPort]
) -> Iterator[tuple[Reason, MovedPort | None]]:
    for host, port in _ports_of_setting(setting, program):
        if not port and changes and caller.reaches_this_machine(host, setting):
            yield Reason.UNKNOWN_SCHEME, None
        for change in changes:
            if change.old == port and (reason := caller.why_unmoved(host, change, setting)):
                yield reason, change


def _kept_by_address(
    task: TaskSpec, program: TaskProgram, variables: Mapping[str, str], change: MovedPort
) -> Iterator[tuple[str, Source]]:
    """Name the settings whose DB_PORT would have got the new port, if DB_ADDRESS did not seem to be another machine."""
    is_kept = kept_by_address_test(task, program, variables, change)
    for name, value in variables.items():
        if name.endswith("PORT") and is_kept(f"{name}={value}"):
            yield variable_name(program, name), Source.VARIABLE
    if any(map(is_kept, program.words)):
        yield program.command_name, Source.COMMAND


def _may_mean_service(host: str, change: MovedPort) -> bool:
    """Whether a process that uses the old number at this host may mean the published port."""
    return host in ("", change.service.lower(), *ENGINE_HOSTS) or is_this_machine(host)


def _ports_inside_containers(services: Iterable[ServiceSpec]) -> Collection[int]:
    containers = (spec for spec in services if spec.task_template.is_container)
    return {port.target_port for spec in containers for port in spec.endpoint_spec.ports}


def _settings(program: TaskProgram, variables: Mapping[str, str], build: Build | None) -> Iterator[Setting]:
    if program.kind is not ProgramKind.HEALTH_CHECK:  # it has only the main program's variables
        for name, value in variables.items():
            if name != "PORT":  # the port on which the service itself listens
                yield Setting(variable_name(program, name), f"{name}={value}", Source.VARIABLE, variables)
    yield Setting(program.command_name, " ".join(program.words), Source.COMMAND, variables)
    if program.kind is ProgramKind.MAIN:
        arguments = _build_arguments(build)
        for name, value in arguments.items():
            yield Setting(f"the build argument {name}", f"{name}={value}", Source.BUILD_ARGUMENT, arguments)


def _ports_of_setting(setting: Setting, program: TaskProgram) -> Iterator[tuple[str, int]]:
    variable = setting.text.partition("=")[0] if setting.source is Source.VARIABLE else ""
    if not variable.endswith("PORT"):
        yield from ports_in(setting.text, setting.variables)
        return
    for command in simple_commands(" ".join(program.words)):  # each may set the DB_HOST that goes with DB_PORT
        yield from ports_in(setting.text, {**setting.variables, **assignments_in(command)})


def _build_arguments(build: Build | None) -> dict[str, str]:
    if build is None:
        return {}
    return {name: build.variables.get(name, "") if value is None else value for name, value in build.args.items()}


def _warning(change: MovedPort | None, reason: Reason, settings: str, services: Sequence[str]) -> str:
    names = join_names(services)
    verb = "has" if len(services) == 1 else "have"
    if change is None:
        problem = f"{names} {verb} a URL of this machine without a port in {settings}, which cannot follow a new port"
        return f"{problem}; if it means a service of the project, write the file's port into it"
    problem = f"{change.service} has a new port instead of {change.old}, but {names} still {verb} {change.old}"
    if reason is Reason.UNKNOWN_FORM:
        advice = f"if it means that port, write it as HOST:{change.old}, or read it from a variable such as DB_PORT"
    elif reason is Reason.OTHER_ADDRESS:
        advice = "if it means that port, set the variable with its address, such as DB_ADDRESS, to localhost"
    else:
        result = f"a client on this machine that uses it does not reach this checkout's {change.service}"
        advice = f"it cannot be changed there, so {result}"
    return f"{problem} in {settings}; {advice}"
