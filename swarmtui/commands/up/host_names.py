"""Suggests an `/etc/hosts` line for services that processes address by name, as in `redis://redis:6379`.

It reads only that file and makes no DNS queries.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from swarmtui.objects.specs import ServiceSpec

HOSTS = Path("/etc/hosts")
_HOST_BEFORE_PORT = re.compile(r"(?<![\w.-])([\w.-]+)(?=:\d)")


def hosts_hint(services: Mapping[str, ServiceSpec], hosts: Path = HOSTS) -> str:
    """Return a hint with the line to add to `/etc/hosts`, or "" if all names resolve."""
    missing = sorted(_addressed_services(services) - _read_host_names(hosts))
    if not missing:
        return ""
    verb = "is" if len(missing) == 1 else "are"
    line = f"127.0.0.1 {' '.join(missing)}"
    return f"{', '.join(missing)} {verb} addressed by name; to resolve to this machine, run: echo '{line}' | sudo tee -a {HOSTS}"


def _addressed_services(services: Mapping[str, ServiceSpec]) -> set[str]:
    """Return the services that appear as `name:port` in another service's command or environment."""
    found: set[str] = set()
    for name, spec in services.items():
        if spec.task_template.is_container:
            continue  # containers resolve service names through the engine
        container = spec.task_template.container_spec
        found |= {host for host in _host_names_in((*container.args, *container.env)) if host != name}
    return found & services.keys()


def _host_names_in(texts: Iterable[str]) -> set[str]:
    return {name for text in texts for name in _HOST_BEFORE_PORT.findall(text)}


def _read_host_names(hosts: Path) -> set[str]:
    try:
        lines = hosts.read_text(errors="replace").splitlines()
    except OSError:
        return set()
    return {name for line in lines for name in line.partition("#")[0].split()[1:]}
