"""Prepares the one-off process of `run` with the same environment as the service's tasks.

The process gets the tasks' variables and working directory, a temporary private directory, and a port (the published
one, if free). If a cluster exists, it can use `kv` as tasks do. It is not marked as a task, so no node kills it.
"""

from __future__ import annotations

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
from swarmtui.agent.task.other_user import can_switch_user, find_account, run_as
from swarmtui.agent.task.ports import Ports, is_free
from swarmtui.agent.task.secret_files import SECRETS_NAME, write_files
from swarmtui.agent.task.sweep import MARK
from swarmtui.datadir.layout import DIRECTORY_NAME, Layout
from swarmtui.objects.health import needs_task_port
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Task
from swarmtui.objects.secret_references import TaskFile
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import NodeRole
from swarmtui.objects.templates import labels_for_templates

__all__ = ["CannotRun", "Program", "Project", "command_as_user", "prepare_one_off"]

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

    def task_environment(self, shell: Mapping[str, str]) -> TaskEnvironment:
        """Return the environment that a task would have on the first node."""
        manifest = self.manifest or _placeholder_manifest(self.file)
        node = manifest.nodes[0]
        return TaskEnvironment(manifest, node, Layout(self.base / DIRECTORY_NAME).node(node.name).directory, shell)


def command_as_user(user: str, command: Sequence[str]) -> tuple[str, ...]:
    """Wrap a command to run as `user`, if this process may switch users. Raises CannotRun."""
    try:
        return run_as(find_account(user), command) if user and can_switch_user() else tuple(command)
    except TaskRejected as error:
        raise CannotRun(str(error)) from None


@contextmanager
def prepare_one_off(
    service: ServiceSpec, command: Sequence[str], project: Project, shell: Mapping[str, str]
) -> Iterator[Program]:
    """Yield the program to start: `command`, or the service's own if that is empty. Raises CannotRun."""
    env = project.task_environment(shell)
    private = Path(tempfile.mkdtemp(prefix="swarmtui-run-"), PRIVATE_NAME)
    try:
        private.mkdir(mode=0o700)
        write_files(private.with_name(SECRETS_NAME), project.files)
        task = _make_task(service, command)
        if project.manifest is not None:
            make_task_credentials(env, private)
        program = make_program(task, env, _choose_port(service, env.manifest), private, project.addresses)
        left_out = {MARK, *(() if project.manifest is not None else CLUSTER_VARIABLES)}
        variables = {key: value for key, value in program.env.items() if key not in left_out}
        argv = (*program.argv[:-1], *command) if command else program.argv  # keep any wrapper that switches the user
        yield attrs.evolve(program, argv=argv, env=variables)
    except TaskRejected as error:
        raise CannotRun(str(error)) from None
    finally:
        shutil.rmtree(private.parent, ignore_errors=True)


def _placeholder_manifest(file: str) -> Manifest:
    node = NodeEntry(id="", name="n1", role=NodeRole.MANAGER, address="")
    return Manifest(id="", name="", profile="", created_at=time.time(), nodes=(node,), cluster_file=file)


def _make_task(service: ServiceSpec, command: Sequence[str]) -> Task:
    """Build a task that is never stored or scheduled. With `command`, the service's own program need not exist."""
    template = service.task_template
    args = ("/bin/sh",) if command else template.container_spec.args
    container = attrs.evolve(template.container_spec, args=args, healthcheck=None)
    task_spec = attrs.evolve(template, container_spec=container)
    return Task(
        id=new_id(),
        service_id=new_id(),
        service_name=service.name,
        spec=task_spec,
        ports=service.endpoint_spec.ports,
        service_labels=labels_for_templates(attrs.evolve(service, task_template=task_spec)),
    )


def _choose_port(service: ServiceSpec, manifest: Manifest) -> int:
    ports, container = service.endpoint_spec.ports, service.task_template.container_spec
    fixed = next((port.target_port for port in ports if port.target_port), 0)
    if fixed or not needs_task_port(ports, container):
        return fixed
    published = next((port.published_port for port in ports if is_free(port.published_port)), 0)
    return published or Ports(*manifest.task_ports).allocate(service.name, 0)
