"""Polls until the services work, one has failed for good, or the time is up. `health.working` judges each poll."""

import math
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress

import trio
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.client.errors import NoCluster, NoHost, TryAgain
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.verdict.edits import seconds_since_edit, visible_paths
from swarmtui.client.verdict.fresh_checks import RepeatedChecks
from swarmtui.client.verdict.poll import poll_services
from swarmtui.client.waiting import POLL_INTERVAL_S
from swarmtui.datadir.markers.watch_states import WatchState, read_watch_states
from swarmtui.health.stopped_steps import StoppedSteps
from swarmtui.health.time_limits import seconds_left
from swarmtui.health.working import (
    Evidence,
    Finding,
    HealthPoll,
    describe_failed_build,
    describe_removed,
    judge_working,
    tasks_to_check,
)
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.health import fails_health_check
from swarmtui.objects.records import Task
from swarmtui.objects.servers import is_server
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.util.threads import run_in_thread

RELOADER_DELAY_S = 2.0  # until a reloader has seen an edit, the old code still passes its check
NEW_SERVER_DELAY_S = 2.0
VERDICT_MIN_S = 2.0  # for the polls and checks, even if the time for reloaders or the start has used up the limit
CHECK_WAIT_S = 0.2  # between two polls, while a check has not answered
NO_SERVICE = "there is no service to wait for; start the services with: swarmtui up"


class WorkingRequest(Struct, frozen=True, kw_only=True):
    """What to wait for, and for how long. Times are on trio's clock."""

    names: Sequence[str]  # none means all services that should run
    began_at: float  # when the caller began; no edit is newer
    limit_s: float
    ends_at: float  # when that limit is used up
    allows_slow_starts: bool = False  # whether `health.time_limits` extends the limit
    needs_tasks: bool = False  # whether it is a failure if there is no service, or a named one is scaled to 0
    # For `up`, the tasks that ran before it. The others have today's code, and have just passed their checks.
    earlier_task_ids: Collection[str] | None = None
    has_written: bool = False  # whether the caller has changed a service since it began
    find_unapplied: Callable[[], Awaitable[str]] | None = None  # says what the files have that the cluster lacks

    def may_have_old_code(self, task: Task) -> bool:
        return self.earlier_task_ids is None or task.id in self.earlier_task_ids


class WorkingOutcome(Struct, frozen=True):
    """How the wait has ended. `findings` is empty if the services could not be judged."""

    findings: Sequence[Finding]
    failed: Sequence[Finding] = ()
    other_failure: str = ""  # why the wait has failed, if that is not the finding on a service
    timeout_s: float | None = None  # the limit, if it has ended the wait
    has_waited: bool = True

    @property
    def causes(self) -> list[str]:
        """Why the services do not work, with the next steps."""
        texts = [str(finding.trouble or finding.reason) for finding in self.failed]
        return texts or list(filter(None, [self.other_failure]))

    @property
    def failure(self) -> str:
        """The causes as one message, or "" if the services work."""
        return self._join(self.causes)

    @property
    def problem(self) -> str:
        """Like `failure`, for a cluster that will be gone before anybody can take a next step."""
        return self._join([finding.reason for finding in self.failed] or self.causes)

    def _join(self, texts: Sequence[str]) -> str:
        if self.timeout_s is None:
            return "\n".join(texts)
        return f"not working after {self.timeout_s:g} s: {'; '.join(texts)}"


async def wait_until_working(state: ReplicatedState, request: WorkingRequest) -> WorkingOutcome:
    """Raises Refused, NoHost or NoCluster."""
    async with open_unwrapping_nursery() as nursery:
        outcome = await _Wait(state, request, RepeatedChecks(state.connections, nursery)).run()
        nursery.cancel_scope.cancel()
    return outcome


