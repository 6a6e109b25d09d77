"""The table of a cluster's moved ports, and how the addresses in a service's settings follow it.

`up --free-ports` and temporary clusters give a project's ports new numbers (`commands.ports`). An address that
still had the old number would lead to another run of the project, and to its data.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial

import attrs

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
from swarmtui.objects.specs import PORT_MAX, ServiceSpec, TaskSpec
from swarmtui.objects.stacks import stack_of


@attrs.frozen
class PortChange:
    """A port that has a new number, which addresses must follow."""

    service: str
    old: int
    new: int
    protocol: str = "tcp"
    is_container: bool = False  # of the service


@attrs.frozen
class PortTable:
    """The new numbers of a project's ports.

    `numbers` has those of each port that the project has ever had, under a key from `commands.ports.choose`.
    They are consecutive, and only a Procfile's line has more than one.
    """

    numbers: Mapping[str, tuple[int, ...]] = {}
    changes: tuple[PortChange, ...] = ()
    cluster_id: str = ""

    @property
    def tcp_changes(self) -> list[PortChange]:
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
        replace_ports = partial(with_ports_replaced, _new_ports(task, self.changes), _all_variables(task, variables))
        return {name: replace_ports(f"{name}={value}").partition("=")[2] for name, value in variables.items()}


NO_MOVED_PORTS = PortTable()


def with_new_addresses(spec: ServiceSpec, changes: Sequence[PortChange], inherited: Mapping[str, str]) -> ServiceSpec:
    """Return the service with the new ports in its command, variables and health check.

    `inherited` are the variables that a process gets from the shell and `.env`. They only tell the host of a variable
    such as `DB_PORT`.
    """
    task = spec.task_template
    container = task.container_spec
    variables = _all_variables(task, {} if task.is_container else inherited)
    new_ports = _new_ports(task, changes)
    replace_in_command = partial(with_ports_replaced_in_command, new_ports, variables)
    check = container.healthcheck
    if check is not None:
        test = _health_check_with_new_ports(spec, check.test, changes) or tuple(map(replace_in_command, check.test))
        check = attrs.evolve(check, test=test)
    container = attrs.evolve(
        container,
        args=tuple(map(replace_in_command, container.args)),
        command=tuple(map(replace_in_command, container.command)),
        env=tuple(with_ports_replaced(new_ports, variables, entry) for entry in container.env),
        healthcheck=check,
    )
    return with_container(spec, container)


def settings_with_local_ports(spec: ServiceSpec, inherited: Mapping[str, str]) -> Iterator[tuple[int, str]]:
    """Yield this machine's ports in the service's variables and command, each with the setting that has it."""
    task = spec.task_template
    container = task.container_spec
    variables = task_variables(task, inherited)
    texts = [(name, f"{name}={value}") for name, value in variables.items()]
    texts += [("the command", word) for word in (*container.command, *container.args)]
    local_hosts = LOCAL_HOSTS if uses_host_network(task) else ENGINE_HOSTS
    for setting, text in texts:
        for host, port in addresses_in(text, variables):
            if host in local_hosts and 0 < port <= PORT_MAX:
                yield port, setting


def settings_kept_by_address(task: TaskSpec, variables: Mapping[str, str], change: PortChange) -> Iterator[str]:
    """Name the settings whose DB_PORT would have got the new port, if DB_ADDRESS did not seem to be another machine."""
    is_kept = partial(is_kept_by_address, _new_ports(task, [change]), _all_variables(task, variables))
    yield from (name for name, value in variables.items() if name.endswith("PORT") and is_kept(f"{name}={value}"))
    if any(map(is_kept, (*task.container_spec.command, *task.container_spec.args))):
        yield "the command"


def task_variables(task: TaskSpec, inherited: Mapping[str, str]) -> dict[str, str]:
    """Return the task's variables. A container inherits none."""
    own = _by_name(task.container_spec.env)
    return own if task.is_container else {**inherited, **own}


def _all_variables(task: TaskSpec, from_outside: Mapping[str, str]) -> dict[str, str]:
    """Return where the host of `DB_PORT` may be. That includes arguments, as in `env DB_HOST=x DB_PORT=1 serve`."""
    container = task.container_spec
    return {**from_outside, **_by_name(container.env), **leading_assignments(container.args)}


def _by_name(entries: Iterable[str]) -> dict[str, str]:
    return {name: value for name, _, value in (entry.partition("=") for entry in entries)}


def _new_ports(caller: TaskSpec, changes: Sequence[PortChange]) -> NewPorts:
    new_ports = {}
    for change in changes:
        for host in reachable_host_names(change, caller):
            new_ports[host.lower(), change.old] = change.new
    return new_ports


def _health_check_with_new_ports(
    spec: ServiceSpec, test: tuple[str, ...], changes: Sequence[PortChange]
) -> tuple[str, ...]:
    """Return a `tcp` or `http` health check with the service's ports replaced, or () for other checks."""
    targets = {port.target_port for port in spec.endpoint_spec.ports}
    new_by_old = {
        change.old: change.new for change in changes if change.service == spec.name and change.old not in targets
    }
    match test:
        case (CheckKind.TCP, port) if port.isdecimal():
            return CheckKind.TCP, str(new_by_old.get(int(port), port))
        case (CheckKind.HTTP, url):
            new_ports = {(host, old): new_by_old[old] for host in LOCAL_HOSTS for old in new_by_old}
            return CheckKind.HTTP, with_ports_replaced(new_ports, {}, url)
    return ()


def reachable_host_names(change: PortChange, caller: TaskSpec) -> tuple[str, ...]:
    """Return the host names under which `caller` reaches the published port."""
    if uses_host_network(caller):
        return (*LOCAL_HOSTS, change.service)
    return ENGINE_HOSTS if change.is_container else (*ENGINE_HOSTS, change.service)


def uses_host_network(task: TaskSpec) -> bool:
    return not task.is_container or task.container_spec.network_mode == "host"
