"""Prepares the one-off process of `run` with the same environment as the service's tasks.

It has their variables and directory, a private directory for as long as it runs, and a port of its own: the published one where
nobody listens there. Where there is a cluster it reaches `kv` as tasks do. It carries no task's mark, so that no node ends it.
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
from swarmtui.agent.task.environment import Program, Surroundings, make_program
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.agent.task.other_user import account_of, may_be_others, run_as
from swarmtui.agent.task.ports import Ports, is_free
from swarmtui.agent.task.secret_files import SECRETS_NAME, write_files
from swarmtui.agent.task.sweep import MARK
from swarmtui.datadir.layout import DIRECTORY_NAME, Layout
from swarmtui.objects.health import has_own_port
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.records import Task
from swarmtui.objects.secret_references import TaskFile
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import NodeRole

__all__ = ["CannotRun", "Program", "Project", "as_user", "one_off"]

OF_CLUSTERS = (
    "SWARMTUI_CLUSTER",
    "SWARMTUI_NODE_STATE",
    "SWARMTUI_NODE",
)  # what they say is true only where there is one


class CannotRun(Exception):
    """One sentence."""


@attrs.frozen
class Project:
    """Where the services are described. `manifest` is None where no cluster was made yet. `addresses` of published services, "web" to
    "host:port"."""

    base: Path  # the directory that holds `.swarmtui/`, or would
    file: str  # relative to it, "" if there is none
    manifest: Manifest | None
    addresses: Mapping[str, str]
    files: Sequence[tuple[TaskFile, bytes]] = attrs.field(default=(), repr=False)  # the service's secrets and configs

    def surroundings(self, shell: Mapping[str, str]) -> Surroundings:
        """As on its first node."""
        manifest = self.manifest or _not_made(self.file)
        node = manifest.nodes[0]
        return Surroundings(manifest, node, Layout(self.base / DIRECTORY_NAME).node(node.name).directory, shell)


def as_user(user: str, command: Sequence[str]) -> tuple[str, ...]:
    """The command as tasks of this `user` run, where that can be. Raises CannotRun."""
    try:
        return run_as(account_of(user), command) if user and may_be_others() else tuple(command)
    except TaskRejected as error:
        raise CannotRun(str(error)) from None


@contextmanager
def one_off(
    service: ServiceSpec, command: Sequence[str], project: Project, shell: Mapping[str, str]
) -> Iterator[Program]:
    """What is to be started: `command`, or without one the service's own. Raises CannotRun."""
    around = project.surroundings(shell)
    private = Path(tempfile.mkdtemp(prefix="swarmtui-run-"), PRIVATE_NAME)
    try:
        private.mkdir(mode=0o700)
        write_files(private.with_name(SECRETS_NAME), project.files)
        task = _task(service, command)
        if project.manifest is not None:
            make_task_credentials(around, private)
        program = make_program(task, around, _port(service, around.manifest), private, project.addresses)
        left_out = {MARK, *(() if project.manifest is not None else OF_CLUSTERS)}
        env = {key: value for key, value in program.env.items() if key not in left_out}
        argv = (
            (*program.argv[:-1], *command) if command else program.argv
        )  # before it may stand what makes it another user's
        yield attrs.evolve(program, argv=argv, env=env)
    except TaskRejected as error:
        raise CannotRun(str(error)) from None
    finally:
        shutil.rmtree(private.parent, ignore_errors=True)


def _not_made(file: str) -> Manifest:
    """As `up` would make it, as far as a program can tell."""
    node = NodeEntry(id="", name="n1", role=NodeRole.MANAGER, address="")
    return Manifest(id="", name="", profile="", created_at=time.time(), nodes=(node,), cluster_file=file)


def _task(service: ServiceSpec, command: Sequence[str]) -> Task:
    """It fits nowhere and is told to nobody. With a command of the user's own, the service's needs not be there."""
    template = service.task_template
    args = ("/bin/sh",) if command else template.container_spec.args
    container = attrs.evolve(template.container_spec, args=args, healthcheck=None)
    return Task(
        id=new_id(),
        service_id=new_id(),
        service_name=service.name,
        spec=attrs.evolve(template, container_spec=container),
        ports=service.endpoint_spec.ports,
    )


def _port(service: ServiceSpec, manifest: Manifest) -> int:
    ports, container = service.endpoint_spec.ports, service.task_template.container_spec
    fixed = next((port.target_port for port in ports if port.target_port), 0)
    if fixed or not has_own_port(ports, container):
        return fixed
    published = next((port.published_port for port in ports if is_free(port.published_port)), 0)
    return published or Ports(*manifest.task_ports).take(service.name, 0)
