"""Builds the body of the engine's `containers/create` request for a task.

A container gets only the variables that its service declares, and none from the user's shell.
"""

import math
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import attrs

from swarmtui.agent.containers.data_uses import run_labels
from swarmtui.agent.containers.volumes import engine_mount
from swarmtui.agent.task.environment import TaskEnvironment, expand_templates
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.secret_files import SECRETS_NAME, container_mounts
from swarmtui.agent.task.volume_claims import WritableVolume
from swarmtui.engine.labels import CLUSTER, NODE, RUN, SERVICE, TASK, compose_container_name, name_with_id, swarm_labels
from swarmtui.objects.compose_containers import NAME_LABEL, is_compose_container
from swarmtui.objects.engine_options import with_options
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Task
from swarmtui.objects.secret_references import SECRETS_DIRECTORY, SECRETS_VARIABLE
from swarmtui.objects.specs import HOSTNAME_LABEL, HealthConfig, Mount, PortConfig
from swarmtui.objects.stacks import stack_of
from swarmtui.objects.states import MountType, PublishMode

LOOPBACK = "127.0.0.1"
IMAGE_NAME_LABEL = "swarmtui.image-name"


@attrs.frozen
class ContainerPlan:
    """A container that is ready to be created. `config` is the body of `containers/create`."""

    task: Task
    name: str
    config: Mapping[str, Any]
    directory: Path  # the task's directory
    ports: tuple[PortConfig, ...]
    check: HealthConfig | None
    image_id: str = ""
    volumes: tuple[WritableVolume, ...] = ()
    output: Path = attrs.Factory(lambda plan: plan.directory, takes_self=True)  # the output directory

    @property
    def port(self) -> int:
        """The host port that is mapped to the container's first port, or 0."""
        return self.ports[0].published_port if self.ports else 0

    @property
    def stack(self) -> str:
        return stack_of(self.task.spec.container_spec.labels)


def make_config(
    task: Task, env: TaskEnvironment, run: str, ports: Iterable[PortConfig], image: Mapping[str, Any]
) -> dict[str, Any]:
    """Build the request body. `run` identifies the node's process; `ports` are host bindings. Raises TaskRejected."""
    spec = task.spec.container_spec

    def expand(text: str) -> str:
        return expand_templates(text, task, env.node, 0, lambda name: name_with_id(name, env.manifest))

    def expand_variable(entry: str) -> str:
        name, equals, value = entry.partition("=")
        return name + equals + expand(value)

    bindings: dict[str, list[dict[str, str]]] = {}
    host_mode_ports = [port for port in task.ports if port.publish_mode is PublishMode.HOST]
    for port in (*ports, *host_mode_ports):
        binding = {"HostIp": port.address or LOOPBACK, "HostPort": str(port.published_port)}
        bindings.setdefault(f"{port.target_port}/{port.protocol}", []).append(binding)
    limits = task.spec.resources.limits
    mounts = [mount for mount in spec.mounts if mount.type is not MountType.TMPFS]
    # Compose's containers have no Swarm labels, and a container of `run` is no task.
    is_swarm_task = bool(task.node_id) and not is_compose_container(task.spec)
    config: dict[str, Any] = {
        "Image": spec.image,
        "Env": [expand_variable(entry) for entry in spec.env],
        "Hostname": spec.labels.get(HOSTNAME_LABEL, ""),
        "User": spec.user,
        "WorkingDir": expand(spec.dir),
        "Labels": {
            **_default_name_label(task, env),
            **spec.labels,
            **(swarm_labels(task, env.node.id) if is_swarm_task else {}),
            **run_labels(env.manifest, env.state_directory),
            CLUSTER: env.manifest.id,
            NODE: env.node.id,
            RUN: run,
            TASK: task.id,
            SERVICE: task.service_name,
        },
        "Tty": spec.tty,
        "OpenStdin": spec.open_stdin or spec.tty,
        "StopSignal": spec.stop_signal or (image.get("Config") or {}).get("StopSignal") or "SIGTERM",
        "StopTimeout": math.ceil(spec.stop_grace_period_ns / SECOND_NS),  # for `docker stop` and `docker restart`
        "Healthcheck": {"Test": ["NONE"]},  # The task runner does the health checks instead, and starts them sooner.
        "ExposedPorts": {key: {} for key in bindings},
        "HostConfig": {
            "PortBindings": bindings,
            "Mounts": [engine_mount(mount, env) for mount in mounts],
            "Tmpfs": {mount.target: _tmpfs_options(mount) for mount in spec.mounts if mount.type is MountType.TMPFS},
            # The task's output is stored by the launcher. The engine's log driver is only needed for `docker logs`.
            "LogConfig": {} if is_compose_container(task.spec) else {"Type": "none"},
            "NanoCpus": limits.nano_cpus,
            "Memory": limits.memory_bytes,
            "PidsLimit": limits.pids or None,
        },
    }
    if spec.command:
        config["Entrypoint"] = [expand(word) for word in spec.command]
    if spec.args:
        config["Cmd"] = [expand(word) for word in spec.args]
    config = with_options(config, spec.engine_options)
    return {**config, "Hostname": expand(config["Hostname"])}


def _default_name_label(task: Task, env: TaskEnvironment) -> dict[str, str]:
    """Return the label that gives the container Compose's default name. A `container_name` overrides it."""
    if env.manifest.uses_compose_names and is_compose_container(task.spec):
        return {NAME_LABEL: compose_container_name(task.service_name, task.slot, env.manifest)}
    return {}


def set_image(config: dict[str, Any], reference: str) -> None:
    """Set the image. If `reference` is an ID, keep the image's name in a label, for `docker inspect`."""
    if reference != config["Image"]:
        config["Labels"][IMAGE_NAME_LABEL] = config["Image"]
        config["Image"] = reference


def _tmpfs_options(mount: Mount) -> str:
    return ",".join(("ro", *mount.flags) if mount.read_only else mount.flags)


def add_secrets(config: dict[str, Any], task: Task, directory: Path, image: Mapping[str, Any]) -> None:
    """Mount the secrets and configs from the task's `directory`. Raises TaskRejected."""
    spec = task.spec.container_spec
    user = spec.user or (image.get("Config") or {}).get("User") or ""
    try:
        mounts = container_mounts(spec, directory / SECRETS_NAME, user)
    except OSError as error:
        raise TaskRejected(f"cannot make the secrets readable by the task's user: {error.strerror or error}") from None
    if mounts:
        config["HostConfig"]["Mounts"] += mounts
        config["Env"].append(f"{SECRETS_VARIABLE}={SECRETS_DIRECTORY}")
