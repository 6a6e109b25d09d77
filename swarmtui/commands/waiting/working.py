"""The wait of `status --wait`, with which `up --wait` ends too. It changes nothing, and ends once the services work.

It runs in the loop of `wait_healthy`, and adds fresh health checks to what that loop finds. `health.working` judges.
"""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress

import trio
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.client.errors import TryAgain
from swarmtui.client.health import CLUSTER
from swarmtui.commands.framework.command import Context
from swarmtui.commands.waiting.fresh_checks import RepeatedChecks
from swarmtui.datadir.markers.watch_states import WatchState, read_watch_states
from swarmtui.health.stopped_steps import StoppedSteps
from swarmtui.health.working import Evidence, Finding, HealthPoll, judge_working, tasks_to_check
from swarmtui.objects.addresses import expected_slot_port
from swarmtui.objects.health import fails_health_check
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.util.exception_groups import open_unwrapping_nursery

RELOADER_DELAY_S = 2.0  # until a reloader has seen an edit, the old code still passes its check
NEW_SERVER_DELAY_S = 2.0
POLL_PAUSE_S = 0.2
NO_SERVICE = "there is no service to wait for; start the services with: swarmtui up"


class WorkingRequest(Struct, frozen=True, kw_only=True):
    """What to wait for. The time for reloaders, and that which checks wait for their first turn, is not limited."""

    names: Sequence[str]  # none means all services that should run
    began_at: float  # when the command began, on trio's clock
    limit_s: float
    used_s: float = 0.0  # the part of the limit that the command has already used
    # For `up`, the tasks that ran before it. The others have today's code, and have just passed their checks.
    earlier_task_ids: Collection[str] | None = None
    find_unapplied: Callable[[], Awaitable[str]] | None = None  # says what the files have that the cluster lacks

    def may_have_old_code(self, task: Task) -> bool:
        return self.earlier_task_ids is None or task.id in self.earlier_task_ids


class WorkingOutcome(Struct, frozen=True):
    """How the wait has ended. `failure` is "" if the services work. `findings` is empty if they could not be judged."""

    findings: Sequence[Finding]
    failure: str = ""
    failed: Sequence[Finding] = ()  # those that `failure` names
    has_waited: bool = True


async def wait_until_working(context: Context, request: WorkingRequest) -> WorkingOutcome:
    """Raises Refused or NoHost."""
    async with open_unwrapping_nursery() as nursery:
        wait = _WorkingWait(context, request, RepeatedChecks(context, nursery))
        reasons: Mapping[str, str] = {}
        while wait.outcome is None and (left_s := wait.left_s) > 0:
            polls = wait.poll_count
            new_reasons = await context.cluster.poll_until_healthy(request.names, left_s, wait)
            if not reasons or wait.poll_count > polls:
                reasons = new_reasons
        outcome = wait.outcome or wait.after_timeout(reasons)
        nursery.cancel_scope.cancel()
    return outcome


