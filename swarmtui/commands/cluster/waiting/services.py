"""Waits for services to converge.

Docker's CLI watches a converged service for five more seconds (docker/cli, cli/command/service/progress). One second is
enough here to notice a program that exits at once. A local command passes what its waits return to `end_wait`.
"""

import math
from collections.abc import Sequence

import trio
from msgspec.structs import replace

from swarmtui.client.task_ports import is_sent_connections
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.waiting.blocked_starts import BlockedStarts
from swarmtui.commands.cluster.waiting.confirmed_tables import fetch_confirmed
from swarmtui.commands.cluster.waiting.dependencies import observe_with_dependencies, wait_for_one_shots
from swarmtui.commands.cluster.waiting.ending import AwaitedService
from swarmtui.commands.cluster.waiting.jobs import wait_for_job
from swarmtui.commands.cluster.waiting.polling import STALL_TIMEOUT_S, STUCK_S, NewExits, Poller, ReadyTimer
from swarmtui.commands.cluster.waiting.steps import AwaitedSteps
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note, WaitProgress
from swarmtui.health.convergence import Convergence
from swarmtui.health.readiness import CHANGE, describe_replaced_script, is_fatal, why_not_ready
from swarmtui.health.troubles import Trouble, TroubleKind, explain_delay, paused_update_trouble, stuck_advice
from swarmtui.health.verdict import ServiceVerdict, judge_service
from swarmtui.objects.dependencies import make_lookup, names_to_complete, why_not_running
from swarmtui.objects.health import (
    is_stable,
    seconds_until_stable,
)
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Service
from swarmtui.objects.slots.crash_loops import list_exits
from swarmtui.objects.updates import active_update_config, current_update, is_automatic_rollback, is_plain_restart


async def wait_for_services(
    context: Context, services: Sequence[Service], *, quiet: bool = False, until_updated: bool = False
) -> list[AwaitedService]:
    """Show progress until each service has run as specified for HEALTHY_AFTER_S, or has exited for good.

    With `until_updated`, also wait until the managers finish the update. Cancelling the wait does not affect the
    cluster. Raises CommandFailed if tasks fail for good or in a loop, if an update is paused or rolled back, or if
    progress stalls.
    """
    awaited = await _wait_for_each(context, services, quiet=quiet, until_updated=until_updated)
    if len(services) > 1:
        await wait_for_one_shots(context, [service.id for service in services], quiet=quiet)
    return awaited


async def wait_for_changed_services(
    context: Context, written: Sequence[Service], *, quiet: bool = False
) -> list[AwaitedService]:
    """Wait for services that this command has just written, until their updates are over. See `wait_for_services`."""
    return await _wait_for_each(context, written, quiet=quiet, until_updated=True)


async def _wait_for_each(
    context: Context, services: Sequence[Service], *, quiet: bool, until_updated: bool
) -> list[AwaitedService]:
    steps = AwaitedSteps(services)
    awaited = []
    for service in services:
        outcome = UpdateOutcome(service.version)
        awaited.append(
            await wait_for_service(context, service.id, outcome, quiet=quiet, until_updated=until_updated, steps=steps)
        )
    return awaited


async def wait_for_service(
    context: Context,
    service_id: str,
    outcome: UpdateOutcome,
    *,
    quiet: bool,
    until_updated: bool,
    stall_timeout_s: float = STALL_TIMEOUT_S,
    slot: str = "",
    steps: AwaitedSteps | None = None,
) -> AwaitedService:
    """Wait for one service. With a `slot`, such as `web.1`, other replicas that have failed for good are no error."""
    wait = _ServiceWait(outcome, until_updated, stall_timeout_s)
    blocked_starts = BlockedStarts(context.wall())
    steps = steps or AwaitedSteps(())
    only_service_id = "" if steps.needs_more_than(service_id) else service_id
    while True:
        tables = await fetch_confirmed(context, only_service_id)
        steps.fail_if_ended(tables)
        service = next((service for service in tables.services if service.id == service_id), None)
        if service is None:
            raise CommandFailed(f"service {service_id[:12]} was removed before it converged")
        if service.is_job:
            await wait_for_job(context, service, steps, quiet=quiet)
            return AwaitedService(service.name)
        if only_service_id and service.spec.depends_on:  # the tasks of its dependencies are needed too
            only_service_id = ""
            tables = await fetch_confirmed(context)
        verdict = judge_service(service, tables.tasks, tables.nodes)
        tasks = verdict.tasks
        convergence = verdict.convergence
        outcome.observe(verdict)
        if slot:
            slot_verdict = judge_service(service, (task for task in tasks if task.name == slot), tables.nodes)
            convergence = replace(convergence, failures=slot_verdict.convergence.failures)
            verdict = replace(verdict, convergence=convergence)
        wait.fail_if_tasks_failed(verdict, context.wall())
        is_ready = not tables.stale and not why_not_ready(verdict, CHANGE, context.wall())
        done = wait.is_done(service, convergence, is_ready)
        lookup = make_lookup(tables.services, tables.tasks, tables.nodes, context.wall())
        wait_reason = next(filter(None, (why_not_running(task, lookup) for task in tasks)), "")
        progress = _build_progress(service, convergence, done, wait.has_converged, tables.why_stale, wait_reason)
        if done and convergence.running and not quiet and await _must_complete(context, service):
            progress = replace(progress, text=f"{service.name} is running, and has not completed yet")
        if done:
            return _conclude(context, verdict, outcome, None if quiet else progress)
        if not quiet:
            context.out.show(progress)
        await blocked_starts.fail_if_waiting(context, service, lookup, tables.nodes)
        observe_with_dependencies(wait.poller, service, tables, lookup)
        wait.fail_if_stalled(verdict, tables.why_stale or wait_reason)
        wait.poller.expect_change(context.connected_cluster, tables.index, wait.seconds_until_done(service))
        await wait.poller.pause()


