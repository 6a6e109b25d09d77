"""Runs tasks as containers, on the engine that the `docker` command would use.

Missing images are pulled. While the engine is unreachable, tasks wait for it and report that in their status.
"""

import contextlib
import functools
import secrets
from collections.abc import Iterable, Mapping
from typing import Any

import attrs

from swarmtui.agent.containers.compose_volumes import take_compose_volumes
from swarmtui.agent.containers.images import ensure_images
from swarmtui.agent.containers.lifecycle import ContainerWorkload
from swarmtui.agent.containers.outages import retry_while_engine_down
from swarmtui.agent.containers.pre_start import pull_step_images_early, version_digest
from swarmtui.agent.containers.request import ContainerPlan, add_secrets, make_config, set_image
from swarmtui.agent.containers.reuse import StoppedContainers
from swarmtui.agent.containers.reuse_labels import kept_ports
from swarmtui.agent.containers.volumes import add_slot_volumes, with_expanded_mounts, writable_volumes
from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.agent.task.environment import TaskEnvironment, expand_templates
from swarmtui.agent.task.executor import OnProgress, TaskRejected
from swarmtui.agent.task.ports import Ports
from swarmtui.agent.task.secret_files import SECRETS_NAME
from swarmtui.datadir.layout import NodeLayout
from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.engine.api import Engine, EngineRefused
from swarmtui.engine.labels import RENEWAL, VERSION, container_name
from swarmtui.engine.shared_paths import can_mount
from swarmtui.objects.health import CheckKind, merge_health_checks
from swarmtui.objects.image_pins import describe_lost_image
from swarmtui.objects.records import Task
from swarmtui.objects.specs import HealthConfig, PortConfig
from swarmtui.objects.states import PublishMode
from swarmtui.util.threads import run_in_thread


