"""Finds the services that another checkout of the repository runs too, on a network that both join.

A network with a `name`, or an external one, is the same in every checkout. A service's name then resolves to the
containers of all of them, so that connections to `db` are spread over their databases. That is refused if a
service on the network depends on `db`. Otherwise it gets a warning, as with two `web` behind a proxy.
"""

import os
from collections.abc import Collection, Iterable, Mapping
from functools import partial
from pathlib import Path

from swarmtui.agent.containers.data_uses import read_run
from swarmtui.commands.cluster.resources.declared_volumes import ask_engine
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.ports.problems import PortProblem
from swarmtui.commands.local.ports.taken.port import dependents_of
from swarmtui.commands.workspace.loading.all_services import all_services
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import COMPOSE_ONE_OFF, COMPOSE_SERVICE, NODE, SERVICE
from swarmtui.objects.networks import BUILT_IN_NETWORKS, NetworkSpec
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.git import place_in_repository
from swarmtui.util.prose import join_names


async def describe_shared_networks(place: Place, project: LoadedProject) -> list[str]:
    """Return a warning for each network and other checkout."""
    assert project.file is not None
    service_names = {*project.services, *project.file.inactive_services}
    shared = await _find_shared(place, project, project.services.values(), service_names)
    return [str(_describe(network, directory, sorted(names))) for network, directory, names in shared]


async def find_doubled_dependencies(
    place: Place, project: LoadedProject, started: Mapping[str, ServiceSpec]
) -> list[tuple[str, PortProblem]]:
    """Return those of the `started` services whose dependents, in either checkout, would reach both containers."""
    doubled = []
    for network, directory, names in await _find_shared(place, project, started.values(), started):
        on_network = [spec for spec in all_services(project) if _joins(spec, network)]
        needed = (name for name in sorted(names) if _joins(started[name], network) and dependents_of(name, on_network))
        doubled += [(name, _describe(network, directory, [name])) for name in needed]
    return doubled


async def _find_shared(
    place: Place, project: LoadedProject, services: Iterable[ServiceSpec], names: Collection[str]
) -> list[tuple[NetworkSpec, str, set[str]]]:
    """Return each of the services' networks, with another checkout's directory and which of `names` it runs there."""
    shared = []
    for network in _networks_with_fixed_name(services):
        names_by_directory = await ask_engine(place, partial(_services_on_network, network.name, names))
        for directory, found in (names_by_directory or {}).items():
            if _is_other_checkout(directory, project):
                shared.append((network, directory, found))
    return shared


def _joins(spec: ServiceSpec, network: NetworkSpec) -> bool:
    return any(other.name == network.name for other in _networks_with_fixed_name([spec]))


def _networks_with_fixed_name(services: Iterable[ServiceSpec]) -> list[NetworkSpec]:
    containers = (spec.task_template.container_spec for spec in services if spec.task_template.is_container)
    networks = (attachment.network for container in containers for attachment in container.attachments)
    by_name = {network.name: network for network in networks}
    return [network for name, network in by_name.items() if name and name not in BUILT_IN_NETWORKS]


async def _services_on_network(network: str, service_names: Collection[str], engine: Engine) -> dict[str, set[str]]:
    """Return those of the named services that have a running container there, by their project's directory."""
    names_by_directory: dict[str, set[str]] = {}
    for container in await engine.list_containers({}, network=(network,), status=("running",)):
        labels = container.get("Labels") or {}
        name = _service_of(labels)
        directory = read_run(labels).directory
        if directory and name in service_names:
            names_by_directory.setdefault(directory, set()).add(name)
    return names_by_directory


def _service_of(labels: Mapping[str, str]) -> str:
    """Return "" for a container of `run`, ours or Compose's, because its service's name does not resolve to it."""
    if labels.get(NODE) == "" or labels.get(COMPOSE_ONE_OFF) == "True":
        return ""
    return labels.get(SERVICE) or labels.get(COMPOSE_SERVICE, "")


def _is_other_checkout(directory: str, project: LoadedProject) -> bool:
    assert project.file is not None
    own_directory = os.path.realpath(project.directory / project.file.base_directory)
    if directory == own_directory or not os.path.isdir(directory):
        return False
    place = place_in_repository(Path(own_directory))
    return bool(place) and place_in_repository(Path(directory)) == place


def _describe(network: NetworkSpec, directory: str, names: list[str]) -> PortProblem:
    problem = (
        f"the other checkout in {directory} runs {join_names(names)} on the network {network.name}, "
        f"so a connection to {' or '.join(names)} may reach the wrong checkout"
    )
    keys = "`external` and any `name`" if network.external else "`name`"
    remedy = f"to give each checkout its own network, remove {keys} from the network {network.key} in the file"
    return PortProblem(problem, remedy)