def _conclude(
    context: Context, verdict: ServiceVerdict, outcome: UpdateOutcome, progress: WaitProgress | None
) -> AwaitedService:
    """Show how the wait for a service has ended. Raises CommandFailed if its update or its tasks have failed."""
    service = verdict.service
    failure = outcome.rollback_message or verdict.convergence.failure_summary
    is_local_server = context.connected_swarm is None and any(map(is_sent_connections, verdict.tasks))
    awaits_ports = is_local_server and verdict.convergence.running > 0 and not failure
    if progress is not None and not awaits_ports:
        context.out.show(progress)
    if failure:
        raise CommandFailed(f"{service.name}: {failure}", advice=f"see: swarmtui service ps {service.name}")
    notes = (verdict.convergence.no_node_note, describe_replaced_script(verdict, _changed_at(service)))
    for text in filter(None, notes):
        context.out.show(Note(text))
    return AwaitedService(service.name, progress if awaits_ports else None)


async def _must_complete(context: Context, service: Service) -> bool:
    """Whether another service waits for this one to exit, so that running is not yet a success."""
    return service.name in names_to_complete((await fetch(context, "service")).services)


class UpdateOutcome:
    """Tracks the result of a service's update during a wait.

    `written_version` is the version of the service that the command wrote. Any rollback that began after that version
    is reported, even if it finished before the first poll.
    """

    def __init__(self, written_version: float = math.inf) -> None:
        self.is_in_progress = False  # whether the managers were still updating the service at the last poll
        self.rollback_message = ""  # set if the update has failed and was rolled back
        self._written_version = written_version

    def observe(self, verdict: ServiceVerdict) -> None:
        """Record a poll of the service. Raises CommandFailed if the update is paused."""
        service = verdict.service
        self._written_version = min(self._written_version, service.version)
        update = None if service.wants_none else current_update(service)  # no tasks, so no update can fail
        if update is not None and update.state.is_paused:
            trouble = paused_update_trouble(service, update, verdict.convergence)
            raise CommandFailed(str(self.advise(trouble, verdict)))
        self.is_in_progress = update is not None
        status = service.update_status
        if status is None or not is_automatic_rollback(status):
            return
        if self.is_in_progress or status.since >= self._written_version:
            self.rollback_message = status.message

    def advise(self, trouble: Trouble, verdict: ServiceVerdict) -> Trouble:
        """Return the trouble with the next step that suits this kind of cluster."""
        return trouble


