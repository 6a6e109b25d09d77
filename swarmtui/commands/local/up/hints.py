"""Notices a virtual environment that the project needs, and that is not active in the user's shell."""

import os
import shlex
import sys
from collections.abc import Mapping
from pathlib import Path

from swarmtui.agent.task.programs import find_changed_programs, lasting_path
from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.apply.outdated_processes import read_running_processes
from swarmtui.commands.local.up.create import Deployment
from swarmtui.commands.workspace.selection.variables import read_dot_env
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.prose import join_names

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
        if users := _users_of(programs, services, base, path):
            problem = f"{name} is not activated, so its Python and packages are not used by {join_names(users)}"
            return f"{problem}; run: {_activation(programs)} && swarmtui up"
    return ""


def check_virtual_environment(context: Context, deployment: Deployment, tables: TableSnapshot) -> None:
    """Raise CommandFailed if `up` would restart a running process without its virtual environment."""
    project = deployment.project
    shell = context.place.environment
    if shell.get("VIRTUAL_ENV"):
        return
    services = {name: spec for name, spec in project.services.items() if not spec.task_template.is_container}
    base = project.env_file.parent
    path = lasting_path({**shell, **read_dot_env(base, shell)[0]}) if services else ""
    for task, inherited in read_running_processes(context.cluster, tables.tasks):
        if task.service_name not in services:
            continue
        for programs in inherited.path.split(os.pathsep):
            is_lost = programs not in path.split(os.pathsep) and os.path.isfile(os.path.join(programs, "../pyvenv.cfg"))
            if is_lost and (users := _users_of(programs, services, base, path)):
                problem = f"this shell lacks the virtual environment of {join_names(users)}, so nothing was changed"
                command = deployment.options.typed.with_options()
                raise CommandFailed(problem, advice=f"run: {_activation(programs)} && {command}")
    if note := inactive_venv_note(project.base, project.services, shell):
        context.out.show(Note(note))


def _users_of(programs: str, services: Mapping[str, ServiceSpec], base: Path, path: str) -> list[str]:
    """Name the services that run another program if this directory is put in front of `path`."""
    # Tasks fall back to swarmtui's own virtual environment, which may also be the project's.
    fallback = os.path.realpath(os.path.dirname(sys.executable))
    return list(find_changed_programs(services, base, f"{path}:{fallback}", f"{programs}:{path}"))


def _activation(programs: str) -> str:
    return f"source {shlex.quote(os.path.join(programs, 'activate'))}"
