"""Follows a stack on a Docker swarm until each of its services is healthy or has failed."""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from contextlib import suppress

import trio

from swarmtui.commands.docker_swarm.deploy.exits import TaskExits, describe_last_output
from swarmtui.commands.docker_swarm.deploy.stack_poll import poll_stack
from swarmtui.commands.docker_swarm.status import judge_swarm
from swarmtui.commands.docker_swarm.waiting import OUTAGE_MAX_S
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.framework.output import Failure, Line, Note, Output
from swarmtui.commands.query.problems import describe_stack, result_fields
from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.docker_swarm.health_checks import read_check_failures
from swarmtui.docker_swarm.records import read_task_state
from swarmtui.docker_swarm.snapshot import Snapshot
from swarmtui.health.problems import Problem, ProblemKind, worst_problems_first
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.health.stalled_update import stalled_update_trouble
from swarmtui.health.swarm_deploy import DeployedService
from swarmtui.health.verdict import ServiceVerdict, find_swarm_notes
from swarmtui.objects.slots.crash_loops import RECOVERED_AFTER_S, find_crash_loop
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.states import NodeState

POLL_S = 0.5


class StackWatch:
    """Waits for a deployed stack. Call `record_earlier_tasks` before the deploy, so that old failures are ignored.

    `credentials` are hidden in the output of a failed task.
    """

    def __init__(
        self, swarm: DockerSwarm, stack: str, out: Output, credentials: Collection[str], *, quiet: bool
    ) -> None:
        self._swarm = swarm
        self._stack = stack
        self._out = out
        self._credentials = credentials
        self._quiet = quiet
        self._label_filter = [f"{STACK_LABEL}={stack}"]
        self._earlier_exit_ids: set[str] = set()
        self._earlier_live_ids: set[str] = set()
        self._stalled_names: set[str] = set()  # of the services whose stall has been reported
        self._exits = TaskExits(())
        self._states: list[SlotProgress] = []  # of the services, at the last successful poll
        self._verdicts: Sequence[ServiceVerdict] = ()
        self._problems: Sequence[Problem] = ()
        self._outage_error = ""

    async def record_earlier_tasks(self) -> None:
        tasks = await self._swarm.get("/tasks", filters(label=self._label_filter))
        self._earlier_exit_ids = {task["ID"] for task in tasks if read_task_state(task["Status"]["State"]).is_terminal}
        self._earlier_live_ids = {task["ID"] for task in tasks} - self._earlier_exit_ids
        self._exits = TaskExits(self._earlier_exit_ids)

    async def wait(self, names: Collection[str], limit_s: float, migrations: Collection[str] = ()) -> None:
        """Wait until the services are healthy, or raise CommandFailed. Raises TryLater if the swarm is unreachable.

        `migrations` names the services that must complete. It is no failure if only they are unfinished at the limit.
        """
        services = [
            DeployedService(name, self._earlier_exit_ids, self._earlier_live_ids, is_migration=name in migrations)
            for name in names
        ]
        with trio.move_on_after(limit_s) as timeout:
            await self._poll_until_settled(services)
        see = f"see: swarmtui stack ps --no-trunc {self._stack}"
        if self._outage_error:
            raise TryLater(f"stack {self._stack} was deployed, but its state is unknown: {self._outage_error}")
        unhealthy = [state for state in self._states if state.mark is not SlotMark.RUNNING]
        if not unhealthy:
            with trio.move_on_at(timeout.deadline):
                await self._wait_for_recoveries(services)
        failed_names = {state.name for state in unhealthy}
        if unhealthy and failed_names <= {service.name for service in services if service.is_migrating}:
            self._report_unfinished_migrations(unhealthy, limit_s)
            return
        for problem in self._problems:
            if problem.subject not in failed_names:
                self._out.show(Note(str(problem)))
        for state in unhealthy:
            self._out.show(Failure(f"{state.name}: {state.text}"))
            await self._explain_last_exit(state.name)
        if timeout.cancelled_caught:
            raise CommandFailed(f"stack {self._stack} is not healthy after {limit_s:g} s, and Docker continues; {see}")
        if unhealthy:
            raise CommandFailed(f"the deploy of stack {self._stack} failed; {see}")
        self._out.show(Line(describe_stack(self._stack, self._problems), more_fields=result_fields(self._problems)))

    def _report_unfinished_migrations(self, states: Sequence[SlotProgress], limit_s: float) -> None:
        unfinished = [_unfinished_problem(state, limit_s) for state in states]
        problems = worst_problems_first([*self._problems, *unfinished])
        for problem in problems:
            self._out.show(Note(str(problem)))
        self._out.show(Line(describe_stack(self._stack, problems), more_fields=result_fields(problems)))

    def _report_new_stalls(self, snapshot: Snapshot) -> None:
        """Say at once why an update waits. The verdicts cannot tell, because they lack the tasks of lost nodes."""
        for verdict in self._verdicts:
            stall = stalled_update_trouble(verdict.service, snapshot.tasks, snapshot.nodes, snapshot.time)
            if stall and stall.service not in self._stalled_names:
                self._stalled_names.add(stall.service)
                self._out.show(Note(str(stall)))
        for note in find_swarm_notes(self._verdicts, snapshot.time):
            if note.subject not in self._stalled_names:
                self._stalled_names.add(note.subject)
                self._out.show(Note(note.text))

    async def _explain_last_exit(self, service_name: str) -> None:
        task = self._exits.last_exit(service_name)
        if task is None:
            return
        if cause := self._exits.describe_health_check(task):
            check_failures = await read_check_failures(self._swarm, [task])
            if check_failures.get(task.id, True):
                self._out.show(Failure(cause))
        for line in await describe_last_output(self._swarm, task, self._credentials):
            self._out.show(Note(line))

    async def _wait_for_recoveries(self, services: Sequence[DeployedService]) -> None:
        """Let a service that crashed until the others were healthy run for long enough to count as recovered."""
        with trio.move_on_after(RECOVERED_AFTER_S), suppress(SwarmError):
            while any(find_crash_loop(verdict.slots, self._swarm.now()) for verdict in self._verdicts):
                await trio.sleep(POLL_S)
                await self._poll_services(services)

    async def _poll_until_settled(self, services: Sequence[DeployedService]) -> None:
        """Poll until every service is healthy or has failed, or the swarm has not answered for OUTAGE_MAX_S."""
        answered_at = trio.current_time()
        while trio.current_time() - answered_at < OUTAGE_MAX_S:
            try:
                states = await self._poll_services(services)
            except SwarmError as error:
                if not self._outage_error:
                    self._out.show(Note(f"{error}; still waiting"))
                self._outage_error = str(error)
                for service in services:
                    service.restart_timers()
            else:
                for state in states:
                    if not self._quiet and state not in self._states and state.mark is not SlotMark.FAILED:
                        self._out.show(Line(f"{state.name}: {state.text}"))
                marks = [state.mark for state in states]
                previous_marks = [state.mark for state in self._states]
                # A failure must last for two polls, because the service may recover once another one is healthy.
                is_settled = {*marks} <= {SlotMark.RUNNING, SlotMark.FAILED} and marks == previous_marks
                self._states = states
                self._outage_error = ""
                answered_at = trio.current_time()
                if is_settled or {*marks} == {SlotMark.RUNNING}:
                    return
            await trio.sleep(POLL_S)

    async def _poll_services(self, services: Sequence[DeployedService]) -> list[SlotProgress]:
        snapshot, self._verdicts = await poll_stack(self._swarm, self._stack, {service.name for service in services})
        polled_at = trio.current_time()
        self._exits.observe(snapshot.tasks)
        self._report_new_stalls(snapshot)
        _, self._problems = judge_swarm(self._swarm, snapshot, self._verdicts)
        verdicts = {verdict.service.name: verdict for verdict in self._verdicts}
        has_new_leader = any(node.status.state is NodeState.UNKNOWN for node in snapshot.nodes)
        states = []
        for service in services:
            if service.name not in verdicts:
                states.append(SlotProgress(service.name, SlotMark.FAILED, "the service was removed"))
                continue
            if has_new_leader:  # it has not heard from every node yet
                service.restart_timers()
            verdict = verdicts[service.name]
            if tasks := service.tasks_to_inspect(verdict):
                service.record_inspection(tasks, await read_check_failures(self._swarm, tasks))
            states.append(service.observe(verdict, polled_at, _last_healthy_at(services)))
        return states


def _unfinished_problem(state: SlotProgress, limit_s: float) -> Problem:
    cause = f"{state.name} is unfinished after {limit_s:g} s ({state.text}), and Docker continues"
    return Problem(ProblemKind.SERVICE, state.name, "UNFINISHED", cause, f"see: swarmtui service ps {state.name}")


def _last_healthy_at(services: Sequence[DeployedService]) -> float:
    return max((service.healthy_at for service in services if service.healthy_at is not None), default=-math.inf)
