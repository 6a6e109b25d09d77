"""Advice about the user's shell and machine that `up` prints: an inactive virtual environment, and `/etc/hosts`."""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

from swarmtui.agent.task.programs import find_changed_programs
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.tables import join_names

HOSTS = Path("/etc/hosts")
_HOST_BEFORE_PORT = re.compile(r"(?<![\w.-])([\w.-]+)(?=:\d)")
_HOST_OF_URL = re.compile(r"\w://([\w.-]+)")
_URL_CREDENTIALS = re.compile(r"://[^\s/?#]*@")
VENV_NAMES = (".venv", "venv")


def inactive_venv_note(base: Path, services: Mapping[str, ServiceSpec], shell: Mapping[str, str]) -> str:
    """Return a warning if activating the project's virtual environment would change a service's command, or ""."""
    if shell.get("VIRTUAL_ENV"):  # the user has already activated an environment
        return ""
    path = shell.get("PATH", os.defpath)
    for name in VENV_NAMES:
        programs = os.path.realpath(base / name / "bin")
        if programs in map(os.path.realpath, path.split(os.pathsep)):
            return ""
        # Tasks fall back to swarmtui's own virtual environment, which may also be the project's.
        fallback = os.path.realpath(os.path.dirname(sys.executable))
        if affected := find_changed_programs(services, f"{path}:{fallback}", f"{programs}:{path}"):
            return (
                f"{name} is not activated, so its Python and packages are not used by {join_names(list(affected))}; "
                f"run: source {shlex.quote(os.path.join(programs, 'activate'))} && swarmtui up"
            )
    return ""


def hosts_hint(services: Mapping[str, ServiceSpec], hosts: Path = HOSTS) -> str:
    """Return a hint with the line to add to `/etc/hosts`, or "" if all names resolve. Makes no DNS queries."""
    missing = sorted(_addressed_services(services) - _read_host_names(hosts))
    if not missing:
        return ""
    verb = "is" if len(missing) == 1 else "are"
    line = f"127.0.0.1 {' '.join(missing)}"
    command = f"echo '{line}' | sudo tee -a {HOSTS}"
    return f"{', '.join(missing)} {verb} addressed by name; to resolve to this machine, run: {command}"


def _addressed_services(services: Mapping[str, ServiceSpec]) -> set[str]:
    """Return the services that another service's command or environment uses as host names."""
    hosts: set[str] = set()
    for name, spec in services.items():
        if spec.task_template.is_container:
            continue  # containers resolve service names through the engine
        container = spec.task_template.container_spec
        used = _host_names_in((*container.args, *container.env)) | _values_of_host_variables(container.env)
        hosts |= used - {name}
    return hosts & services.keys()


def _host_names_in(texts: Iterable[str]) -> set[str]:
    """Return each name before a port, and the host of each URL."""
    names: set[str] = set()
    for text in texts:
        addresses = _URL_CREDENTIALS.sub("://", text)
        names.update(_HOST_BEFORE_PORT.findall(addresses), _HOST_OF_URL.findall(addresses))
    return names


def _values_of_host_variables(variables: Iterable[str]) -> set[str]:
    parts = (variable.partition("=") for variable in variables)
    return {value for name, _, value in parts if name.upper().endswith("HOST")}


def _read_host_names(hosts: Path) -> set[str]:
    try:
        lines = hosts.read_text(errors="replace").splitlines()
    except OSError:
        return set()
    return {name for line in lines for name in line.partition("#")[0].split()[1:]}