class _Wait:
    def __init__(self, state: ReplicatedState, request: WorkingRequest, checks: RepeatedChecks) -> None:
        self._state = state
        self._directory = state.connections.directory
        self._request = request
        self._checks = checks
        self._ends_at = request.ends_at
        self._judges_from = trio.current_time()
        self._reloaded_at: float | None = None  # None until the newest edit is known
        self._has_reloaded = False
        self._settles_at: float | None = None
        self._poll: HealthPoll | None = None  # the latest that has succeeded
        self._poll_count = 0
        self._findings: Sequence[Finding] = ()  # of that poll
        self._other_reason = "the cluster did not respond"  # why the wait goes on, if no finding says so
        self._watch_states: Sequence[WatchState] = ()
        self._unapplied: str | None = None if request.find_unapplied else ""  # None until it is known
        self._stopped_steps = StoppedSteps()
        # By name, also of services that have since been stopped or removed.
        self._last_findings: dict[str, Finding] = {}

    async def run(self) -> WorkingOutcome:
        while (deadline := self._deadline()) > trio.current_time():
            with trio.move_on_at(deadline):  # it may have moved by then
                while (outcome := await self._poll_and_decide()) is None:
                    await self._pause()
                return outcome
        return self._outcome_at_timeout()

    # ---- the time limit ----

    def _deadline(self) -> float:
        """The time for which the first checks wait for their turn does not count."""
        checks = self._checks
        last_turn_at = trio.current_time() if checks.has_first_turns_left else checks.last_turn_at
        queued_s = last_turn_at - checks.first_turn_at if last_turn_at > checks.first_turn_at else 0.0
        judges_from = max(self._judges_from, last_turn_at)
        return max(self._ends_at + queued_s, judges_from + min(self._request.limit_s, VERDICT_MIN_S))

    def _allow_slow_starts(self, poll: HealthPoll) -> None:
        """Move the deadline by at most the limit, so that a slow service does not excuse others once it works."""
        limit_s = self._request.limit_s
        migrations = names_to_complete(poll.services)
        failed_ids = {finding.service.id for finding in self._findings if finding.reason}
        for task in poll.tasks:
            if task.service_id in failed_ids:
                left_s = seconds_left(task, limit_s, poll.time, is_migration=task.service_name in migrations)
                self._ends_at = max(self._ends_at, trio.current_time() + min(left_s, limit_s))

    def _outcome_at_timeout(self) -> WorkingOutcome:
        limit_s = self._request.limit_s
        if self._poll is None or self._other_reason:
            return WorkingOutcome((), other_failure=self._other_reason, timeout_s=limit_s)
        findings = self._judge(self._poll, self._checks.final_failures())
        failed = [finding for finding in findings if finding.reason and not finding.lacks_only_checks]
        last_reasons = "; ".join(finding.reason for finding in self._findings if finding.reason)
        return WorkingOutcome(findings, failed, last_reasons, limit_s)

    # ---- one poll ----

    async def _poll_and_decide(self) -> WorkingOutcome | None:
        """Return the outcome, or None to keep waiting."""
        try:
            poll = await poll_services(self._state, self._request.names)
        except NoHost, NoCluster:
            raise
        except TryAgain as error:
            self._other_reason = str(error)
            return None
        self._poll = poll
        self._poll_count += 1
        self._other_reason = ""
        self._watch_states = list(read_watch_states(self._directory))
        self._findings = self._with_ended_steps(poll, self._judge(poll, self._checks.failures))
        if self._request.allows_slow_starts:
            self._allow_slow_starts(poll)
        return self._decide(poll, self._findings)

    def _decide(self, poll: HealthPoll, findings: Sequence[Finding]) -> WorkingOutcome | None:
        request = self._request
        if failed_build := describe_failed_build(poll, awaits_all=not request.names):
            return WorkingOutcome((), other_failure=failed_build)
        if final := [finding for finding in findings if finding.is_final]:
            return WorkingOutcome(findings, final)
        if not request.names and (removed := describe_removed(poll)):
            return WorkingOutcome(findings, other_failure=removed)
        if request.needs_tasks and not findings:
            return WorkingOutcome(findings, other_failure=NO_SERVICE)
        if self._unapplied:
            return WorkingOutcome((), other_failure=self._unapplied)
        if any(finding.reason for finding in findings):
            self._settles_at = None
        elif self._awaits_reloaders(poll) or self._unapplied is None:
            self._other_reason = "a reloader may not have seen the last edit yet"
        elif self._awaits_new_servers(poll, findings):
            self._other_reason = "a new server may still be loading its code"
        else:
            return WorkingOutcome(findings, has_waited=self._poll_count > 1)
        return None

    def _judge(self, poll: HealthPoll, check_failures: Mapping[str, str]) -> list[Finding]:
        request = self._request
        passed = {task.id: "" for task in tasks_to_check(poll.awaited) if not self._needs_check(task)}
        findings = []
        for verdict in sorted(poll.awaited, key=lambda verdict: verdict.service.name):
            finding = judge_working(verdict, poll, {**check_failures, **passed})
            service = verdict.service
            if request.needs_tasks and service.wants_none and not service.stopped:
                if not request.names:
                    continue
                finding = replace(finding, reason=f"{service.name} is scaled to 0", is_final=True)
            findings.append(self._with_watch(finding))
        return findings

    def _needs_check(self, task: Task) -> bool:
        return self._request.may_have_old_code(task) or fails_health_check(task)

    def _with_watch(self, finding: Finding) -> Finding:
        """Replace a verdict on code that `watch` is replacing, or has failed to replace."""
        service = finding.service
        for state in self._watch_states:
            if service.name in state.busy:
                return Finding(service, finding.evidence, f"watch is still applying an edit to {service.name}")
            if self._has_reloaded and state.failed_versions.get(service.name) == service.spec_version:
                reason = f"watch could not apply the last edit to {service.name}; see its output"
                return Finding(service, finding.evidence, reason, is_final=True)
        return finding

    def _with_ended_steps(self, poll: HealthPoll, findings: Sequence[Finding]) -> list[Finding]:
        """Record a poll, and fail each service whose steps another command has ended. `findings` may lack it by now."""
        by_name = {finding.service.name: finding for finding in findings}
        self._last_findings |= by_name
        tasks = (task for task in poll.tasks if task.service_name in self._last_findings)
        for trouble in self._stopped_steps.observe(poll.services, tasks):
            last = self._last_findings[trouble.service]
            by_name[trouble.service] = replace(last, reason=str(trouble), is_final=True, trouble=None)
        return [by_name[name] for name in sorted(by_name)]

    # ---- code that is still being loaded ----

    def _awaits_reloaders(self, poll: HealthPoll) -> bool:
        return not self._has_reloaded and bool(self._tasks_with_old_code(poll))

    def _tasks_with_old_code(self, poll: HealthPoll) -> list[Task]:
        tasks = (task for verdict in poll.awaited for task in verdict.tasks if is_runnable(task))
        return [task for task in tasks if self._request.may_have_old_code(task) and not task.status.state.is_terminal]

    async def _wait_for_reloaders(self, poll: HealthPoll) -> None:
        if self._reloaded_at is None:
            latest_at = self._request.began_at + RELOADER_DELAY_S
            self._judges_from = max(self._judges_from, latest_at)
            edited_at = await self._find_newest_edit(poll, latest_at - trio.current_time())
            self._reloaded_at = min(edited_at + RELOADER_DELAY_S, latest_at)
            self._judges_from = max(trio.current_time(), self._reloaded_at)
        await trio.sleep_until(self._reloaded_at)

    async def _find_newest_edit(self, poll: HealthPoll, limit_s: float) -> float:
        manifest = self._state.connections.manifest
        if manifest.is_temporary:  # tests write their caches and results beside the code, but do not edit it
            return -math.inf
        tasks = self._tasks_with_old_code(poll)
        paths = visible_paths(tasks, self._directory, manifest, is_watched=bool(self._watch_states))
        age_s = await run_in_thread(seconds_since_edit, paths, limit_s)
        return trio.current_time() - age_s

    def _awaits_new_servers(self, poll: HealthPoll, findings: Sequence[Finding]) -> bool:
        """After an edit, let a server without a health check run on. gunicorn listens before it loads the code."""
        earlier_ids = self._request.earlier_task_ids
        if not earlier_ids or self._deadline() - trio.current_time() < 2 * CHECK_WAIT_S:
            return False
        unchecked = {finding.service.id for finding in findings if finding.evidence is Evidence.NONE}
        tasks = (task for task in poll.tasks if task.service_id in unchecked and is_runnable(task))
        if not any(task.id not in earlier_ids and is_server(task) for task in tasks):
            return False
        if self._settles_at is None:
            self._settles_at = trio.current_time() + NEW_SERVER_DELAY_S
        return trio.current_time() < self._settles_at

    # ---- between two polls ----

    async def _pause(self) -> None:
        poll = self._poll
        if poll is None:
            await trio.sleep(POLL_INTERVAL_S)
            return
        is_first_round = not self._has_reloaded
        if self._awaits_reloaders(poll):
            await self._wait_for_reloaders(poll)
        tasks = filter(self._needs_check, tasks_to_check(poll.awaited))
        self._checks.follow(tasks, self._unchanged_since() if is_first_round else math.inf)
        await self._look_for_unapplied(poll)
        if any(finding.reason and not finding.lacks_only_checks for finding in self._findings):
            self._checks.renew_old_passes()
        if self._checks.has_unanswered or is_first_round:
            with trio.move_on_after(CHECK_WAIT_S):
                await self._checks.wait_for_first_answers()
        else:
            await trio.sleep(POLL_INTERVAL_S)
        self._has_reloaded = True

    def _unchanged_since(self) -> float:
        """Return the time after which a periodic check says as much as one that we ask for."""
        if self._request.has_written or self._reloaded_at is None:
            return math.inf
        return max(self._request.began_at, self._reloaded_at)

    async def _look_for_unapplied(self, poll: HealthPoll) -> None:
        """Look once, but not while `up` or `watch` is still applying something."""
        if self._unapplied is not None or self._request.find_unapplied is None:
            return
        is_watch_busy = any(state.busy for state in read_watch_states(self._directory))
        if not is_watch_busy and not any(verdict.service.held for verdict in poll.awaited):
            with suppress(TryAgain):
                self._unapplied = await self._request.find_unapplied()
