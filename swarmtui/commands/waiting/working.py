"""The wait of `status --wait`, which changes nothing and ends once the services work (`health.working`).

It runs in the loop of `wait_healthy`, and adds fresh health checks to what that loop finds.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import trio
from msgspec import Struct
from msgspec.structs import replace

from swarmtui.client.health import CLUSTER
from swarmtui.commands.framework.command import Context
from swarmtui.commands.waiting.fresh_checks import RepeatedChecks
from swarmtui.health.stopped_steps import StoppedSteps
from swarmtui.health.working import Finding, HealthPoll, judge_working, tasks_to_check
from swarmtui.util.exception_groups import open_unwrapping_nursery

RELOADER_DELAY_S = 2.0  # until a reloader has seen an edit, the old code still passes its check
POLL_PAUSE_S = 0.2
NO_SERVICE = "there is no service to wait for; start the services with: swarmtui up"


class WorkingOutcome(Struct, frozen=True):
    """How the wait has ended. `failure` is "" if the services work. `findings` is empty if they could not be judged."""

    findings: Sequence[Finding]
    failure: str = ""
    failed: Sequence[Finding] = ()  # those that `failure` names


async def wait_until_working(context: Context, names: Sequence[str], began_at: float, limit_s: float) -> WorkingOutcome:
    """Wait for these services, or for all that should run. Raises Refused or NoHost.

    `began_at` is when the command began, on trio's clock. The time for reloaders does not count towards `limit_s`.
    """
    reloaded_at = began_at + RELOADER_DELAY_S
    timeout_s = max(0.0, reloaded_at - trio.current_time()) + limit_s
    async with open_unwrapping_nursery() as nursery:
        wait = _WorkingWait(RepeatedChecks(context, nursery), reloaded_at, has_names=bool(names))
        reasons = await context.cluster.poll_until_healthy(names, timeout_s, wait)
        nursery.cancel_scope.cancel()
    return wait.outcome or wait.after_timeout(reasons, limit_s)


class _WorkingWait:
    """Implements `client.health.Judge`."""

    def __init__(self, checks: RepeatedChecks, reloaded_at: float, *, has_names: bool) -> None:
        self.outcome: WorkingOutcome | None = None
        self._checks = checks
        self._reloaded_at = reloaded_at
        self._has_names = has_names
        self._has_reloaded = False
        self._poll: HealthPoll | None = None  # the latest that has succeeded
        self._check_failures: Mapping[str, str] = {}  # as of that poll
        self._stopped_steps = StoppedSteps()
        self._last_findings: dict[
            str, Finding
        ] = {}  # by name, also of services that have since been stopped or removed

    def reasons_to_wait(self, poll: HealthPoll) -> Mapping[str, str]:
        self._poll = poll
        self._check_failures = dict(self._checks.failures)
        findings = self._with_ended_steps(poll, self._judge(poll, self._check_failures))
        failed = [finding for finding in findings if finding.reason]
        if not findings:
            self.outcome = WorkingOutcome(findings, NO_SERVICE)
        elif final := [finding for finding in failed if finding.is_final]:
            texts = (str(finding.trouble or finding.reason) for finding in final)
            self.outcome = WorkingOutcome(findings, "\n".join(texts), final)
        elif failed:
            return {finding.service.name: finding.reason for finding in failed}
        elif not self._has_reloaded:
            return {CLUSTER: "a reloader may not have seen the last edit yet"}
        else:
            self.outcome = WorkingOutcome(findings)
        return {}

    async def pause(self) -> None:
        if not self._has_reloaded:
            await trio.sleep_until(self._reloaded_at)
        if self._poll is not None:
            self._checks.follow(tasks_to_check(self._poll.awaited))
        if self._checks.unanswered_ids or not self._has_reloaded:
            with trio.move_on_after(POLL_PAUSE_S):
                await self._checks.wait_for_first_answers()
        else:
            await trio.sleep(POLL_PAUSE_S)
        self._has_reloaded = True

    def after_timeout(self, reasons: Mapping[str, str], limit_s: float) -> WorkingOutcome:
        """`reasons` are those of the last poll. A check that still hangs now counts as failed."""
        findings: Sequence[Finding] = ()
        if self._poll is not None and CLUSTER not in reasons:
            hanging = dict.fromkeys(self._checks.unanswered_ids, "its health check gets no answer")
            findings = self._judge(self._poll, {**self._check_failures, **hanging})
        failed = [finding for finding in findings if finding.reason]
        texts = [finding.reason for finding in failed] or reasons.values()
        return WorkingOutcome(findings, f"not working after {limit_s:g} s: {'; '.join(texts)}", failed)

    def _judge(self, poll: HealthPoll, check_failures: Mapping[str, str]) -> list[Finding]:
        verdicts = {verdict.service.name: verdict for verdict in poll.awaited}
        names = (name for name in sorted(verdicts) if self._has_names or not verdicts[name].service.wants_none)
        return [judge_working(verdicts[name], poll, check_failures) for name in names]

    def _with_ended_steps(self, poll: HealthPoll, findings: Sequence[Finding]) -> list[Finding]:
        """Record a poll, and fail each service whose steps another command has ended. `findings` may lack it by now."""
        by_name = {finding.service.name: finding for finding in findings}
        self._last_findings |= by_name
        tasks = (task for task in poll.tasks if task.service_name in self._last_findings)
        for trouble in self._stopped_steps.observe(poll.services, tasks):
            last = self._last_findings[trouble.service]
            by_name[trouble.service] = replace(last, reason=str(trouble), is_final=True, trouble=None)
        return [by_name[name] for name in sorted(by_name)]
