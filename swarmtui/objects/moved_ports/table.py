"""The table of a cluster's moved ports, and how the addresses in a service's settings follow it.

`up --free-ports` and temporary clusters give a project's ports new numbers (`commands.ports`). An address that
still had the old number would lead to another run of the project, and to its data.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial

import attrs
from msgspec.structs import replace

from swarmtui.objects.addresses import published_address, slot_ports
from swarmtui.objects.health import CheckKind
from swarmtui.objects.image_label import with_container
from swarmtui.objects.moved_ports.address_text import (
    ENGINE_HOSTS,
    LOCAL_HOSTS,
    NewPorts,
    addresses_in,
    is_kept_by_address,
    leading_assignments,
    with_ports_replaced,
    with_ports_replaced_in_command,
)
from swarmtui.objects.programs import ProgramKind, TaskProgram, main_program, programs_of, with_programs
from swarmtui.objects.service_calls import with_private_hosts
from swarmtui.objects.specs import PORT_MAX, ServiceSpec, TaskSpec
from swarmtui.objects.stacks import stack_of


@attrs.frozen
class MovedPort:
    """A port that has a new number, which addresses must follow."""

    service: str
    old: int
    new: int
    protocol: str = "tcp"
    is_container: bool = False  # of the service


@attrs.frozen
class PortTable:
    """The new numbers of a project's ports.

    `numbers` has those of each port that the project has ever had, under a key from `commands.ports.moved.choose`.
    They are consecutive, and only a Procfile's line has more than one.
    """

    numbers: Mapping[str, tuple[int, ...]] = frozendict()
    changes: tuple[MovedPort, ...] = ()
    cluster_id: str = ""

    @property
    def tcp_changes(self) -> list[MovedPort]:
        return [change for change in self.changes if change.protocol == "tcp"]

    def address_of(self, spec: ServiceSpec, number: int | None, protocol: str = "tcp") -> str:
        """Like `published_address`, but `number` may also be the one that the file has for a moved port."""
        if address := published_address(spec, number, protocol):
            return address
        for change in self.changes:
            if change.service != spec.name or number is None:
                continue
            is_later_slot = number > change.old and change.new in slot_ports(spec)  # it may have been scaled since
            if number == change.old or is_later_slot:
                return published_address(spec, change.new + number - change.old, protocol)
        return ""

    def with_new_variables(self, task: TaskSpec, variables: Mapping[str, str]) -> dict[str, str]:
        """Return variables that a task gets from outside its spec, with the new ports in their values.

        A named stack is not part of the project, so its tasks get them unchanged.
        """
        if not self.changes or stack_of(task.container_spec.labels):
            return dict(variables)
        known = _all_variables(task, main_program(task.container_spec), variables)
        replace_ports = partial(with_ports_replaced, _new_ports(task, self.changes), known)
        return {name: replace_ports(f"{name}={value}").partition("=")[2] for name, value in variables.items()}


NO_MOVED_PORTS = PortTable()


def with_new_addresses(spec: ServiceSpec, changes: Sequence[MovedPort], inherited: Mapping[str, str]) -> ServiceSpec:
    """Return the service with the new ports in the commands and variables of all its programs.

    `inherited` are the variables that a process gets from the shell and `.env`. They only tell the host of a variable
    such as `DB_PORT`.
    """
    task = spec.task_template
    from_outside = {} if task.is_container else inherited
    new_ports = _new_ports(task, changes)

    def move(program: TaskProgram) -> TaskProgram:
        if program.kind is ProgramKind.HEALTH_CHECK and (words := _built_in_check_with_new_ports(spec, changes)):
            return replace(program, words=words)
        variables = _all_variables(task, program, from_outside)
        words = tuple(with_ports_replaced_in_command(new_ports, variables, word) for word in program.words)
        env = tuple(with_ports_replaced(new_ports, variables, entry) for entry in program.env)
        if program.kind in (ProgramKind.STEP, ProgramKind.HOOK):
            env += tuple(_variables_with_other_host(task, program, new_ports))
        return replace(program, words=words, env=env)

    return with_container(spec, with_private_hosts(with_programs(task.container_spec, move)))


def settings_with_local_ports(
    spec: ServiceSpec, inherited: Mapping[str, str], *, with_health_check: bool = True
) -> Iterator[tuple[int, str]]:
    """Yield this machine's ports in the service's variables and commands, each with the setting that has it.

    A caller that refuses because of such a port leaves out the health check, which changes no data.
    """
    task = spec.task_template
    local_hosts = LOCAL_HOSTS if uses_host_network(task) else ENGINE_HOSTS
    found: dict[tuple[int, str], None] = {}
    for program in programs_of(task.container_spec):
        if program.kind is ProgramKind.HEALTH_CHECK and not with_health_check:
            continue
        variables = program_variables(task, program, inherited)
        texts = [(variable_name(program, name), f"{name}={value}") for name, value in variables.items()]
        texts += [(program.command_name, word) for word in program.words]
        for setting, text in texts:
            for host, port in addresses_in(text, variables):
                if host in local_hosts and 0 < port <= PORT_MAX:
                    found[port, setting] = None
    yield from found


def kept_by_address_test(
    task: TaskSpec, program: TaskProgram, variables: Mapping[str, str], change: MovedPort
) -> Callable[[str], bool]:
    """Return a test for a text whose DB_PORT keeps the old port only because DB_ADDRESS seems to be another machine."""
    return partial(is_kept_by_address, _new_ports(task, [change]), _all_variables(task, program, variables))


def program_variables(task: TaskSpec, program: TaskProgram, inherited: Mapping[str, str]) -> dict[str, str]:
    """Return all the variables that a program of the task gets. A container inherits none."""
    own = main_program(task.container_spec).variables | program.variables
    return own if task.is_container else {**inherited, **own}


def variable_name(program: TaskProgram, name: str) -> str:
    """Return what a message calls a variable that the program gets, from itself or from the main program."""
    return program.setting_name(name) if name in program.variables else name


def _all_variables(task: TaskSpec, program: TaskProgram, from_outside: Mapping[str, str]) -> dict[str, str]:
    """Return where the host of `DB_PORT` may be. That includes arguments, as in `env DB_HOST=x DB_PORT=1 serve`."""
    main = main_program(task.container_spec)
    words = main.words if program.kind is ProgramKind.HEALTH_CHECK else program.words
    return {**from_outside, **main.variables, **program.variables, **leading_assignments(words)}


def _variables_with_other_host(task: TaskSpec, program: TaskProgram, new_ports: NewPorts) -> Iterator[str]:
    """Yield the main program's variables that need another port in a step or hook, as when it sets its own DB_HOST."""
    main = main_program(task.container_spec)
    replace_for_main = partial(with_ports_replaced, new_ports, _all_variables(task, main, {}))
    replace_for_program = partial(with_ports_replaced, new_ports, _all_variables(task, program, {}))
    for name, value in main.variables.items():
        if name in program.variables or "{{" in value:  # only the main program's templates are expanded
            continue
        entry = replace_for_program(f"{name}={value}")
        if entry != replace_for_main(f"{name}={value}"):
            yield entry


