"""Ends a local command that has waited for services: new servers get time to listen, and problems are named.

The command has succeeded by then, and nothing here fails it. All its services share one period to listen. `up` ends
with the same `PortWait` and the same words, but within its own polls, because a crash in that period still fails it.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

import attrs
import trio
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Note, WaitProgress
from swarmtui.commands.query.problems import LATE_HOST_S
from swarmtui.commands.waiting.cluster_poll import ClusterPoll, complete_poll
from swarmtui.commands.waiting.polling import Poller
from swarmtui.commands.waiting.ports import PortWait
from swarmtui.health.headline import headline
from swarmtui.health.ports import silent_port_trouble
from swarmtui.health.problems import Problem, ProblemKind
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport, SilentPort

DEADLINE_MARGIN_S = 0.5  # the ending stops this long before its caller's time limit, such as the console's
_KINDS_OF_SERVICES = (ProblemKind.SERVICE, ProblemKind.PAUSED_TASK, ProblemKind.MISSING_TASKS)


class AwaitedService(Struct, frozen=True):
    """A service whose tasks are ready. A server's `last_progress` has not been shown, because it may never listen."""

    name: str
    last_progress: WaitProgress | None = None


async def end_wait(context: Context, services: Sequence[AwaitedService], *, stack: str = "") -> None:
    """Wait for the services' ports, and name their problems. The deploy of a `stack` also names the cluster's."""
    if not services and not stack:
        return
    ending = _Ending(context, services, stack)
    why_unknown = "the command's time is up"
    with trio.move_on_at(trio.current_effective_deadline() - DEADLINE_MARGIN_S):
        try:
            await ending.wait_and_report()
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


def describe_optional_port(port: SilentPort) -> str:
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
        self._port_wait = PortWait(context, only_servers=True)

    async def wait_and_report(self) -> None:
        async for _ in Poller():
            poll, host = await self._poll()
            if host is None:
                break
            await self._port_wait.poll(poll.verdicts, host)
            if not self._port_wait.reasons:
                host = self._port_wait.with_findings(host)
                break
            self._show_awaited_port()
        problems = poll.list_problems(host)
        if not self._stack:
            problems = [problem for problem in problems if _concerns_services(problem, poll)]
        self._report(problems)

    async def _poll(self) -> tuple[ClusterPoll, HostReport | None]:
        """Poll the cluster, and leave out the services of other commands."""
        cluster = self._context.cluster
        status, records, host = await cluster.status_with_sources()
        with suppress(ExpectedError):
            host = host or await cluster.host.report(LATE_HOST_S)
        if host is not None:
            host = attrs.evolve(host, reloading_services=tuple(self._names.intersection(host.reloading_services)))
        poll = await complete_poll(self._context, status, records)
        verdicts = [verdict for verdict in poll.verdicts if verdict.service.name in self._names]
        return replace(poll, verdicts=verdicts), host

    def _show_awaited_port(self) -> None:
        for port in self._port_wait.awaited:
            if progress := self._last_progress.get(port.service):
                text = f"Waiting for {port.task} to listen on port {port.port}"
                self._context.out.show(replace(progress, done=False, text=text))
                return

    def _report(self, problems: Sequence[Problem]) -> None:
        out = self._context.out
        optional_ports = self._port_wait.optional_ports(problems)
        doubted_names = {problem.subject for problem in problems} | {port.service for port in optional_ports}
        for name, progress in self._last_progress.items():
            if name not in doubted_names:
                out.show(progress)
        for text in (*self._port_wait.notes, *map(describe_optional_port, optional_ports), *map(str, problems)):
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
