"""Decides when a command gives up on processes that wait for the port of a dependency (`objects.port_waits`)."""

from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress

import trio

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Failure
from swarmtui.health.obstacles import diagnose_unmet, unmet_services
from swarmtui.health.port_advice import other_port_choices, taken_port_choices, variable_step
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.objects.dependencies import RecordLookup, waits_for_port
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.port_waits import guarded_dependencies
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import HostReport

RESUME_S = 3.0  # a waiting task notices within this time that the port is free


class BlockedStarts:
    """The state of one command's wait, which began at the Unix time `since`."""

    def __init__(self, since: float) -> None:
        self._since = since
        self._first_seen_at: dict[str, float] = {}  # by task ID, on trio's clock

    def may_resume(self, tasks: Iterable[Task]) -> bool:
        """Whether one of the tasks was waiting before the command, and so may not know yet that the port is free."""
        now = trio.current_time()
        earlier = (task for task in tasks if waits_for_port(task) and task.status.timestamp < self._since)
        seen_at = [self._first_seen_at.setdefault(task.id, now) for task in earlier]
        return any(now < time + RESUME_S for time in seen_at)

    def is_about_to_wait(self, service: Service, lookup: RecordLookup, report: HostReport) -> bool:
        """Whether the port of a dependency is taken, and a task of the service has yet to report its wait."""
        taken_names = {port.service for port in report.published if port.is_taken}
        dependencies = guarded_dependencies(service, lookup.service) if taken_names else []
        if not any(other.name in taken_names for other in dependencies):
            return False
        unstarted = (task for task in lookup.tasks(service.id) if task.status.state <= TaskState.READY)
        return any(is_runnable(task) and not task.status.error and not self._was_cleared(task) for task in unstarted)

    def _was_cleared(self, task: Task) -> bool:
        """Whether the task found the ports free before the command. It asks again only when it is told to start."""
        status = task.status
        is_held = status.state is TaskState.READY and task.desired_state is TaskState.READY
        return is_held and not status.awaited_ports and status.timestamp < self._since

    async def fail_if_waiting(
        self, context: Context, service: Service, lookup: RecordLookup, nodes: Collection[Node]
    ) -> None:
        """Raise CommandFailed if the service waits for a port, or waits for a dependency that does."""
        is_blocked = any(task.desired_state is TaskState.READY for task in lookup.tasks(service.id))
        dependencies = unmet_services(service, lookup) if is_blocked else []
        for other in (service, *dependencies):
            waiting = list(filter(waits_for_port, lookup.tasks(other.id)))
            if waiting and not self.may_resume(waiting):
                trouble = diagnose_unmet(other, lookup, list(nodes))
                if trouble is not None and trouble.kind is TroubleKind.WAITING:
                    raise CommandFailed(trouble.text, advice=await _with_other_choices(context, trouble, other))


async def _with_other_choices(context: Context, trouble: Trouble, service: Service) -> str:
    """`up` and `status` name these on the line about the port, which other commands do not print."""
    if not trouble.awaited:
        return trouble.see
    step = await _step_before_move(context, trouble.awaited)
    return f"{trouble.see}; {other_port_choices(can_move=is_from_project(service), first_step=step)}"


async def _step_before_move(context: Context, dependency: str) -> str:
    with suppress(ExpectedError):  # the rest of the advice holds without the host's answer
        for port in (await context.cluster.host.report()).published:
            if port.service == dependency and port.is_taken:
                return variable_step(dependency, port.port, port.callers_without_address)
    return ""


def waiting_failures(troubles: Iterable[Trouble]) -> Iterator[Failure]:
    """Yield a failure for each of the project's services that waits for a port. Those of one port share the advice."""
    by_dependency: dict[str, list[Trouble]] = {}
    for trouble in troubles:
        if trouble.awaited:
            by_dependency.setdefault(trouble.awaited, []).append(trouble)
    for dependency, (*others, last) in by_dependency.items():
        yield from (Failure(trouble.text) for trouble in others)
        advice = taken_port_choices(dependency, [trouble.service for trouble in (*others, last)])
        yield Failure(f"{last.text}; {advice}", last.text)
