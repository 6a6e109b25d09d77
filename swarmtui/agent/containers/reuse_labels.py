"""The labels by which a node recognizes a container that it may reuse, also after a reboot or an upgrade."""

import enum
import hashlib
import json
from collections.abc import Mapping
from pathlib import Path

from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.datadir.layout import DIRECTORY_NAME
from swarmtui.datadir.markers.recreate import container_token
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, DIRECTORY, LINK, PORTS, SETTINGS, SLOT, slot_key
from swarmtui.objects.secret_references import without_values
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec, TaskSpec, fields_for_digest
from swarmtui.objects.states import MountType, PublishMode

LINKS_NAME = "containers"  # beside the directory of the node's tasks


def links_directory(plan: ContainerPlan) -> Path:
    return plan.directory.parent.with_name(LINKS_NAME)


class Change(enum.Enum):
    """How a stopped container differs from the one that the slot's next task would get."""

    NONE = enum.auto()
    BY_USER = enum.auto()  # the service was changed, so its container is replaced
    OTHER = enum.auto()  # a mount has moved with the project, the state directory or the task


def compare_container(labels: Mapping[str, str], plan: ContainerPlan, env: TaskEnvironment) -> Change:
    """Compare a container that has these labels with the plan."""
    project = labels[DIRECTORY]
    has_project_moved = project != plan.config["Labels"][DIRECTORY]
    directory = Path(project, DIRECTORY_NAME) if has_project_moved else env.state_directory
    if labels[SETTINGS] == _digest(plan, env, directory, links_directory(plan)):
        return Change.NONE
    if has_project_moved or labels[SETTINGS] == _digest(plan, env, directory, Path(labels[LINK]).parent):
        return Change.OTHER
    return Change.BY_USER


def settings_digest(plan: ContainerPlan, env: TaskEnvironment) -> str:
    """Return a digest of what must be unchanged for a container to be reused."""
    return _digest(plan, env, env.state_directory, links_directory(plan))


def _digest(plan: ContainerPlan, env: TaskEnvironment, directory: Path, links: Path) -> str:
    """Return the digest that the plan would have with this `.swarmtui/` and this directory of links.

    Every release must compute the same digest, or an upgrade would delete the files of all containers.
    """
    task = plan.task
    template = TaskSpec(without_values(task.spec.container_spec), resources=task.spec.resources)
    spec = ServiceSpec("", task_template=template, endpoint_spec=EndpointSpec(ports=task.ports))
    templated = [plan.config.get(key) for key in ("Env", "Entrypoint", "Cmd", "WorkingDir")]
    binds = (Path(mount["Source"]) for mount in plan.config["HostConfig"]["Mounts"] if mount["Type"] == MountType.BIND)
    sources = [str(links if source.is_relative_to(plan.directory) else source) for source in binds]
    token = container_token(env.state_directory, task)
    settings = [fields_for_digest(spec), plan.image_id, templated, sources, str(directory), token]
    return hashlib.sha256(json.dumps(settings, sort_keys=True).encode()).hexdigest()


def reuse_labels(plan: ContainerPlan, settings: str, link: Path) -> dict[str, str]:
    ports = ",".join(f"{port.published_port}:{port.target_port}" for port in plan.ports)
    return {SLOT: slot_key(plan.task), SETTINGS: settings, LINK: str(link), PORTS: ports}


def labelled_ports(labels: Mapping[str, str]) -> tuple[PortConfig, ...]:
    pairs = (pair.split(":") for pair in labels.get(PORTS, "").split(",") if pair)
    return tuple(PortConfig(int(published), int(target), publish_mode=PublishMode.HOST) for published, target in pairs)


async def kept_ports(engine: Engine, env: TaskEnvironment) -> list[int]:
    """Return the ports of the cluster's reusable containers. Raises EngineAway and EngineRefused."""
    containers = await engine.list_containers({CLUSTER: env.manifest.id})
    return [port.published_port for container in containers for port in labelled_ports(container["Labels"])]
