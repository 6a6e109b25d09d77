"""Says which services are servers. A server must listen, and must not exit, even with code 0.

A service is a server only if its file says so: it publishes a TCP port, has `$PORT` in its command, or is the `web` of
a Procfile, which that format defines as its server. No other name counts.
"""

import re
from collections.abc import Sequence

from swarmtui.objects.addresses import slot_port
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import PortConfig, TaskSpec

PROCFILE_SERVER = "web"
# $PORT, ${PORT} and ${PORT:-80}, or the template that a file's reader has put in their place. Not $PORT_HTTP.
_PORT_VARIABLE = re.compile(r"\$\{?PORT\b|\{\{[^{}]*\.Task\.Port\b")


def why_server(name: str, spec: TaskSpec, ports: Sequence[PortConfig]) -> str:
    """Return what makes the service a server, as a clause for a message, or "" if it is none."""
    if any(port.protocol == "tcp" for port in ports):
        return "it publishes a port"
    if name == PROCFILE_SERVER and slot_port(spec, 1):
        return "it is the Procfile's server"
    if has_port_in_command(spec):
        return "its command has $PORT"
    return ""


def is_server(subject: Service | Task) -> bool:
    """Whether the service, or the version of it that the task runs, is a server."""
    if isinstance(subject, Task):
        return bool(why_server(subject.service_name, subject.spec, subject.ports))
    return bool(why_server(subject.name, subject.spec.task_template, subject.spec.endpoint_spec.ports))


def is_procfile_server(name: str, spec: TaskSpec) -> bool:
    """Whether it is a Procfile's line that is meant to serve. Every line gets a `PORT`, which it may ignore."""
    return bool(slot_port(spec, 1) and why_server(name, spec, ports=()))


def may_ignore_port(spec: TaskSpec) -> bool:
    """Whether it is a Procfile's line whose command lacks `$PORT`, so that it may listen on any other."""
    return bool(slot_port(spec, 1)) and not has_port_in_command(spec)


def has_port_in_command(spec: TaskSpec) -> bool:
    return any(map(_PORT_VARIABLE.search, spec.container_spec.args))
