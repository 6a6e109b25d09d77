"""Follows a stack on a Docker swarm until each of its services is healthy or has failed."""

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress

import trio

from swarmtui.commands.docker_swarm.deploy.exits import (
    KnownValues,
    SuspectedCheck,
    TaskExits,
    describe_last_output,
    with_suspected_check,
)
from swarmtui.commands.docker_swarm.deploy.gate import Gate, exited_dependency_trouble
from swarmtui.commands.docker_swarm.deploy.migrations import with_new_release
from swarmtui.commands.docker_swarm.deploy.release import Release, ReleaseReplaced, read_stored_services
from swarmtui.commands.docker_swarm.deploy.result import (
    Rollout,
    outage_problem,
    replaced_problem,
    result_line,
    unfinished_problem,
)
from swarmtui.commands.docker_swarm.deploy.stack_poll import judge_other_services, poll_stack
from swarmtui.commands.docker_swarm.deploy.starts import find_started_tasks
from swarmtui.commands.docker_swarm.status import judge_swarm, list_notes
from swarmtui.commands.docker_swarm.waiting import OUTAGE_MAX_S
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.framework.output import Failure, Line, Note, Output
from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.end_causes import is_called_unhealthy
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.docker_swarm.records import read_task_state
from swarmtui.docker_swarm.snapshot import Snapshot
from swarmtui.health.notes import HealthNote
from swarmtui.health.problems import Problem, worst_problems_first
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.health.stalled_update import stalled_update_trouble, unreported_update_note
from swarmtui.health.swarm_deploy import DeployedService
from swarmtui.health.swarm_migration import describe_unverified_runs, lost_run_trouble
from swarmtui.health.troubles import Trouble
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.dependencies import describe_waiting
from swarmtui.objects.records import Task
from swarmtui.objects.slots.crash_loops import RECOVERED_AFTER_S, find_crash_loop
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.states import DependencyCondition, NodeState, TaskState
from swarmtui.util.prose import join_names

POLL_S = 0.5
HOLD_NOTE_AFTER_S = 30.0


