"""Finds the troubles of services' ports, in what the host has seen of them."""

from collections.abc import Iterable, Iterator

from swarmtui.health.port_advice import other_port_choices, variable_step
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.objects.addresses import join_address, slot_port
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.records import Service, Task
from swarmtui.objects.servers import has_port_in_command, is_procfile_server
from swarmtui.wire.host_calls import HostReport, PublishedPort, SilentPort

LISTEN_TIMEOUT_S = 10.0  # for a new task to start listening
RELOAD_S = 5.0  # a server may close its port for this long, as when it reloads
ACCEPT_TIMEOUT_S = 10.0  # a busy server may leave a caller in its queue for this long


def port_trouble_text(port: PublishedPort) -> str:
    """Format a port's problem, as in `port 8080 of web is not listening: Address already in use`."""
    if port.listening:
        return f"port {port.port} of {port.service}: {port.trouble}"
    return f"port {port.port} of {port.service} is not listening: {port.trouble}"


def unbound_port_troubles(report: HostReport, services: Iterable[Service]) -> list[Trouble]:
    """Return a trouble for each published TCP port on which the host cannot listen."""
    wanted = (service for service in services if not service.wants_none)  # the host may not have seen that yet
    published = ((service, port) for service in wanted for port in service.spec.endpoint_spec.ports)
    owners = {(service.name, port.published_port): service for service, port in published if port.protocol == "tcp"}
    troubles = []
    for port in report.published:
        service = owners.get((port.service, port.port))
        if service is not None and port.trouble and not port.listening:
            step = variable_step(port.service, port.port, port.callers_without_address)
            advice = f"free it; {other_port_choices(can_move=is_from_project(service), first_step=step)}"
            troubles.append(Trouble(port.service, TroubleKind.UNREACHABLE, port_trouble_text(port), advice))
    return troubles


def port_troubles(report: HostReport, service: Service) -> list[Trouble]:
    """Return all troubles of the service's ports. Of those that do not answer, only the first is reported."""
    unanswered = list(_unanswered_ports(report, service.name))
    return [*unbound_port_troubles(report, [service]), *_unforwarded_port_troubles(report, service), *unanswered[:1]]


def troubled_port(report: HostReport, service_name: str) -> int:
    """Return the port of the service's tasks that `port_troubles` names, or 0."""
    return next((trouble.port for trouble in _unanswered_ports(report, service_name)), 0)


def unanswering_task_ids(report: HostReport, tasks: Iterable[Task]) -> set[str]:
    """Return those of the tasks that make their service NOT ANSWERING."""
    failing_ids = {ports.task_id for ports in report.task_ports or () if ports.is_failing}
    task_ids = set()
    for task in tasks:
        if task.id in failing_ids:
            troubles = _unanswered_ports(report, task.service_name)
            if any(trouble.kind is TroubleKind.NOT_ANSWERING for trouble in troubles):
                task_ids.add(task.id)
    return task_ids


def _unanswered_ports(report: HostReport, name: str) -> Iterator[Trouble]:
    for port in report.published:
        if port.service == name and port.listening and port.trouble:
            text = port_trouble_text(port)
            yield Trouble(name, TroubleKind.NOT_ANSWERING, text, f"see: swarmtui logs {name}", port=port.refusing_port)
    for silent in report.silent_ports:
        if silent.service == name:
            yield silent_port_trouble(silent)


def _unforwarded_port_troubles(report: HostReport, service: Service) -> Iterator[Trouble]:
    """The host forwards only TCP, so a port of another protocol works only if the program binds it itself."""
    configs = service.spec.endpoint_spec.ports
    numbers = {port.published_port for port in configs if port.protocol != "tcp" and not is_bound_directly(port)}
    for port in report.published:
        if port.service == service.name and port.port in numbers and port.trouble:
            advice = "have the program listen on that port itself"
            yield Trouble(port.service, TroubleKind.UNREACHABLE, port_trouble_text(port), advice)


