"""Keeps a service's dependencies running for the duration of `run`.

A cluster that was started only for `run` has the marker file `for-run`. Each `run` holds a shared lock on the file, and
the last one to finish shuts the cluster down. `up` deletes the file, so the cluster then keeps running.
"""

import fcntl
import itertools
from collections.abc import AsyncIterator, Iterable
from contextlib import ExitStack, asynccontextmanager, suppress
from pathlib import Path

import attrs
import trio

from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting.confirmed_tables import fetch_confirmed
from swarmtui.commands.cluster.waiting.polling import POLL_S, STALL_TIMEOUT_S, Poller
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Item, Line, Note, Output
from swarmtui.commands.framework.signals import raising_on_signal
from swarmtui.commands.local.apply.facts import read_file_facts, read_snapshot
from swarmtui.commands.local.apply.file_specs import is_written_from_file
from swarmtui.commands.local.apply.inputs import ApplyRequest, Verb
from swarmtui.commands.local.apply.plan import decide_services
from swarmtui.commands.local.apply.steps import Action, ServiceDecision
from swarmtui.commands.local.images.provide import provide_images
from swarmtui.commands.local.ports.moved.missing_addresses import step_before_move
from swarmtui.commands.local.ports.taken.by_program import (
    find_taken_by_programs,
    find_taken_fixed_ports,
)
from swarmtui.commands.local.ports.taken.report import taken_port_advice
from swarmtui.commands.local.up.bring_up import bring_up
from swarmtui.commands.machine.last_run import read_run, save_run
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.datadir.markers.for_run import run_marker
from swarmtui.health.obstacles import diagnose_unmet
from swarmtui.health.port_advice import other_port_choices
from swarmtui.health.troubles import stopped_container_trouble
from swarmtui.health.verdict import judge_service
from swarmtui.objects.dependencies import describe_waiting, make_lookup, unmet_dependencies
from swarmtui.objects.port_waits import called_dependencies, index_by_name
from swarmtui.objects.records import Service
from swarmtui.objects.specs import Dependency, ServiceSpec
from swarmtui.project.selection import select_services


@attrs.frozen
class StderrOutput:
    """An output that sends lines to stderr, because stdout is reserved for the command that `run` executes."""

    _out: Output

    def show(self, item: Item) -> None:
        self._out.show(Note(item.text) if isinstance(item, Line) else item)


@asynccontextmanager
async def running_dependencies(
    context: Context, options: UpOptions, name: str, project: LoadedProject
) -> AsyncIterator[None]:
    """Keep the dependencies of the service `name` running. Raises CommandFailed if a required one does not start."""
    directory = project.directory
    marker = run_marker(directory)
    on_stderr = attrs.evolve(context, out=StderrOutput(context.out))
    dependencies = _Dependencies(on_stderr, options, project, name)
    try:
        with ExitStack() as locks:
            async with raising_on_signal():
                await _wait_for_shared_lock(on_stderr.out, marker, locks)
                if not await dependencies.are_met():
                    await dependencies.start()
                    _try_lock(marker, fcntl.LOCK_SH, locks)  # `start` may have just created the marker
                    await dependencies.wait()
                await dependencies.refuse_taken_ports()
                yield
    finally:
        # The exclusive lock succeeds only if the cluster was started for `run`, and no other `run` still needs it.
        with ExitStack() as locks, trio.CancelScope(shield=True):
            if _try_lock(marker, fcntl.LOCK_EX, locks) and context.machine.is_running(directory):
                run = await read_run(on_stderr, directory)
                await shut_down(context, directory, context.machine.manifest(directory).name, out=on_stderr.out)
                # Save the run only now. If it were saved before the shutdown, its containers would be kept too.
                save_run(on_stderr.out, directory, run, only_logs=True)


