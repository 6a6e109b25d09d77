"""The reasons for which `up` and `run` refuse to start, because a service would reach another server than its own.

Each is one cause and one remedy, which ends with a command or a line to paste.
"""

import os
import shlex
from collections.abc import Iterable

from msgspec import Struct

from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.taken.port import dependents_of
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.objects.moved_ports.table import settings_with_local_ports, uses_host_network
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.git import in_main_worktree


class PortProblem(Struct, frozen=True):
    cause: str
    remedy: str
    advises_free_ports: bool = False  # the remedy is `--free-ports`, or ends with it

    def __str__(self) -> str:
        return f"{self.cause}; {self.remedy}"


def join_problems(problems: Iterable[PortProblem], plain_free_ports: str) -> PortProblem:
    """Return one line for each remedy, with its first cause. Those that advise `--free-ports` come last.

    `plain_free_ports` is the remedy that advises nothing else. It is left out if another one ends with it.
    """
    by_remedy: dict[str, PortProblem] = {}
    for problem in problems:
        by_remedy.setdefault(problem.remedy, problem)
    if any(problem.advises_free_ports and problem.remedy != plain_free_ports for problem in by_remedy.values()):
        by_remedy.pop(plain_free_ports, None)
    *earlier, last = sorted(by_remedy.values(), key=lambda problem: problem.advises_free_ports)
    return PortProblem("\n".join([*map(str, earlier), last.cause]), last.remedy)


def missing_env_file(place: Place, project: LoadedProject) -> PortProblem | None:
    """Git copies no ignored file into a worktree, and without `.env` its programs fall back on their default ports."""
    env_file = project.env_file
    main_worktree = None if os.path.lexists(env_file) else in_main_worktree(env_file.parent)
    if main_worktree is None or not (main_worktree / env_file.name).is_file():
        return None
    paths = (main_worktree / env_file.name, env_file)
    words = (shlex.quote(os.path.relpath(path, place.working_directory)) for path in paths)
    cause = f"this worktree lacks the {env_file.name} of the main checkout, so its programs may use that one's servers"
    return PortProblem(cause, f"copy it with: cp {' '.join(words)}")


def describe_dependents(name: str, port: int, services: Iterable[ServiceSpec]) -> str:
    """Say what it means for the dependents of the service `name` that another cluster holds its port."""
    dependents = dependents_of(name, services)
    if callers := [spec for spec in dependents if _may_use_published_port(spec, port)]:
        return f"{callers[-1].name} would connect to that cluster"
    return f"{dependents[-1].name} depends on {name}"


def _may_use_published_port(spec: ServiceSpec, port: int) -> bool:
    """A container reaches its dependencies through its own network, unless a setting leads it to this machine."""
    return uses_host_network(spec.task_template) or any(
        found == port for found, _ in settings_with_local_ports(spec, {})
    )