class StackWatch:
    """Waits for a deployed stack. Call `record_earlier_tasks` before the deploy, so that old failures are ignored.

    A deploy calls that and `wait` once for each stage. The waits share their time limit, and each also follows the
    services of the earlier ones. The `known` values are hidden in the output of a failed task.
    A wait ends at once if someone else replaces the `release`.
    """

    def __init__(
        self,
        swarm: DockerSwarm,
        stack: str,
        out: Output,
        known: KnownValues,
        *,
        quiet: bool,
        release: Release | None = None,
    ) -> None:
        self._swarm = swarm
        self._stack = stack
        self._out = out
        self._known = known
        self._quiet = quiet
        self._release = release
        self._unsent = release.unsent if release else {}
        self._label_filter = [f"{STACK_LABEL}={stack}"]
        self._earlier_exit_ids: set[str] = set()
        self._earlier_live_ids: set[str] = set()
        self._stalled_names: set[str] = set()  # of the services whose stall has been reported
        self._stalls: dict[str, Trouble] = {}  # by service, at the last successful poll
        self._lost_runs: dict[str, Trouble] = {}  # the same for the jobs that wait for a node that is down
        self._unverified_names: set[str] = set()  # of the migrations whose lack of a context has been reported
        self._started_ids: set[str] = set()  # of the `starting` tasks whose programs are known to run
        self._exits = TaskExits(())
        self._services: dict[str, DeployedService] = {}  # all that have been sent, by name
        self._deadline = math.inf
        self._gate = Gate()
        self._hold_note_at = math.inf
        self._states: list[SlotProgress] = []  # of the services, at the last successful poll
        self._verdicts: Sequence[ServiceVerdict] = ()
        self._snapshot: Snapshot | None = None
        self._outage: SwarmError | None = None  # why the last poll has failed

    async def record_earlier_tasks(self) -> None:
        tasks = await self._swarm.get("/tasks", filters(label=self._label_filter))
        self._earlier_exit_ids = {task["ID"] for task in tasks if read_task_state(task["Status"]["State"]).is_terminal}
        self._earlier_live_ids = {task["ID"] for task in tasks} - self._earlier_exit_ids
        self._exits.earlier_exit_ids = self._earlier_exit_ids

    async def wait(
        self,
        names: Collection[str],
        limit_s: float,
        migrations: Collection[str] = (),
        released: Collection[str] = (),
        gate: Gate | None = None,
    ) -> None:
        """Wait until the services are healthy, or raise CommandFailed. Raises TryLater if the swarm is unreachable.

        In each case, the last line that it shows has the result. `migrations` names the services that must complete.
        If one fails, or if Docker rolls a service back, the result says which of the `released` services have been
        updated.

        If the `gate` holds services back, this waits only until it opens, and then shows no result.
        """
        for name in names:
            self._services[name] = DeployedService(
                name, self._earlier_exit_ids, self._earlier_live_ids, is_migration=name in migrations
            )
            self._states.append(SlotProgress(name, SlotMark.MOVING, "its state was not read yet"))
        self._gate = gate or Gate()
        self._hold_note_at = trio.current_time() + HOLD_NOTE_AFTER_S if self._held else math.inf
        self._deadline = min(self._deadline, trio.current_time() + limit_s)
        with trio.move_on_at(self._deadline) as timeout:
            await self._poll_until_settled(self._services.values())
        if self._outage:
            raise self._report_outage(self._outage)
        if not timeout.cancelled_caught and self._is_gate_open():
            return
        unhealthy = [state for state in self._states if state.mark is not SlotMark.RUNNING]
        if not unhealthy:
            with trio.move_on_at(self._deadline):
                await self._wait_for_recoveries(self._services.values())
        has_failed = bool(self._held or unhealthy)
        found = filter(None, map(self._find_trouble, unhealthy))
        troubles = [with_new_release(trouble, released, self._verdicts, migrations) for trouble in found]
        await self._report_result(unhealthy, troubles, self._list_unfinished(limit_s))
        if has_failed:
            raise CommandFailed(self._describe_failure(limit_s, has_timed_out=timeout.cancelled_caught))

    def fail_if_replaced(self, replaced: Collection[str]) -> None:
        """If there are `replaced` services, show the deploy's result and raise ReleaseReplaced."""
        if not replaced:
            return
        problems = [replaced_problem(name, self._swarm.name) for name in replaced]
        for problem in problems:
            self._out.show(Failure(str(problem)))
        unready = [state.name for state in self._states if state.mark is not SlotMark.RUNNING]
        rollout = self._make_rollout({*replaced, *unready})
        self._out.show(result_line(self._stack, problems, (), has_failed=True, rollout=rollout))
        raise ReleaseReplaced(f"the deploy of stack {self._stack} has stopped, because its release was replaced")

    async def _check_release(self) -> None:
        if self._release is not None:
            services = await read_stored_services(self._swarm, self._stack)
            self._release.record_sent(self._services, services)
            self.fail_if_replaced(self._release.find_replaced(services))

    @property
    def has_polled(self) -> bool:
        return self._snapshot is not None

    @property
    def _held(self) -> Sequence[str]:
        return self._gate.held

    def _is_gate_open(self) -> bool:
        return self._gate.is_open(self._states, self._verdicts, self._earlier_exit_ids, self._started_ids)

    def _make_rollout(self, failed_names: Collection[str] = ()) -> Rollout:
        return Rollout([name for name in self._services if name not in failed_names], self._held)

    def _find_trouble(self, state: SlotProgress) -> Trouble | None:
        deployed = self._services[state.name]
        lost_run = self._lost_runs.get(state.name)
        trouble = lost_run or deployed.trouble or self._stalls.get(state.name) or exited_dependency_trouble(state)
        if trouble is None:
            return trouble
        services = {verdict.service.name: verdict.service for verdict in self._verdicts}
        has_remedy = bool(lost_run or deployed.stopped_run)
        return self._gate.with_next_step(trouble, services.get(state.name), has_remedy=has_remedy)

    def _list_unfinished(self, limit_s: float) -> list[Problem]:
        """Return a problem for each service that is neither ready nor in trouble."""
        later_step = self._gate.next_step if self._held else ""
        return [
            unfinished_problem(state, limit_s, self._swarm.name, later_step)
            for state in self._states
            if state.mark not in (SlotMark.RUNNING, SlotMark.FAILED) and self._services[state.name].trouble is None
        ]

    def _describe_failure(self, limit_s: float, *, has_timed_out: bool) -> str:
        see = f"see: swarmtui stack ps --no-trunc {self._stack}"
        if outcome := self._describe_unchanged_failures():
            return f"{outcome}; {see}"
        if not has_timed_out:
            way_around = f"; {self._gate.way_around}" if self._held else ""
            return f"the deploy of stack {self._stack} failed; {see}{way_around}"
        if self._held:
            return (
                f"the deploy of stack {self._stack} has stopped after {limit_s:g} s, and Docker continues only the "
                f"stages that were sent; {see}; unless one of them fails, {self._gate.next_step}; "
                f"{self._gate.way_around}"
            )
        return f"stack {self._stack} is not healthy after {limit_s:g} s, and Docker continues; {see}"

    def _describe_unchanged_failures(self) -> str:
        """Say that the release is out, if only services that the deploy has not sent are unhealthy."""
        unhealthy = [state.name for state in self._states if state.mark is not SlotMark.RUNNING]
        sent = [name for name in self._services if name not in self._unsent]
        if self._held or not sent or not self._unsent.keys() >= set(unhealthy):
            return ""
        return (
            f"the release of {join_names(sent)} is out, but stack {self._stack} is not healthy "
            f"because of {join_names(unhealthy)}, which this deploy has not changed"
        )

    def _report_outage(self, outage: SwarmError) -> TryLater:
        """Show the result of a deploy that has lost the swarm, and return the error to raise."""
        problem = outage_problem(outage, self._swarm.name)
        self._out.show(result_line(self._stack, [problem], (), has_failed=True, rollout=self._make_rollout()))
        if self._held:
            return TryLater(
                f"stack {self._stack} is partly deployed, and its state is unknown: {outage}; "
                f"once the swarm answers, {self._gate.next_step}"
            )
        return TryLater(f"stack {self._stack} was deployed, but its state is unknown: {outage}")

    async def _report_result(
        self, failed: Sequence[SlotProgress], troubles: Iterable[Trouble], unfinished: Sequence[Problem]
    ) -> None:
        """Show the notes, the problems and the `failed` services, and then the last line."""
        failed_names = [state.name for state in failed]
        suspicions = await self._find_suspected_checks(failed_names)
        troubles = [with_suspected_check(trouble, suspicions.get(trouble.service)) for trouble in troubles]
        problems: Sequence[Problem] = ()
        notes: Sequence[HealthNote] = ()
        if self._snapshot is not None:
            # The held services are left out, because their problems are those of the previous release.
            others = judge_other_services(self._snapshot, self._stack, {*self._services, *self._held})
            verdicts = [*self._verdicts, *others]
            _, problems = judge_swarm(self._swarm, self._snapshot, verdicts, troubles)
            notes = list_notes(self._swarm, self._snapshot, verdicts)
        problems = worst_problems_first([*problems, *unfinished])
        for note in notes:
            if note.subject not in self._stalled_names:
                self._out.show(Note(note.text))
        for problem in problems:
            if problem.subject not in failed_names:
                self._out.show(Note(str(problem)))
        next_steps = {trouble.service: trouble.see for trouble in troubles}
        for state in failed:
            self._out.show(Failure(f"{state.name}: {state.text}"))
            if suspicion := suspicions.get(state.name):
                self._out.show(Failure(suspicion.text))
            if task := self._find_task_to_quote(state.name):
                for line in await describe_last_output(self._swarm, task, self._known):
                    self._out.show(Note(line))
            if next_step := next_steps.get(state.name):
                self._out.show(Note(f"{state.name}: {next_step}"))
        rollout = self._make_rollout(failed_names)
        self._out.show(result_line(self._stack, problems, notes, has_failed=bool(failed), rollout=rollout))

    def _find_task_to_quote(self, name: str) -> Task | None:
        return self._services[name].stopped_run or self._exits.last_exit(name) or self._find_earlier_failure(name)

    def _find_earlier_failure(self, name: str) -> Task | None:
        """Return the newest task that has failed before this deploy, if that is what holds a stage back."""
        if not self._held:
            return None
        tasks = (task for task in self._tasks_of_release() if task.service_name == name)
        failed = (task for task in tasks if task.status.state is TaskState.FAILED)
        return max(failed, key=lambda task: task.created_at, default=None)

    def _tasks_of_release(self) -> Iterator[Task]:
        for verdict in self._verdicts:
            yield from self._services[verdict.service.name].tasks_of_release(verdict)

    def _report_new_stalls(self, snapshot: Snapshot) -> None:
        """Say at once why an update waits. The verdicts cannot tell, because they lack the tasks of lost nodes."""
        self._stalls = {}
        for verdict in self._verdicts:
            service = verdict.service
            if stall := stalled_update_trouble(service, snapshot.tasks, snapshot.nodes, snapshot.time):
                self._stalls[service.name] = stall
            note = unreported_update_note(service, verdict.convergence, verdict.tasks, verdict.nodes, snapshot.time)
            if (stall or note) and service.name not in self._stalled_names:
                self._stalled_names.add(service.name)
                self._out.show(Note(note.text if note else str(stall)))

    async def _find_suspected_checks(self, names: Collection[str]) -> dict[str, SuspectedCheck]:
        """Return the health checks that may have ended the last tasks of these services, by service."""
        tasks = [task for task in map(self._exits.last_exit, names) if task and self._exits.describe_health_check(task)]
        check_failures = await self._swarm.container_ends.read_check_failures(tasks)
        suspicions = {}
        for task in tasks:
            if suspicion := self._exits.suspect_check(task, has_failed_check=check_failures.get(task.id)):
                suspicions[task.service_name] = suspicion
        return suspicions

    async def _wait_for_recoveries(self, services: Collection[DeployedService]) -> None:
        """Let a service that crashed until the others were healthy run for long enough to count as recovered."""
        with trio.move_on_after(RECOVERED_AFTER_S), suppress(SwarmError):
            while any(find_crash_loop(verdict.slots, self._swarm.now()) for verdict in self._verdicts):
                await trio.sleep(POLL_S)
                await self._poll_services(services)

    async def _poll_until_settled(self, services: Collection[DeployedService]) -> None:
        """Poll until the gate opens, each service is healthy or has failed, or an outage has lasted OUTAGE_MAX_S."""
        answered_at = trio.current_time()
        while trio.current_time() - answered_at < OUTAGE_MAX_S:
            try:
                states = await self._poll_services(services)
            except SwarmError as error:
                if not self._outage:
                    self._out.show(Note(f"{error}; still waiting"))
                self._outage = error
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
                self._outage = None
                answered_at = trio.current_time()
                if is_settled or {*marks} == {SlotMark.RUNNING} or self._is_gate_open():
                    return
                self._report_long_hold()
            await trio.sleep(POLL_S)

    def _report_long_hold(self) -> None:
        """Say once what the next stage waits for. A dependency may never be healthy without a service that is held."""
        if trio.current_time() >= self._hold_note_at:
            self._hold_note_at = math.inf
            self._out.show(Note(f"the next stage {describe_waiting(self._gate.dependencies)}; {self._gate.way_around}"))

    async def _poll_services(self, services: Collection[DeployedService]) -> list[SlotProgress]:
        names = {service.name for service in services}
        snapshot, self._verdicts = await poll_stack(self._swarm, self._stack, names, self._unsent)
        await self._check_release()  # after the poll, so that its verdicts are known to be about this release
        polled_at = trio.current_time()
        self._exits.observe(self._tasks_of_release())
        self._report_new_stalls(snapshot)
        self._snapshot = snapshot
        verdicts = {verdict.service.name: verdict for verdict in self._verdicts}
        has_new_leader = any(node.status.state is NodeState.UNKNOWN for node in snapshot.nodes)
        states = []
        for service in services:
            if service.name not in verdicts:
                states.append(service.observe_removal())
                continue
            if has_new_leader:  # it has not heard from every node yet
                service.restart_timers()
            verdict = verdicts[service.name]
            await self._inspect_ended_tasks(service, verdict)
            quiet_s = _quiet_time_s(verdict, snapshot) if service.name in self._unsent else 0.0
            state = service.observe(verdict, polled_at, _last_healthy_at(services), quiet_s)
            state = self._review_lost_run(state, lost_run_trouble(verdict.service, snapshot.tasks, snapshot.nodes))
            states.append(self._gate.review(state, verdict))
        self._started_ids = await find_started_tasks(self._swarm, self._gate.starting_tasks(self._verdicts))
        return states

    async def _inspect_ended_tasks(self, service: DeployedService, verdict: ServiceVerdict) -> None:
        """Find out which tasks have failed their health check, and say so once if a migration's node cannot tell."""
        ends = self._swarm.container_ends
        tasks = service.tasks_to_inspect(verdict)
        check_failures = await ends.read_check_failures(tasks)
        check_failures |= {task.id: True for task in tasks if is_called_unhealthy(task)}
        service.record_inspection(tasks, check_failures)
        if not service.is_migration or service.name in self._unverified_names:
            return
        unverified = [task for task in tasks if task.status.state is TaskState.COMPLETE and task.id not in ends.answers]
        if text := describe_unverified_runs(unverified, verdict.nodes):
            self._unverified_names.add(service.name)
            self._out.show(Note(text))

    def _review_lost_run(self, state: SlotProgress, lost_run: Trouble | None) -> SlotProgress:
        """Say at once that a job waits for a node that is down. It has not failed: the node may only be cut off."""
        reported = self._lost_runs.pop(state.name, None)
        is_awaited = self._gate.awaits(state.name, DependencyCondition.COMPLETED)
        is_decided = state.mark in (SlotMark.RUNNING, SlotMark.FAILED)  # by its tasks on the other nodes
        if lost_run is None or (is_decided and not is_awaited):
            return state
        self._lost_runs[state.name] = lost_run
        if lost_run != reported:
            self._out.show(Note(str(lost_run)))
        return SlotProgress(state.name, SlotMark.WAITING, lost_run.detail)


def _quiet_time_s(verdict: ServiceVerdict, snapshot: Snapshot) -> float:
    """Return for how long the service has run without a change, so that it need not be watched for as long again."""
    if verdict.convergence.stuck:  # this deploy may be making room for it
        return 0.0
    changed_at = max([verdict.service.updated_at, *(task.updated_at for task in verdict.tasks)])
    return max(0.0, snapshot.time - changed_at)


def _last_healthy_at(services: Collection[DeployedService]) -> float:
    return max((service.healthy_at for service in services if service.healthy_at is not None), default=-math.inf)