async def _wait_for_shared_lock(out: Output, marker: Path, exit_stack: ExitStack) -> None:
    """Lock the marker if it exists. Another `run` holds an exclusive lock on it while it shuts the cluster down."""
    with suppress(OSError):
        file = exit_stack.enter_context(marker.open("r+b"))
        for attempt in itertools.count():
            with suppress(BlockingIOError):
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
                return
            if attempt == 0:
                out.show(Note("waiting for an earlier run to stop the cluster"))
            await trio.sleep(POLL_S)


def _try_lock(path: Path, lock_mode: int, exit_stack: ExitStack) -> bool:
    """Try to lock `path` without blocking. Return False if it is missing or another process's lock conflicts."""
    with suppress(OSError):
        fcntl.flock(exit_stack.enter_context(path.open("r+b")), lock_mode | fcntl.LOCK_NB)
        return True
    return False


def _is_outdated(decision: ServiceDecision) -> bool:
    """Whether `run` must apply the file to a dependency that is ready.

    Only a missing or changed service counts. `up` would also run a finished one again, but then every `run` would
    repeat a migration.
    """
    if decision.stored is None or decision.action is Action.UPDATE:
        return True
    return not is_written_from_file(decision.file, decision.stored.spec)


class _Dependencies:
    """The dependencies of a service."""

    def __init__(self, context: Context, options: UpOptions, project: LoadedProject, name: str) -> None:
        self._context = context
        self._options = options
        self._project = project
        self._name = name
        self._directory = project.directory
        self._services = project.services
        self._direct_dependencies = tuple(
            dependency for dependency in project.services[name].depends_on if dependency.service in project.services
        )

    async def are_met(self) -> bool:
        """Whether all dependencies are ready and up to date, so that no `up` is needed."""
        machine = self._context.machine
        names = self._all_dependency_names(self._direct_dependencies)
        if not names:
            return True
        if not machine.is_running(self._directory):
            return False
        async with machine.connect(self._directory) as cluster:
            tables = await fetch_confirmed(attrs.evolve(self._context, connected_cluster=cluster))
        deployed = [service for service in tables.services if service.name in names and not service.stopped]
        if len(deployed) < len(names):
            return False
        if self._unmet_dependencies(tables) or self._find_trouble(tables, self._direct_dependencies):
            return False
        return not await self._any_differs_from_file(deployed)

    async def _any_differs_from_file(self, services: list[Service]) -> bool:
        """Whether `up` would update one of the services, because its settings, secrets or image have changed."""
        if self._options.build or self._options.pull:
            return True
        assert self._project.file is not None
        file = attrs.evolve(
            self._project.file, services={service.name: self._services[service.name] for service in services}
        )
        file = await provide_images(self._context, file, self._project.env_file.parent, self._options)
        async with self._context.machine.connect(self._directory) as cluster:
            context = attrs.evolve(self._context, connected_cluster=cluster)
            facts = await read_file_facts(context, file, await read_snapshot(context, file))
        return any(map(_is_outdated, decide_services(ApplyRequest(verb=Verb.RUN, file=file), facts)))

    async def start(self) -> None:
        """Start the dependencies with `up -d`. If any is optional, `wait` decides whether a failure matters."""
        names = tuple(dependency.service for dependency in self._direct_dependencies)
        up_options = attrs.evolve(self._options, names=names, detach=True, wait_timeout=STALL_TIMEOUT_S, for_run=True)
        try:
            await bring_up(self._context, up_options)
        except SomeFailed:
            await self.refuse_taken_ports()
            if all(dependency.required for dependency in self._direct_dependencies):
                raise await self._failure(f"the dependencies of {self._name} failed to start") from None

    async def wait(self) -> None:
        """Wait until every dependency's condition holds, because `up` may return while a migration is running."""
        last_note = ""
        async with self._context.machine.connect(self._directory) as cluster:
            context = attrs.evolve(self._context, connected_cluster=cluster)
            async for _ in Poller():
                tables = await fetch(context, "service", "task", "node", consistent=True)
                if not (missing := self._unmet_dependencies(tables)):
                    return
                if trouble := self._find_trouble(tables, missing):
                    await self.refuse_taken_ports()
                    raise await self._failure(f"{trouble}\n{self._name} depends on it")
                note = f"{self._name} {describe_waiting(missing)}"
                if note != last_note:
                    last_note = note
                    context.out.show(Note(last_note))

    async def refuse_taken_ports(self) -> None:
        """Raise CommandFailed if the command would use another program that holds a dependency's port.

        Its program is no task, so no node checks that.
        """
        find = index_by_name(Service(id="", spec=spec) for spec in self._services.values())
        called = called_dependencies(Service(id="", spec=self._services[self._name]), find)
        needed_names = {service.name for service in called if service.spec.endpoint_spec.ports}
        if not needed_names or not self._context.machine.is_running(self._directory):
            return
        async with self._context.machine.connect(self._directory) as cluster:
            context = attrs.evolve(self._context, connected_cluster=cluster)
            tables = await fetch(context, "service", "task", "node")
            stored = [verdict for verdict in tables.verdicts() if verdict.service.name in needed_names]
            needed = [verdict for verdict in stored if not verdict.service.wants_none]
            failed = [verdict.service.spec for verdict in needed if verdict.trouble(context.wall())]
            forwarded = await find_taken_by_programs(
                context, [verdict.service.spec for verdict in needed], tables.services
            )
            bound = await find_taken_fixed_ports(context, failed)
        for taken in (*forwarded, *bound):
            step = step_before_move(self._context.place, self._project, taken.service, taken.port, self._callers())
            choices = (
                "free the port and repeat this command",
                other_port_choices(can_move=bool(forwarded), first_step=step),
                f"or, to use that server on purpose, run: {self._options.run_without_dependencies}",
            )
            raise CommandFailed(f"{self._name} is held back, because {taken}; {'; '.join(choices)}")

    def _callers(self) -> Iterable[ServiceSpec]:
        """Return the service and all that `run` starts for it."""
        return select_services(self._services, [self._name]).values()

    async def _failure(self, problem: str) -> CommandFailed:
        """If another cluster holds a dependency's port, --no-deps would run the command on that cluster's data."""
        dependencies = [self._services[name] for name in sorted(self._all_dependency_names(self._direct_dependencies))]
        advice = await taken_port_advice(self._context.machine, self._project, dependencies)
        return CommandFailed(f"{problem}; {advice or f'run it alone with: {self._options.run_without_dependencies}'}")

    def _all_dependency_names(self, dependencies: tuple[Dependency, ...]) -> set[str]:
        return set(select_services(self._services, [dependency.service for dependency in dependencies]))

    def _unmet_dependencies(self, tables: TableSnapshot) -> tuple[Dependency, ...]:
        lookup = make_lookup(tables.services, tables.tasks, tables.nodes, self._context.wall())
        return unmet_dependencies(self._direct_dependencies, lookup)

    def _find_trouble(self, tables: TableSnapshot, dependencies: tuple[Dependency, ...]) -> str:
        """Return why one of the dependencies cannot become ready, or "" if all still can."""
        names = self._all_dependency_names(dependencies)
        tasks = tables.tasks_by_service()
        missing = {dependency.service for dependency in self._unmet_dependencies(tables)}
        lookup = make_lookup(tables.services, tables.tasks, tables.nodes, self._context.wall())
        for service in tables.services:
            if service.name not in names:
                continue
            if service.name in missing and service.stopped:
                return str(diagnose_unmet(service, lookup, tables.nodes))
            verdict = judge_service(service, tasks[service.id], tables.nodes)
            trouble = verdict.trouble(self._context.wall()) or stopped_container_trouble(service, verdict.convergence)
            if trouble:
                return str(trouble)
            if service.name in missing and verdict.convergence.is_over and not verdict.convergence.running:
                return f"{service.name} has exited and cannot become healthy"
        return ""
