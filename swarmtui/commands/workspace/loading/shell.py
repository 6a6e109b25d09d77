"""Passes the shell of an `up` on to the cluster's processes (`markers.given.private`), unless `.env` overrides it."""

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.place import Place
from swarmtui.commands.workspace.loading.inherited import inherited_variables, without_hidden_variables
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.commands.workspace.selection.variables import read_dot_env
from swarmtui.datadir.host_info import host_environment
from swarmtui.datadir.markers.given.private import forget_values, read_saved_shell, save_shell
from swarmtui.datadir.markers.given.withheld import withheld_names
from swarmtui.objects.file_labels import reads_dot_env
from swarmtui.objects.session_variables import is_session_variable
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.prose import join_names
lazy from swarmtui.commands.framework.machine_api import Machine


def save_first_shell(place: Place, machine: Machine, project: LoadedProject) -> None:
    """Save the shell that starts the cluster. If that fails, the processes still inherit it through the host."""
    cluster_id = machine.manifest(project.directory).id
    try:
        save_shell(project.directory, cluster_id, _without_secrets(project, place.environment))
    except OSError:
        forget_values(project.directory, cluster_id)


def replace_saved_shell(place: Place, machine: Machine, project: LoadedProject) -> None:
    """Give a running cluster this shell. Raises CommandFailed if its processes would keep other values."""
    directory = project.directory
    shell = place.environment
    try:
        save_shell(directory, machine.manifest(directory).id, _without_secrets(project, shell))
    except OSError as error:
        current = shell_of_cluster(machine, directory)
        names = {*shell, *current} - withheld_names(directory)
        if any(shell.get(name) != current.get(name) and not is_session_variable(name) for name in names):
            problem = f"cannot pass this shell's variables to the running cluster: {error}"
            raise CommandFailed(problem, advice="stop it first: swarmtui down") from None


def _without_secrets(project: LoadedProject, shell: Mapping[str, str]) -> dict[str, str]:
    """Leave out the variables that hold secrets. One stays if `.env` builds another value from it."""
    variables = dict(shell)
    file = project.file
    directory = project.env_file.parent
    for name in withheld_names(project.directory).intersection(shell):
        del variables[name]
        if file is None:
            continue
        with_secret = inherited_variables(file, directory, {**variables, name: shell[name]})
        with_secret.pop(name, None)
        if with_secret != inherited_variables(file, directory, variables):
            variables[name] = shell[name]
    return variables


def shell_of_cluster(machine: Machine, directory: Path) -> Mapping[str, str]:
    """Return the variables from which a running cluster's processes start, or none if they cannot be read."""
    return read_saved_shell(directory, machine.manifest(directory).id) or host_environment(directory)


def describe_overridden_variables(
    place: Place, project: LoadedProject, specs: Iterable[ServiceSpec], replaced_names: Collection[str] = ()
) -> str:
    """Name the shell's variables to which `.env` gives these services another value. `run -e` has `replaced_names`."""
    readers = list(filter(reads_dot_env, specs))
    if project.file is None or not readers:
        return ""
    shell = place.environment
    dot_env = without_hidden_variables(project.file, read_dot_env(project.env_file.parent, shell)[0])
    differing = {name for name, value in dot_env.items() if shell.get(name, value) != value}.difference(replaced_names)
    inherited = (name for name in differing if not all(_sets(spec, name) for spec in readers))
    if names := sorted(name for name in inherited if not is_session_variable(name)):
        line = f"{names[0]}=${{{names[0]}:-DEFAULT}}"
        return f".env overrides this shell's {join_names(names)}; to let the shell win, write: {line}"
    return ""


def _sets(spec: ServiceSpec, name: str) -> bool:
    return any(entry.startswith(f"{name}=") for entry in spec.task_template.container_spec.env)