class _WorkingWait:
    """Implements `client.health.Judge`."""

    def __init__(self, context: Context, request: WorkingRequest, checks: RepeatedChecks) -> None:
        self.outcome: WorkingOutcome | None = None
        self.poll_count = 0
        self._directory = context.cluster.directory
        self._request = request
        self._checks = checks
        self._reloaded_at = request.began_at + RELOADER_DELAY_S
        self._limit_from = max(self._reloaded_at, trio.current_time())
        self._has_reloaded = False
        self._settles_at: float | None = None
        self._poll: HealthPoll | None = None  # the latest that has succeeded
        self._findings: Sequence[Finding] = ()  # of that poll
        self._watch_states: Sequence[WatchState] = ()
        self._unapplied: str | None = None if request.find_unapplied else ""  # None until it is known
        self._stopped_steps = StoppedSteps()
        # By name, also of services that have since been stopped or removed.
        self._last_findings: dict[str, Finding] = {}

    @property
    def left_s(self) -> float:
        now = trio.current_time()
        turn_at = now if self._checks.has_first_turns_left else self._checks.last_turn_at
        return max(self._limit_from, turn_at) + self._request.limit_s - self._request.used_s - now

    def reasons_to_wait(self, poll: HealthPoll) -> Mapping[str, str]:
        self._poll = poll
        self.poll_count += 1
        self._watch_states = list(read_watch_states(self._directory))
        findings = self._findings = self._with_ended_steps(poll, self._judge(poll, self._checks.failures))
        failed = [finding for finding in findings if finding.reason]
        if not findings:
            self.outcome = WorkingOutcome(findings, NO_SERVICE)
        elif final := [finding for finding in failed if finding.is_final]:
            texts = (str(finding.trouble or finding.reason) for finding in final)
            self.outcome = WorkingOutcome(findings, "\n".join(texts), final)
        elif self._unapplied:
            self.outcome = WorkingOutcome((), self._unapplied)
        elif failed:
            self._settles_at = None
            return {finding.service.name: finding.reason for finding in failed}
        elif self._awaits_reloaders() or self._unapplied is None:
            return {CLUSTER: "a reloader may not have seen the last edit yet"}
        elif self._awaits_new_servers(poll, findings):
            return {CLUSTER: "a new server may still be loading its code"}
        else:
            self.outcome = WorkingOutcome(findings, has_waited=self.poll_count > 1)
        return {}

    def _awaits_new_servers(self, poll: HealthPoll, findings: Sequence[Finding]) -> bool:
        """After an edit, let a server without a health check run on. gunicorn listens before it loads the code."""
        earlier_ids = self._request.earlier_task_ids
        if not earlier_ids or self.left_s < 2 * POLL_PAUSE_S:
            return False
        unchecked = {finding.service.id for finding in findings if finding.evidence is Evidence.NONE}
        tasks = (task for task in poll.tasks if task.service_id in unchecked and is_runnable(task))
        if not any(task.id not in earlier_ids and (task.ports or expected_slot_port(task)) for task in tasks):
            return False
        if self._settles_at is None:
            self._settles_at = trio.current_time() + NEW_SERVER_DELAY_S
        return trio.current_time() < self._settles_at

    def _awaits_reloaders(self) -> bool:
        if self._has_reloaded or self._request.earlier_task_ids is None or self._poll is None:
            return not self._has_reloaded
        tasks = (task for verdict in self._poll.awaited for task in verdict.tasks if is_runnable(task))
        return any(self._request.may_have_old_code(task) and not task.status.state.is_terminal for task in tasks)

    async def pause(self) -> None:
        is_first_round = self._awaits_reloaders()
        if is_first_round:
            await trio.sleep_until(self._reloaded_at)
        if self._poll is not None:
            self._checks.follow(filter(self._needs_check, tasks_to_check(self._poll.awaited)))
            await self._look_for_unapplied(self._poll)
        if any(finding.reason and not finding.lacks_only_checks for finding in self._findings):
            self._checks.renew_old_passes()
        if self._checks.has_unanswered or is_first_round:
            with trio.move_on_after(POLL_PAUSE_S):
                await self._checks.wait_for_first_answers()
        else:
            await trio.sleep(POLL_PAUSE_S)
        self._has_reloaded = True

    def _needs_check(self, task: Task) -> bool:
        return self._request.may_have_old_code(task) or fails_health_check(task)

    async def _look_for_unapplied(self, poll: HealthPoll) -> None:
        """Look once, but not while `up` or `watch` is still applying something."""
        if self._unapplied is not None or self._request.find_unapplied is None:
            return
        is_watch_busy = any(state.busy for state in read_watch_states(self._directory))
        if not is_watch_busy and not any(verdict.service.held for verdict in poll.awaited):
            with suppress(TryAgain):
                self._unapplied = await self._request.find_unapplied()

    def after_timeout(self, reasons: Mapping[str, str]) -> WorkingOutcome:
        """`reasons` are those of the last poll."""
        findings: Sequence[Finding] = ()
        if self._poll is not None and CLUSTER not in reasons:
            findings = self._judge(self._poll, self._checks.final_failures())
        failed = [finding for finding in findings if finding.reason and not finding.lacks_only_checks]
        texts = [str(finding.trouble or finding.reason) for finding in failed] or reasons.values()
        return WorkingOutcome(findings, f"not working after {self._request.limit_s:g} s: {'; '.join(texts)}", failed)

    def _judge(self, poll: HealthPoll, check_failures: Mapping[str, str]) -> list[Finding]:
        passed = {task.id: "" for task in tasks_to_check(poll.awaited) if not self._needs_check(task)}
        verdicts = sorted(poll.awaited, key=lambda verdict: verdict.service.name)
        judged = (verdict for verdict in verdicts if self._request.names or not verdict.service.wants_none)
        return [self._with_watch(judge_working(verdict, poll, {**check_failures, **passed})) for verdict in judged]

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