def _new_ports(caller: TaskSpec, changes: Sequence[MovedPort]) -> NewPorts:
    new_ports = {}
    for change in changes:
        for host in reachable_host_names(change, caller):
            new_ports[host.lower(), change.old] = change.new
    return new_ports


def _built_in_check_with_new_ports(spec: ServiceSpec, changes: Sequence[MovedPort]) -> tuple[str, ...]:
    """Return the words of a `tcp` or `http` health check with the service's ports replaced, or () for other checks."""
    check = spec.task_template.container_spec.healthcheck
    assert check is not None
    targets = {port.target_port for port in spec.endpoint_spec.ports}
    new_by_old = {
        change.old: change.new for change in changes if change.service == spec.name and change.old not in targets
    }
    match check.test:
        case (CheckKind.TCP, port) if port.isdecimal():
            return (str(new_by_old.get(int(port), port)),)
        case (CheckKind.HTTP, url):
            new_ports = {(host, old): new_by_old[old] for host in LOCAL_HOSTS for old in new_by_old}
            return (with_ports_replaced(new_ports, {}, url),)
    return ()


def reachable_host_names(change: MovedPort, caller: TaskSpec) -> tuple[str, ...]:
    """Return the host names under which `caller` reaches the published port."""
    if uses_host_network(caller):
        return (*LOCAL_HOSTS, change.service)
    return ENGINE_HOSTS if change.is_container else (*ENGINE_HOSTS, change.service)


def uses_host_network(task: TaskSpec) -> bool:
    return not task.is_container or task.container_spec.network_mode == "host"
