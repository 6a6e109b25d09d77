"""The labels by which a node recognizes a container that it may reuse, also after a reboot or an upgrade."""

import hashlib
import json
from collections.abc import Mapping
from pathlib import Path

from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.datadir.markers.recreate import container_token
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, LINK, PORTS, SETTINGS, SLOT, slot_key
from swarmtui.objects.secret_references import without_values
from swarmtui.objects.specs import EndpointSpec, PortConfig, ServiceSpec, TaskSpec, fields_for_digest
from swarmtui.objects.states import MountType, PublishMode

LINKS_NAME = "containers"  # beside the directory of the node's tasks


def links_directory(plan: ContainerPlan) -> Path:
    return plan.directory.parent.with_name(LINKS_NAME)


def settings_digest(plan: ContainerPlan, env: TaskEnvironment) -> str:
    """Return a digest of what must be unchanged for a container to be reused.

    Every release must compute the same digest, or an upgrade would delete the files of all containers.
    """
    task = plan.task
    template = TaskSpec(without_values(task.spec.container_spec), resources=task.spec.resources)
    spec = ServiceSpec("", task_template=template, endpoint_spec=EndpointSpec(ports=task.ports))
    templated = [plan.config.get(key) for key in ("Env", "Entrypoint", "Cmd", "WorkingDir")]
    binds = (Path(mount["Source"]) for mount in plan.config["HostConfig"]["Mounts"] if mount["Type"] == MountType.BIND)
    sources = [str(links_directory(plan) if source.is_relative_to(plan.directory) else source) for source in binds]
    token = container_token(env.state_directory, task)
    settings = [fields_for_digest(spec), plan.image_id, templated, sources, str(env.state_directory), token]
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
