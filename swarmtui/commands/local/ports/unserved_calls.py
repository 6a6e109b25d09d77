"""Refuses a process that names a service at which it would not arrive (`objects.service_calls`), with what to add."""

import json
from collections.abc import Iterable, Mapping

from swarmtui.commands.local.ports.problems import PortProblem
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.objects.addresses import LOOPBACK
from swarmtui.objects.service_calls import PRIVATE_HOST, CallKind, ServiceCall, describe_unsafe_call, find_unsafe_call
from swarmtui.objects.specs import PORT_MAX, ServiceSpec
from swarmtui.project.file_text import is_yaml
lazy from swarmtui.commands.framework.machine_api import Machine

OTHER_PORT_OFFSET = 10_000  # 5432 becomes 15432, as people write it


def find_unserved_call(machine: Machine, project: LoadedProject, callers: Iterable[ServiceSpec]) -> PortProblem | None:
    def has_other_server(port: int) -> bool:
        if not machine.has_listener_at(PRIVATE_HOST, port):
            return False
        return not machine.find_port_holder(port, PRIVATE_HOST).belongs_to(project.directory)

    for spec in callers:
        if call := find_unsafe_call(spec.task_template.container_spec, has_other_server):
            is_compose = any(is_yaml(path.name) for path in project.paths)
            called = project.services.get(call.service)
            ports = called.endpoint_spec.ports if called is not None else ()
            is_published = any(port.published_port == call.port for port in ports)
            remedy = _describe_remedy(spec.name, call, is_compose=is_compose, is_published=is_published)
            return PortProblem(describe_unsafe_call(spec.name, call), remedy)
    return None


def _describe_remedy(name: str, call: ServiceCall, *, is_compose: bool, is_published: bool) -> str:
    """Compose must still be able to run the file, so an address of this machine goes under `x-swarmtui`."""
    port = call.port or "NUMBER"
    if call.kind is CallKind.UNDECLARED_PORT:
        if is_compose:
            return f'add to {call.service}: ports: ["{port}"]'
        return f"write {LOOPBACK} instead of {call.service} there"
    if call.kind is CallKind.PORT_MOVED:
        other_port = call.port + OTHER_PORT_OFFSET if call.port + OTHER_PORT_OFFSET <= PORT_MAX else call.port - 1
        variables = {call.setting: LOOPBACK, call.port_variable: str(other_port)}
        lines = _lines_to_add(name, call.service, f"{other_port}:{port}", variables, is_compose)
        return f"stop that server, or if {name} does read {call.port_variable}, add:\n{lines}"
    if not call.port_variable:
        return f"add its port there, as in: port={port}"
    port_line = f"{call.port_variable}: {port}" if is_compose else f'{call.port_variable} = "{port}"'
    ports = "" if is_published else f"{port}:{port}"
    lines = _lines_to_add(name, call.service, ports, {call.setting: LOOPBACK}, is_compose)
    return f"if it reads {call.port_variable}, add to its environment: {port_line}\notherwise add:\n{lines}"


def _lines_to_add(caller: str, called: str, ports: str, variables: Mapping[str, str], is_compose: bool) -> str:
    if is_compose:
        to_called = f'  to {called}: ports: ["{ports}"]'
        to_caller = f"  to the x-swarmtui of {caller}: environment: {json.dumps(variables)}"
    else:
        values = ", ".join(f'{name} = "{value}"' for name, value in variables.items())
        to_called = f'  to {called}: ports = ["{ports}"]'
        to_caller = f"  to the environment of {caller}: {values}"
    return f"{to_called}\n{to_caller}" if ports else to_caller