class _ServiceWait:
    """The state that a wait for one service keeps between polls."""

    def __init__(self, outcome: UpdateOutcome, until_updated: bool, stall_timeout_s: float) -> None:
        self.poller = Poller()
        self._outcome = outcome
        self._until_updated = until_updated
        self._stall_timeout_s = stall_timeout_s
        self._last_unstuck_at = trio.current_time()  # the service is stuck while only unplaceable tasks are missing
        self._ready_timer = ReadyTimer()
        self._new_exits = NewExits()

    @property
    def has_converged(self) -> bool:
        return self._ready_timer.is_ready

    @property
    def _awaits_update(self) -> bool:
        return self._until_updated and self._outcome.is_in_progress

    def fail_if_tasks_failed(self, verdict: ServiceVerdict, now: float) -> None:
        """Raise CommandFailed if the tasks cannot recover."""
        new_ids = self._new_exits.observe({task_exit.task_id: task_exit.at for task_exit in list_exits(verdict.slots)})
        trouble = verdict.trouble(now)
        if trouble is not None and is_fatal(trouble, verdict, CHANGE, has_new_exit=bool(new_ids)):
            trouble = self._outcome.advise(trouble, verdict)
            raise CommandFailed(trouble.text, advice=trouble.see)

    def is_done(self, service: Service, convergence: Convergence, is_ready: bool) -> bool:
        """Record whether the service is ready now, and return whether it has been ready for long enough."""
        self._ready_timer.observe(is_ready=is_ready)
        if not is_ready or self._awaits_update:
            return False
        return not convergence.wanted or is_stable(service.spec.task_template.container_spec, self._ready_timer.ready_s)

    def seconds_until_done(self, service: Service) -> float:
        """Return when the wait ends if nothing changes, or infinity if only a change can end it."""
        if not self.has_converged or self._awaits_update:
            return math.inf
        return seconds_until_stable(service.spec.task_template.container_spec, self._ready_timer.ready_s)

    def fail_if_stalled(self, verdict: ServiceVerdict, wait_reason: str) -> None:
        """Raise CommandFailed if nothing has changed for too long. Tasks that no node can run get only STUCK_S."""
        now = trio.current_time()
        service = verdict.service
        convergence = verdict.convergence
        name = service.name
        is_update_blocked = self.has_converged and self._awaits_update and not convergence.wanted
        if is_update_blocked and self.poller.has_stalled(STUCK_S):
            raise CommandFailed(f"{name}: the update is waiting for an available node", advice="see: swarmtui node ls")
        if not (convergence.stuck and convergence.is_settled):
            self._last_unstuck_at = now
        limit_s = self._stall_timeout_s + _expected_pause_s(service)
        has_stalled = now - self._last_unstuck_at >= STUCK_S or self.poller.has_stalled(limit_s)
        if has_stalled and not self.has_converged:
            why = explain_delay(service, convergence) or wait_reason or _describe_lack_of_progress(convergence)
            count = f"{convergence.running} of {convergence.wanted} tasks running"
            if convergence.serving_count > convergence.running:
                verb = _restarted_or_updated(service)
                count = (
                    f"{convergence.running} of {convergence.wanted} tasks {verb}, {convergence.serving_count} serving"
                )
            trouble = Trouble(name, TroubleKind.STUCK, f"{name}: {count}: {why}", stuck_advice(service, convergence))
            raise CommandFailed(trouble.text, advice=self._outcome.advise(trouble, verdict).see)


def _describe_lack_of_progress(convergence: Convergence) -> str:
    return f"{convergence.surplus} to stop" if convergence.surplus else "no progress"


def _changed_at(service: Service) -> float:
    """Return when the service's last update began, in epoch seconds."""
    status = service.update_status
    return service.updated_at if status is None or service.restarted else status.started_at


def _expected_pause_s(service: Service) -> float:
    """Return how long an update may normally show no progress: the stop grace period plus the update delay."""
    grace_ns = service.spec.task_template.container_spec.stop_grace_period_ns
    return (grace_ns + active_update_config(service).delay_ns) / SECOND_NS


def _restarted_or_updated(service: Service) -> str:
    return "restarted" if is_plain_restart(service) else "updated"


def _build_progress(
    service: Service, convergence: Convergence, done: bool, has_converged: bool, why_stale: str, wait_reason: str
) -> WaitProgress:
    if done and convergence.ended and not convergence.running and not convergence.failures:
        return WaitProgress(
            convergence.service, convergence.slots, convergence.ended, convergence.wanted, done, word="completed"
        )
    if service.stopped:
        text = f"Service {convergence.service} is stopped; start it with: swarmtui start {convergence.service}"
    elif done and convergence.ended:
        text = f"{convergence.ended} of {convergence.wanted} tasks exited and will not be restarted"
    elif done and convergence.why_no_node:
        text = convergence.why_no_node
    elif done:
        text = f"Service {convergence.service} converged"
    elif why_stale:
        text = why_stale
    elif has_converged:
        text = "Waiting for tasks to be stable"
    elif convergence.updating:
        text = f"{convergence.serving_count} serving"
    elif convergence.surplus:
        text = f"{convergence.surplus} to stop"
    else:
        text = wait_reason
    word = _restarted_or_updated(service) if convergence.updating else "ready"
    return WaitProgress(
        convergence.service, convergence.slots, convergence.running, convergence.wanted, done, text, word=word
    )
