"""Services that others call by name, as `redis://redis:6379`: in Compose such names lead to containers, here to this machine if
`/etc/hosts` says so. No name is asked of anybody: only that file is read."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from swarmtui.objects.specs import ServiceSpec

HOSTS = Path("/etc/hosts")
_CALLED = re.compile(r"(?<![\w.-])([\w.-]+)(?=:\d)")


def hosts_line(services: Mapping[str, ServiceSpec], hosts: Path = HOSTS) -> str:
    """The sentence with the line that is missing; "" if none is."""
    missing = sorted(_called(services) - _known(hosts))
    if not missing:
        return ""
    verb = "is" if len(missing) == 1 else "are"
    line = f"127.0.0.1 {' '.join(missing)}"
    return f"{', '.join(missing)} {verb} called by name; so that this leads here: echo '{line}' | sudo tee -a {HOSTS}"


def _called(services: Mapping[str, ServiceSpec]) -> set[str]:
    """The services that the command or the variables of another one name with a port."""
    found: set[str] = set()
    for name, spec in services.items():
        if spec.task_template.is_container:
            continue  # they find one another by themselves
        container = spec.task_template.container_spec
        found |= {called for called in _names_in((*container.args, *container.env)) if called != name}
    return found & services.keys()


def _names_in(texts: Iterable[str]) -> set[str]:
    return {name for text in texts for name in _CALLED.findall(text)}


def _known(hosts: Path) -> set[str]:
    try:
        lines = hosts.read_text(errors="replace").splitlines()
    except OSError:
        return set()
    return {name for line in lines for name in line.partition("#")[0].split()[1:]}
