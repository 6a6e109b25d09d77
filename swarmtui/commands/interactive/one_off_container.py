"""Runs the one-off container of `run`, configured like the service's tasks.

The container gets the tasks' image, variables and named volumes, and their network if the cluster is running. If it
runs the service's own command, it can stand in for a stopped service: it binds the published ports that are free, and
then also takes the service's network name. It is removed when `run` exits, even if `run` gets SIGKILL.
"""

import contextlib
import errno
import subprocess
from collections.abc import AsyncIterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import attrs
import trio

from swarmtui.agent.containers.cleanup import REMOVE_LIMIT_S, record_engine, removal_command
from swarmtui.agent.containers.images import ensure_images
from swarmtui.agent.containers.networks import prepare_networking
from swarmtui.agent.containers.options import create_container
from swarmtui.agent.containers.request import ContainerPlan, add_secrets, make_config
from swarmtui.agent.containers.volumes import ensure_volumes, with_expanded_mounts
from swarmtui.agent.task.executor import OnProgress, TaskRejected
from swarmtui.agent.task.secret_files import SECRETS_NAME, write_files
from swarmtui.commands.interactive.attach import TaskUnreachable
from swarmtui.commands.interactive.containers import connect_to_engine
from swarmtui.commands.interactive.one_off import CannotRun, Project, one_off_task
from swarmtui.datadir.host_info import running_host
from swarmtui.datadir.layout import DIRECTORY_NAME, Layout
from swarmtui.datadir.scratch import scratch_directory
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.api import Engine
from swarmtui.engine.labels import CLUSTER, NODE, TASK
from swarmtui.engine.removal import remove_containers
from swarmtui.engine.shared_paths import can_mount
from swarmtui.objects.notations import merge_env
from swarmtui.objects.specs import PortConfig, ServiceSpec
from swarmtui.platforms.ports import bind_error, has_listener
from swarmtui.util import loopback


@attrs.frozen
class RunOverrides:
    """The options of `run` that override the service's settings. An empty `command` keeps the service's command."""

    command: Sequence[str]
    variables: Mapping[str, str]
    is_terminal: bool
    publishes_ports: bool


@contextlib.asynccontextmanager
async def create_one_off_container(
    service: ServiceSpec, request: RunOverrides, project: Project, shell: Mapping[str, str], on_progress: OnProgress
) -> AsyncIterator[tuple[Engine, str]]:
    """Create the container without starting it, and yield its engine and ID. Raises CannotRun."""
    env = project.task_environment(shell)
    task = one_off_task(service)
    labels = {CLUSTER: env.manifest.id or task.id, TASK: task.id}
    requested_ports = service.endpoint_spec.ports if request.publishes_ports else ()
    ports = tuple(port for port in requested_ports if _can_publish(port))
    try:
        task = with_expanded_mounts(task, env)
        with contextlib.ExitStack() as scratch:
            async with connect_to_engine(find_engine(shell)) as engine:
                image = await ensure_images(engine, task.spec.container_spec, shell, on_progress)
                config = _apply_request(make_config(task, env, "", ports, image), request, labels)
                if not ports:
                    # This container does not stand in for the service. So it gets slot 0, or a host name such as
                    # `db-{{.Task.Slot}}` would be that of the first replica.
                    config["Hostname"] = make_config(attrs.evolve(task, slot=0), env, "", (), image)["Hostname"]
                private = await _make_mountable_directory(engine, project, config["Image"], scratch)
                write_files(Path(private, SECRETS_NAME), project.files)
                add_secrets(config, task, Path(private), image)
                name = f"{env.manifest.name or 'swarmtui'}.{service.name}.run.{task.id}"
                if project.manifest is not None:
                    record_engine(engine, env, config)
                await ensure_volumes(engine, task, config, env)
                networking = await prepare_networking(
                    engine,
                    env,
                    ContainerPlan(task, name, config, Path(private), ports, None),
                    as_service=bool(ports),
                    cluster_runs=running_host(env.state_directory) is not None,
                )
                config = networking.add_to(config)
                async with _remove_container_on_exit(engine.address, labels, private):
                    container = await create_container(engine, name, config, task.spec, env)
                    await networking.connect(engine, container)
                    yield engine, container
    except (NoEngine, TaskUnreachable, TaskRejected, OSError) as error:
        raise CannotRun(str(error)) from None


async def _make_mountable_directory(engine: Engine, project: Project, image: str, scratch: contextlib.ExitStack) -> str:
    """Return a temporary directory for the secrets. It is in the project only if the engine sees no other."""
    private = Layout(project.base.absolute() / DIRECTORY_NAME).private
    if private.is_dir():
        directory = scratch.enter_context(TemporaryDirectory(prefix="swarmtui-run-", dir=private))
        if not project.files or await can_mount(engine, Path(directory), image):
            return directory
    return scratch.enter_context(scratch_directory(project.base, "run"))


def _can_publish(port: PortConfig) -> bool:
    """Whether the published port is free on this machine."""
    host = port.address or loopback.IPV4
    error = bind_error(host, port.published_port, port.protocol)
    if error == errno.EACCES and port.protocol == "tcp":  # the engine may be able to bind this privileged port
        return not has_listener(port.published_port, [host])
    return not error


def _apply_request(config: dict[str, Any], request: RunOverrides, labels: Mapping[str, str]) -> dict[str, Any]:
    variables = (f"{key}={value}" for key, value in dict(request.variables).items())
    return {
        **config,
        **({"Cmd": list(request.command)} if request.command else {}),
        **dict.fromkeys(("OpenStdin", "StdinOnce", "AttachStdin", "AttachStdout", "AttachStderr"), True),
        "Tty": request.is_terminal,
        "Env": list(merge_env(config["Env"], variables)),
        "Labels": {**config["Labels"], **labels, NODE: ""},  # a node would remove a container with its label
    }


@contextlib.asynccontextmanager
async def _remove_container_on_exit(address: str, labels: Mapping[str, str], scratch: str) -> AsyncIterator[None]:
    """Remove the container on exit, even if this process is killed.

    A guard shell waits for the end of its input, then deletes the secrets in `scratch` and removes the container.
    """
    guard = await trio.lowlevel.open_process(
        ["/bin/sh", "-c", 'read -r _; rm -rf "$1"; shift; exec "$@"', "sh", scratch, *removal_command(address, labels)],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",
        start_new_session=True,
    )
    try:
        yield
    finally:
        with trio.move_on_after(REMOVE_LIMIT_S, shield=True):
            await remove_containers(address, labels)
            guard.kill()
            await guard.wait()
