"""The first step of `up`: read and check the project and build its images. The cluster is not changed."""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

import attrs
import trio

from swarmtui.agent.task.programs import find_changed_programs
from swarmtui.commands.deploy.file_choice import plan_with_chosen_files
from swarmtui.commands.deploy.network_check import check_declared_networks
from swarmtui.commands.deploy.other_project import refuse_other_project_files
from swarmtui.commands.deploy.plan import UpPlan
from swarmtui.commands.deploy.port_choice import refuse_port_conflicts
from swarmtui.commands.deploy.timing import with_timing_profile
from swarmtui.commands.deploy.volume_check import check_declared_volumes
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed, TryLater, WrongUsage
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.waiting.polling import POLL_S
from swarmtui.datadir.host_info import is_same_directory
from swarmtui.objects.dependencies import dependency_graph
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.tables import join_names, typo_hint
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.util.errors import ExpectedError

HOST_ANSWER_TIMEOUT_S = 5.0
HOSTS = Path("/etc/hosts")
_HOST_BEFORE_PORT = re.compile(r"(?<![\w.-])([\w.-]+)(?=:\d)")
VENV_NAMES = (".venv", "venv")


async def prepare_project(context: Context, options: UpOptions) -> UpPlan:
    plan = _apply_scale_option(plan_with_chosen_files(context, options), options)
    refuse_other_project_files(context, options, plan)
    return await prepare_plan(context, options, plan)


async def prepare_plan(context: Context, options: UpOptions, plan: UpPlan) -> UpPlan:
    """Check a project that has been read, and build or pull its images."""
    await _check_host(context, plan)
    existing = context.machine.manifest(plan.directory) if plan.cluster_exists else None
    file = with_timing_profile(plan.file, options.timing, existing)
    running = is_running(context, plan)
    if file is not None:
        refuse_port_conflicts(file.services)
        if not running:
            await _refuse_ports_of_other_clusters(context, file.services, plan.directory)
        await check_declared_networks(context, file.services.values(), existing if running else None)
        await check_declared_volumes(context, file.services.values(), plan.base, None if plan.copied else existing)
    if plan.introduction:
        context.out.show(Line(plan.introduction))
    if file is not None:
        for note in file.notes:
            context.out.show(Note(note))
        if not running:
            file = await _plan_volume_adoption(context, plan, file, None if plan.copied else existing)
        has_policy = any(spec.task_template.container_spec.pull_policy for spec in file.services.values())
        if file.builds or options.pull or has_policy:
            from swarmtui.commands.images.provide import provide_images  # imported only when needed

            file = await provide_images(context, file, plan.env_file.parent, options)
        if not running and (line := hosts_hint(file.services)):
            context.out.show(Note(line))
    plan = attrs.evolve(plan, file=file)
    if note := inactive_venv_note(plan.base, plan.services, context.place.environment):
        context.out.show(Note(note))
    _check_service_names(plan, options)
    return plan


async def _check_host(context: Context, plan: UpPlan) -> None:
    """Wait until the cluster's host, if any, has answered or exited. Raises TryLater if it is shutting down.

    A killed process can take a while to exit, so only an answer shows that the cluster is still running. A host that
    does neither is reported by the next step that needs it.
    """
    with trio.move_on_after(HOST_ANSWER_TIMEOUT_S):
        while is_running(context, plan):
            try:
                async with context.machine.connect(plan.directory) as cluster:
                    report = await cluster.host.report()
            except ExpectedError:
                await trio.sleep(POLL_S)
                continue
            if report.is_shutting_down:
                raise TryLater(f"the cluster {report.name} is stopping; try again when it is down")
            return


async def _plan_volume_adoption(
    context: Context, plan: UpPlan, file: ClusterFile, existing: Manifest | None
) -> ClusterFile:
    """Decide whether the cluster adopts Docker Compose's volumes, and report the data that already exists.

    Only one cluster adopts them: never a copy, a restored backup or a second checkout.
    """
    if existing is None and plan.backup is None and file.compose_project:
        others = (context.machine.manifest(one.directory) for one in context.machine.clusters())
        is_taken = any(one.uses_compose_volumes and one.compose_project == file.compose_project for one in others)
        file = attrs.evolve(file, uses_compose_volumes=not is_taken)
    if any(service.task_template.is_container for service in file.services.values()):
        from swarmtui.commands.up.existing_data import check_existing_data  # loads an HTTP client

        await check_existing_data(context, file, existing)
    return file


