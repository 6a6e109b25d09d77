"""Decides whether a server's closed port means that it does not work.

A passing health check excuses a closed port, because that may be a debugger's. It does not if the file shows that the
port is needed: it is `auto`, the command has `$PORT`, the service is a Procfile's `web`, or another service depends
on it.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from swarmtui.health.ports.troubles import must_listen, must_listen_somewhere, silent_port_trouble
from swarmtui.health.troubles import Trouble
from swarmtui.objects.records import Service, Task
from swarmtui.objects.servers import is_server
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.wire.host_calls import HostReport


def closed_port_trouble(task: Task, services: Iterable[Service], host: HostReport) -> Trouble | None:
    """Return a trouble if the task is a running server that does not listen, and has no excuse."""
    if task.job_iteration or not is_running(task) or not is_server(task):
        return None
    missing = next((ports.missing for ports in host.task_ports or () if ports.task_id == task.id), None)
    if missing is None:
        return None
    trouble = silent_port_trouble(missing)
    if must_listen(task) or must_listen_somewhere(task):
        return trouble
    name = task.service_name
    if _has_dependents(name, services):
        cure = f"remove it from the ports of {name}"
    elif task.status.health == "healthy":
        return None
    else:
        cure = f"give {name} a health check"
    return replace(trouble, see=f"{trouble.see}, or if that port may stay closed, {cure}")


def _has_dependents(name: str, services: Iterable[Service]) -> bool:
    wanted = (service for service in services if not service.wants_none)
    return any(dependency.service == name for service in wanted for dependency in service.awaited)