class ContainerExecutor:
    """The `Executor` for containers. `ports` is the allocator that all tasks of the node share."""

    def __init__(self, env: TaskEnvironment, launcher: LauncherLink, ports: Ports) -> None:
        self._env = env
        self._launcher = launcher
        self._ports = ports
        self._run_id = secrets.token_hex(8)
        self._tasks_directory = NodeLayout(env.directory).tasks
        self._engine: Engine | None = None
        self._has_read_kept_ports = False
        self._stopped_containers = StoppedContainers(env, self._run_id)

    async def prepare(self, task: Task, addresses: Mapping[str, str], on_progress: OnProgress) -> ContainerWorkload:
        engine = self._find_engine()
        check = self._expand_health_check(task)
        declared_task = task
        task = with_expanded_mounts(task, self._env)
        directory = TaskDirectory(self._tasks_directory, task.id)
        try:
            output = await run_in_thread(directory.make_with_output)
        except OSError as error:
            raise TaskRejected(f"cannot create the task's directory: {error.strerror or error}") from None
        reference, image_id, image = await retry_while_engine_down(
            engine, on_progress, functools.partial(self._resolve_image, engine, task, on_progress)
        )
        mounted = await retry_while_engine_down(
            engine, on_progress, functools.partial(self._make_mountable_directory, engine, directory, reference)
        )
        await retry_while_engine_down(engine, on_progress, functools.partial(self._avoid_kept_ports, engine))
        await retry_while_engine_down(
            engine, on_progress, functools.partial(take_compose_volumes, engine, task, self._env)
        )
        ports = self._choose_ports(task)
        release = functools.partial(self._release_ports, ports)
        try:
            config = make_config(task, self._env, self._run_id, ports, image)
            set_image(config, reference)
            if task.spec.container_spec.pre_start:
                config["Labels"][VERSION] = version_digest(declared_task, image_id)
                config["Labels"][RENEWAL] = task.container_token or "none"
                await pull_step_images_early(engine, self._env, task, config["Labels"], on_progress)
            add_secrets(config, task, mounted.path, image)
            add_slot_volumes(config, task, self._env, image, image_id)
        except BaseException:
            release()
            raise
        plan = ContainerPlan(
            task,
            container_name(task, self._env.manifest),
            config,
            mounted.path,
            ports,
            merge_health_checks(check, _image_health_check(image)),
            image_id,
            writable_volumes(declared_task.spec.container_spec, config),
            output,
        )
        return ContainerWorkload(
            plan, engine, self._launcher, self._env, on_progress, release, self._stopped_containers
        )

    async def _make_mountable_directory(self, engine: Engine, directory: TaskDirectory, image: str) -> TaskDirectory:
        """Return the directory from which the task's secrets are mounted. Raises TaskRejected and EngineAway."""
        secret_files = directory.path / SECRETS_NAME
        if not secret_files.is_dir() or await can_mount(engine, secret_files, image):
            return directory
        try:
            return await run_in_thread(directory.move_files_to, NodeLayout(self._env.directory).tasks_in_project)
        except OSError as error:
            raise TaskRejected(f"cannot write the task's secrets: {error.strerror or error}") from None

    async def _resolve_image(
        self, engine: Engine, task: Task, on_progress: OnProgress
    ) -> tuple[str, str, dict[str, Any]]:
        """Pull the image if needed. Return the reference to create the container from, the image's ID and its details.

        The reference is normally the image's name. If the name now points to another image and the engine still has the
        pinned one, the reference is the pinned ID. Raises TaskRejected and EngineAway.
        """
        spec = task.spec.container_spec
        if task.image_id:
            has_name_moved = await _find_image_id(engine, spec.image) != task.image_id
            if has_name_moved and await _find_image_id(engine, task.image_id):
                spec = attrs.evolve(spec, image=task.image_id)
        image = await ensure_images(engine, spec, self._env.shell_variables, on_progress)
        if spec.platform:
            # The ID that containerd reports for one platform of an image is unusable, so look up the ID by name.
            image_id = await _find_image_id(engine, spec.image)
        else:
            image_id = str(image.get("Id", ""))
        if task.needs_pin and image_id != task.image_id:  # Checked last, as the pull may restore the pinned image.
            raise TaskRejected(describe_lost_image(task.spec.container_spec.image, task.image_id))
        return spec.image, image_id, image

    def _expand_health_check(self, task: Task) -> HealthConfig | None:
        """Return the health check with its templates expanded. `Task.Port` becomes 0, which means the first port."""
        check = task.spec.container_spec.healthcheck
        if check is None or check.test[:1] == (CheckKind.OUTPUT,):
            return check
        expanded = tuple(expand_templates(word, task, self._env.node, 0, str) for word in check.test)
        return attrs.evolve(check, test=expanded)

    def _find_engine(self) -> Engine:
        if self._engine is None:
            try:
                self._engine = Engine(find_engine(self._env.shell_variables))
            except NoEngine as error:
                raise TaskRejected(str(error)) from None
        return self._engine

    async def _avoid_kept_ports(self, engine: Engine) -> None:
        """Leave their ports to the containers that the cluster has kept, because those cannot get others."""
        if not self._has_read_kept_ports:
            with contextlib.suppress(EngineRefused):
                self._ports.avoid(await kept_ports(engine, self._env))
            self._has_read_kept_ports = True

    def _choose_ports(self, task: Task) -> tuple[PortConfig, ...]:
        """Allocate a local port for each container port that receives forwarded connections."""
        bindings: dict[int, PortConfig] = {}
        try:
            for port in task.ports:
                if port.publish_mode is not PublishMode.HOST and port.target_port not in bindings:
                    hint = 0 if bindings else task.port_hint  # The hint is for the first port only.
                    number = self._ports.allocate(f"{task.id}{len(bindings)}", hint)
                    bindings[port.target_port] = PortConfig(number, port.target_port, publish_mode=PublishMode.HOST)
        except BaseException:
            self._release_ports(bindings.values())
            raise
        return tuple(bindings.values())

    def _release_ports(self, ports: Iterable[PortConfig]) -> None:
        for port in ports:
            self._ports.release(port.published_port)

    async def remove(self, task_id: str) -> None:
        """Remove the task's stopped container, if it was kept."""
        if self._stopped_containers.has_container_of(task_id):
            with contextlib.suppress(TaskRejected):
                await self._stopped_containers.discard(self._find_engine(), task_id)


async def _find_image_id(engine: Engine, name: str) -> str:
    """Return the image's ID, or "" if the engine has no such image."""
    try:
        return str((await engine.image(name) or {}).get("Id", ""))
    except EngineRefused:
        return ""


def _image_health_check(image: dict[str, Any]) -> HealthConfig:
    """Return the image's HEALTHCHECK. Its `test` is empty if the image has none, or has disabled it."""
    settings = (image.get("Config") or {}).get("Healthcheck") or {}
    test = tuple(map(str, settings.get("Test") or ()))
    if test[:1] not in ((CheckKind.COMMAND,), (CheckKind.SHELL,)):
        test = ()
    numbers = [
        int(settings.get(key) or 0) for key in ("Interval", "Timeout", "Retries", "StartPeriod", "StartInterval")
    ]
    return HealthConfig(test, *numbers)
