"""Prepares the one-off process of `run` with the same environment as the service's tasks.

The process gets the tasks' variables and working directory, a temporary private directory, and a port (the published
one, if free). If a cluster exists, it can use `kv` as tasks do. It is not marked as a task, so no node kills it.

A command beside a running task of the service gets a free port. A test that starts a server on `$PORT` would otherwise
ask the running one, and pass.
"""

import shutil
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import attrs

from swarmtui.agent.task.credentials import make_task_credentials
from swarmtui.agent.task.directory import PRIVATE_NAME
from swarmtui.agent.task.environment import Program, TaskEnvironment, make_program
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.other_user import run_as, task_account
from swarmtui.agent.task.ports import Ports, fixed_task_port
from swarmtui.agent.task.secret_files import SECRETS_NAME, write_files
from swarmtui.agent.task.sweep import MARK
from swarmtui.datadir.layout import DIRECTORY_NAME, Layout
from swarmtui.objects.health import needs_task_port
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Task
from swarmtui.objects.secret_references import TaskFile
from swarmtui.objects.specs import ServiceSpec, replicas_of
from swarmtui.objects.states import NodeRole
from swarmtui.objects.templates import labels_for_templates
from swarmtui.platforms.free_ports import is_free

__all__ = ["CannotRun", "Program", "Project", "command_as_user", "one_off_task", "prepare_one_off"]

CLUSTER_VARIABLES = ("SWARMTUI_CLUSTER", "SWARMTUI_NODE_STATE", "SWARMTUI_NODE")  # removed if there is no cluster


class CannotRun(Exception):
    """The one-off program cannot be started. The message is meant for the user."""


@attrs.frozen
class Project:
    """The project in which a one-off program runs.

    `manifest` is None if no cluster exists yet. `addresses` maps the names of published services to "host:port".
    """

    base: Path  # the parent of `.swarmtui/`, which need not exist
    file: str  # the project file, relative to `base`, or ""
    manifest: Manifest | None
    addresses: Mapping[str, str]
    files: Sequence[tuple[TaskFile, bytes]] = attrs.field(default=(), repr=False)  # the service's secrets and configs
    secret_variables: frozenset[str] = frozenset()  # the variables that hold the project's secrets
    running_services: frozenset[str] = frozenset()  # the names of those that have a running task

    def task_environment(self, shell: Mapping[str, str]) -> TaskEnvironment:
        """Return the environment that a task would have on the first node. `shell` holds the user's variables."""
        manifest = self.manifest or _placeholder_manifest(self.file)
        node = manifest.nodes[0]
        directory = Layout(self.base / DIRECTORY_NAME).node(node.name).directory
        return TaskEnvironment(manifest, node, directory, shell, self.secret_variables)


def first_node_environment(base: Path, manifest: Manifest | None, shell: Mapping[str, str]) -> TaskEnvironment:
    """Return what a task of the first node would use to find its volumes and networks. `base` holds `.swarmtui/`."""
    return Project(base, file="", manifest=manifest, addresses={}).task_environment(shell)


def command_as_user(user: str, command: Sequence[str]) -> tuple[str, ...]:
    """Wrap a command to run as `user`, if this process may switch users. Raises CannotRun."""
    try:
        account = task_account(user)
        return run_as(account, command) if account else tuple(command)
    except TaskRejected as error:
        raise CannotRun(str(error)) from None


@contextmanager
def prepare_one_off(
    service: ServiceSpec, entrypoint: Sequence[str], command: Sequence[str], project: Project, shell: Mapping[str, str]
) -> Iterator[Program]:
    """Yield the program to start: `entrypoint` and `command`, or without `command` the service's own.

    Templates are not expanded in `command`. Raises CannotRun.
    """
    env = project.task_environment(shell)
    private = Path(tempfile.mkdtemp(prefix="swarmtui-run-"), PRIVATE_NAME)
    try:
        private.mkdir(mode=0o700)
        write_files(private.with_name(SECRETS_NAME), project.files)
        task = attrs.evolve(one_off_task(_without_health_check(service)), ports=service.endpoint_spec.ports)
        if project.manifest is not None:
            make_task_credentials(env, private, task.spec.container_spec.user)
        port = _choose_port(service, env.manifest)
        program = make_program(task, env, port, private, project.addresses, entrypoint if command else None)
        removed_names = {MARK}
        if project.manifest is None:
            removed_names.update(CLUSTER_VARIABLES)
        variables = {key: value for key, value in program.env.items() if key not in removed_names}
        if command and service.name in project.running_services and "PORT" in variables:
            variables["PORT"] = str(_free_port(service, env.manifest))
        yield attrs.evolve(program, argv=(*program.argv, *command), env=variables)
    except TaskRejected as error:
        raise CannotRun(str(error)) from None
    finally:
        shutil.rmtree(private.parent, ignore_errors=True)


def _placeholder_manifest(file: str) -> Manifest:
    node = NodeEntry(id=new_id(), name="n1", role=NodeRole.MANAGER, address="")
    return Manifest(id="", name="", profile="", created_at=time.time(), nodes=(node,), cluster_file=file)


def one_off_task(service: ServiceSpec) -> Task:
    """Build a task that is never stored or scheduled. It has the settings of the service's first replica."""
    return Task(
        id=new_id(),
        service_id=new_id(),
        service_name=service.name,
        slot=0 if replicas_of(service.mode) is None else 1,
        spec=service.task_template,
        service_labels=labels_for_templates(service),
    )


def _without_health_check(service: ServiceSpec) -> ServiceSpec:
    """Drop the health check, whose program need not exist."""
    container = attrs.evolve(service.task_template.container_spec, healthcheck=None)
    return attrs.evolve(service, task_template=attrs.evolve(service.task_template, container_spec=container))


def _choose_port(service: ServiceSpec, manifest: Manifest) -> int:
    """Return the program's $PORT, or 0 if it needs none.

    Where a task would get a port of its own, clients reach it through the published port. Nothing forwards to a one-off
    program, so it gets the published port itself if that is free, and otherwise any free port.
    """
    ports = service.endpoint_spec.ports
    container = service.task_template.container_spec
    fixed = fixed_task_port(ports)
    if fixed or not needs_task_port(ports, container):
        return fixed
    published = (port.published_port for port in ports if not port.target_port)
    return next(filter(is_free, published), 0) or _free_port(service, manifest)


def _free_port(service: ServiceSpec, manifest: Manifest) -> int:
    return Ports(*manifest.task_ports).allocate(service.name, 0)