def silent_port_trouble(silent: SilentPort) -> Trouble:
    name = silent.service
    if silent.holder:
        text = f"port {silent.port} of {silent.task} is taken by {silent.holder}"
        advice = f"free it and restart {name}, or use another one and change every address that has the old one"
        return Trouble(name, TroubleKind.UNREACHABLE, text, advice, port=silent.port)
    text = f"nothing is listening on port {silent.port} of {silent.task}"
    if silent.is_assigned:
        text = f"nothing is listening on $PORT ({silent.port}) of {silent.task}: the program must listen there"
    elif silent.unreachable_address:
        text = describe_unreachable_address(silent)
    elif silent.has_waiting_callers:
        text = f"callers wait on port {silent.port} of {silent.task}, as after a failed reload or at a breakpoint"
    return Trouble(name, TroubleKind.NOT_ANSWERING, text, f"see: swarmtui logs {name}", port=silent.port)


def describe_unreachable_address(silent: SilentPort) -> str:
    address = join_address(silent.unreachable_address, silent.port)
    return f"{silent.task} listens only on {address}, which its callers cannot reach: it must listen on 0.0.0.0"


def declared_ports(task: Task) -> list[int]:
    """Return the TCP ports on which the task's program is meant to listen: a Procfile's `PORT`, then its `ports`."""
    configs = [config for config in task.ports if config.protocol == "tcp"]
    if not task.spec.is_container:
        ports = [slot_port(task.spec, task.slot), *(config.target_port or task.status.port for config in configs)]
    elif task.spec.container_spec.network_mode == "host":  # the engine ignores its `ports`
        ports = []
    else:
        ports = [config.target_port for config in configs]
    return list(dict.fromkeys(filter(None, ports)))


def local_ports(task: Task) -> list[int]:
    """Return the ports of this machine that lead straight to the task's declared ports."""
    if task.spec.is_container:
        return [config.published_port for config in task.status.ports]
    return declared_ports(task)


def closed_port(task: Task) -> SilentPort:
    """Return the port to name if the task has opened none of its declared ports."""
    if has_assigned_port(task):
        return SilentPort(task.service_name, task.name, task.status.port, is_assigned=True)
    return SilentPort(task.service_name, task.name, declared_ports(task)[0])


def is_published(task: Task, port: int) -> bool:
    """Whether a published port leads to this fixed port of the task."""
    return any(config.target_port == port for config in task.ports)


def has_assigned_port(task: Task) -> bool:
    """Whether a published port leads to the `$PORT` that was chosen for the task, as with `8000:auto`."""
    return any(config.protocol == "tcp" and not config.target_port for config in task.ports)


def must_listen(task: Task) -> bool:
    """Whether the file shows that the task needs one of its ports. Any other port may be a debugger's."""
    if has_assigned_port(task):
        return True
    procfile_port = slot_port(task.spec, task.slot)
    may_ignore_port = bool(procfile_port) and not is_published(task, procfile_port)
    return has_port_in_command(task.spec) and not may_ignore_port


def must_listen_somewhere(task: Task) -> bool:
    """Whether the task is a Procfile's server, which may ignore its `PORT`, but must then listen elsewhere."""
    return is_procfile_server(task.service_name, task.spec)


def can_use_nat(task: Task) -> bool:
    """Whether the task is a container that may change its own firewall rules."""
    options = task.spec.container_spec.engine_options
    capabilities = {name.upper().removeprefix("CAP_") for name in options.get("HostConfig.CapAdd") or ()}
    return bool(options.get("HostConfig.Privileged") or capabilities & {"NET_ADMIN", "ALL"})


def needs_taken_port(task: Task, port: int, *, listens_elsewhere: bool) -> bool:
    """Whether it is a trouble that another program holds this port. A program may ignore a Procfile's `PORT`."""
    is_servers_port = must_listen_somewhere(task) and port == slot_port(task.spec, task.slot)
    return is_published(task, port) or (is_servers_port and not listens_elsewhere)