def _apply_scale_option(plan: UpPlan, options: UpOptions) -> UpPlan:
    """Apply --scale as if it were in the file, so that the next `up` restores the file's count, as in Compose."""
    for name, replicas in options.scale:
        from swarmtui.commands.options.service import scaled_spec

        if plan.file is None or name not in plan.services:
            raise CommandFailed(f"--scale: no such service: {name}; {typo_hint(name, plan.services)}")
        services = {**plan.services, name: scaled_spec(plan.services[name], replicas)}
        plan = attrs.evolve(plan, file=attrs.evolve(plan.file, services=services))
    return plan


def is_running(context: Context, plan: UpPlan) -> bool:
    return plan.cluster_exists and context.machine.is_running(plan.directory)


def _check_service_names(plan: UpPlan, options: UpOptions) -> None:
    for name in options.reset:
        if name not in plan.services:
            raise CommandFailed(f"--reset: no such service in the file: {name}; {typo_hint(name, plan.services)}")
    name = options.exit_code_from
    if plan.file is not None and name in plan.file.others:
        raise WrongUsage(f"--exit-code-from: {name} is not among the services to start; add it to the command")
    if name and name not in plan.services:
        raise WrongUsage(f"--exit-code-from: no such service: {name}; {typo_hint(name, plan.services)}")


async def _refuse_ports_of_other_clusters(
    context: Context, services: Mapping[str, ServiceSpec], directory: Path
) -> None:
    """Raise CommandFailed if another cluster holds the published port of a dependency.

    Otherwise a second checkout of a project would connect to the first one's database and migrate it.
    """
    needed_by = {other: name for name, others in dependency_graph(services.values()).items() for other in others}
    for name in sorted(needed_by.keys() & services.keys()):
        fixed = (one for one in services[name].endpoint_spec.ports if not one.published_range)
        for port in (one.published_port for one in fixed if one.protocol == "tcp"):
            other = context.machine.cluster_at_port(port) if await context.machine.is_port_open(port) else None
            if other is not None and not is_same_directory(other, directory):
                raise CommandFailed(
                    f"port {port} of {name} is taken by the cluster in {other.parent}, and {needed_by[name]} "
                    "would connect to that cluster; publish another port, "
                    f"or stop it with: swarmtui down --cluster {shlex.quote(str(other.parent))}"
                )


def inactive_venv_note(base: Path, services: Mapping[str, ServiceSpec], shell: Mapping[str, str]) -> str:
    """Return a warning if activating the project's virtual environment would change a service's command, or ""."""
    if shell.get("VIRTUAL_ENV"):  # the user has already activated an environment
        return ""
    path = shell.get("PATH", os.defpath)
    for name in VENV_NAMES:
        programs = os.path.realpath(base / name / "bin")
        if programs in map(os.path.realpath, path.split(os.pathsep)):
            return ""
        # Tasks fall back to swarmtui's own virtual environment, which may also be the project's.
        fallback = os.path.realpath(os.path.dirname(sys.executable))
        if affected := find_changed_programs(services, f"{path}:{fallback}", f"{programs}:{path}"):
            return (
                f"{name} is not activated, so its Python and packages are not used by {join_names(list(affected))}; "
                f"run: source {shlex.quote(os.path.join(programs, 'activate'))} && swarmtui up"
            )
    return ""


def hosts_hint(services: Mapping[str, ServiceSpec], hosts: Path = HOSTS) -> str:
    """Return a hint with the line to add to `/etc/hosts`, or "" if all names resolve. Makes no DNS queries."""
    missing = sorted(_addressed_services(services) - _read_host_names(hosts))
    if not missing:
        return ""
    verb = "is" if len(missing) == 1 else "are"
    line = f"127.0.0.1 {' '.join(missing)}"
    command = f"echo '{line}' | sudo tee -a {HOSTS}"
    return f"{', '.join(missing)} {verb} addressed by name; to resolve to this machine, run: {command}"


def _addressed_services(services: Mapping[str, ServiceSpec]) -> set[str]:
    """Return the services that appear as `name:port` in another service's command or environment."""
    found: set[str] = set()
    for name, spec in services.items():
        if spec.task_template.is_container:
            continue  # containers resolve service names through the engine
        container = spec.task_template.container_spec
        found |= {host for host in _host_names_in((*container.args, *container.env)) if host != name}
    return found & services.keys()


def _host_names_in(texts: Iterable[str]) -> set[str]:
    return {name for text in texts for name in _HOST_BEFORE_PORT.findall(text)}


def _read_host_names(hosts: Path) -> set[str]:
    try:
        lines = hosts.read_text(errors="replace").splitlines()
    except OSError:
        return set()
    return {name for line in lines for name in line.partition("#")[0].split()[1:]}
