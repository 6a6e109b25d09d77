"""Ends a local command that has waited for services: new servers get time to listen, and problems are named.

The command has succeeded by then, and nothing here fails it. All its services share one period to listen. `up` ends
with the same `PortWait` and the same words, but within its own polls, because a crash in that period still fails it.
"""

from collections.abc import Sequence

import attrs
import trio
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.commands.cluster.waiting.cluster_poll import ClusterPoll, poll_cluster
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.cluster.waiting.ports import PortFindings, PortWait, wait_until_started
from swarmtui.commands.cluster.waiting.step_limit import outside_step_limit
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note, WaitProgress
from swarmtui.health.headline import headline
from swarmtui.health.notes import HealthNote, find_notes
from swarmtui.health.ports.troubles import silent_port_trouble
from swarmtui.health.problems import Problem, ProblemKind
from swarmtui.health.verdict import starting_servers
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport, SilentPort

DEADLINE_MARGIN_S = 0.5  # the ending stops this long before its caller's time limit, such as the console's
_KINDS_OF_SERVICES = (ProblemKind.SERVICE, ProblemKind.PAUSED_TASK, ProblemKind.MISSING_TASKS)


class AwaitedService(Struct, frozen=True):
    """A service whose tasks are ready. A server's `last_progress` has not been shown, because it may never listen."""

    name: str
    last_progress: WaitProgress | None = None


async def end_wait(
    context: Context, services: Sequence[AwaitedService], *, stack: str = "", is_restart: bool = False
) -> None:
    """Wait for the services' ports, and name their problems. The deploy of a `stack` also names the cluster's.

    A restart also waits for a Procfile's server that has listened before.
    """
    if not services and not stack:
        return
    ending = _Ending(context, services, stack)
    why_unknown = "the command's time is up"
    with outside_step_limit(), trio.move_on_at(trio.current_effective_deadline() - DEADLINE_MARGIN_S):
        try:
            await ending.wait_and_report(is_restart=is_restart)
            return
        except ExpectedError as error:
            why_unknown = error.problem
    context.out.show(Note(f"{ending.success}, but not known to be healthy: {why_unknown}; see: swarmtui status"))


def describe_success(success: str, problems: Sequence[Problem], optional_ports: Sequence[SilentPort]) -> str:
    """Add to the words for a success, such as `is up`, what is wrong nevertheless."""
    if problems:
        return f"{success}, but not healthy ({headline(problems)})"
    if names := [port.service for port in optional_ports]:
        return f"{success}, but no port of {', '.join(names)} is open"
    return success


def describe_ports(optional_ports: Sequence[SilentPort], notes: Sequence[HealthNote]) -> list[str]:
    """Return one line for each port that is no problem, but does not answer."""
    lines = {(note.subject, note.port): note.text for note in notes}
    for port in optional_ports:
        key = (port.service, port.port)
        if key not in lines or port.unreachable_address:  # this line also says where it must listen
            lines[key] = _describe_optional_port(port)
    return list(lines.values())


def _describe_optional_port(port: SilentPort) -> str:
    trouble = silent_port_trouble(port)
    advice = "" if port.unreachable_address else f"; if something should be, {trouble.see}"
    return trouble.text + advice


class _Ending:
    def __init__(self, context: Context, services: Sequence[AwaitedService], stack: str) -> None:
        self.success = f"stack {stack} is deployed" if stack else "done"
        self._context = context
        self._stack = stack
        self._names = {service.name for service in services}
        self._last_progress = {service.name: service.last_progress for service in services if service.last_progress}

    async def wait_and_report(self, *, is_restart: bool) -> None:
        port_wait = PortWait(self._context, only_servers=True)
        ports = PortFindings()
        async for _ in Poller():
            poll, host = await self._poll()
            if host is None:
                break
            ports = await port_wait.poll(poll.verdicts, host)
            if not ports.reasons:
                break
            self._show_awaited_port(ports)
        servers = starting_servers(poll.verdicts, host) if host and is_restart else []
        if known_servers := [server for server in servers if server.has_listened]:
            await wait_until_started(self._context.cluster, known_servers)
            poll, host = await self._poll()
        notes = [note for note in find_notes(host, poll.time) if note.subject in self._names]
        problems = poll.list_problems(host)
        if not self._stack:
            problems = [problem for problem in problems if _concerns_services(problem, poll)]
        self._report(ports, problems, notes)

    async def _poll(self) -> tuple[ClusterPoll, HostReport | None]:
        """Poll the cluster, and leave out the services of other commands."""
        poll, host = await poll_cluster(self._context)
        if host is not None:
            host = attrs.evolve(host, reloading_services=tuple(self._names.intersection(host.reloading_services)))
        verdicts = [verdict for verdict in poll.verdicts if verdict.service.name in self._names]
        return replace(poll, verdicts=verdicts), host

    def _show_awaited_port(self, ports: PortFindings) -> None:
        for port in ports.awaited:
            if progress := self._last_progress.get(port.service):
                text = f"Waiting for {port.task} to listen on port {port.port}"
                self._context.out.show(replace(progress, done=False, text=text))
                return

    def _report(self, ports: PortFindings, problems: Sequence[Problem], notes: Sequence[HealthNote]) -> None:
        out = self._context.out
        optional_ports = ports.optional_ports(problems)
        reported_names = {problem.subject for problem in problems} | {port.service for port in optional_ports}
        for name, progress in self._last_progress.items():
            if name not in reported_names:
                out.show(progress)
        for text in (*ports.harmless_conflicts, *describe_ports(optional_ports, notes), *map(str, problems)):
            out.show(Note(text))
        if problems or optional_ports:
            out.show(Note(describe_success(self.success, problems, optional_ports)))


def _concerns_services(problem: Problem, poll: ClusterPoll) -> bool:
    """Whether it is a problem of the polled services, or says why their state is not known."""
    if problem.kind is ProblemKind.QUORUM:
        return poll.tables.stale
    if problem.kind is ProblemKind.NODE:
        return not problem.subject  # the host, which alone knows the ports
    return problem.kind in (ProblemKind.STOPPING, *_KINDS_OF_SERVICES)
