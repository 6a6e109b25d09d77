"""Waits for a change that Docker has accepted, through elections and broken connections."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from http import HTTPStatus

import trio

from swarmtui.commands.cluster.waiting.services import UpdateOutcome, wait_for_service
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note, Output
from swarmtui.docker_swarm.errors import ChangeUnconfirmed, NoSwarmLeader, SwarmError, SwarmRefused, SwarmUnreachable
from swarmtui.health.notes import describe_new_tasks
from swarmtui.health.swarm_advice import paused_swarm_update_advice, with_swarm_advice
from swarmtui.health.swarm_migration import disables_health_check
from swarmtui.health.swarm_rollback import judge_rollback
from swarmtui.health.troubles import Trouble
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.migrations import is_migration
from swarmtui.placement.node_usage import has_failed
lazy from swarmtui.docker_swarm.client import DockerSwarm

POLL_S = 0.5
OUTAGE_MAX_S = 120.0  # an election usually takes Docker 10 to 30 s, and sometimes a minute
PULL_STALL_TIMEOUT_S = 600.0  # Docker reports no progress while it pulls an image


async def retry_through_outages(context: Context, wait: Callable[[], Awaitable[object]]) -> None:
    """Run `wait`, restarting it after each outage. Raises ChangeUnconfirmed if an outage lasts too long."""
    while True:
        try:
            await wait()
            return
        except (NoSwarmLeader, SwarmUnreachable) as error:
            context.out.show(Note(f"{error}; still waiting"))
            if not await _wait_for_recovery(context.swarm):
                raise _unknown_outcome(error) from None
        except SwarmRefused as error:
            if error.status == HTTPStatus.SERVICE_UNAVAILABLE:  # the engine is no longer a manager
                raise _unknown_outcome(error) from None
            raise


def _unknown_outcome(error: SwarmError) -> ChangeUnconfirmed:
    return ChangeUnconfirmed(f"the change was accepted, but its result is unknown: {error}")


async def wait_until(context: Context, condition: Callable[[], Awaitable[bool]]) -> None:
    async def poll() -> None:
        while not await condition():  # noqa: ASYNC110  (the state is on another machine)
            await trio.sleep(POLL_S)

    await retry_through_outages(context, poll)


async def _wait_for_recovery(swarm: DockerSwarm) -> bool:
    """Wait until the swarm responds again, and return whether it did so in time."""
    with trio.move_on_after(OUTAGE_MAX_S):
        while True:
            await trio.sleep(POLL_S)
            try:
                await swarm.snapshot(tasks=False)
            except NoSwarmLeader, SwarmUnreachable:
                continue
            except SwarmRefused:
                pass  # the engine responds again, and only the wait knows what its refusal means
            return True
    return False


async def wait_until_converged(
    context: Context,
    arguments: Arguments,
    ids: Sequence[str],
    *,
    until_updated: bool = False,
    is_rollback: bool = False,
) -> None:
    """Wait for the services with these IDs, unless --detach is given.

    With `until_updated`, also wait for their updates to end, and fail if one is rolled back. `is_rollback` says that
    the user asked for the rollback, so that it is no failure.
    """
    if arguments.if_declared("detach"):
        return
    for id in ids:
        outcome = DockerUpdateOutcome(context.out, fails_on_rollback=until_updated and not is_rollback)
        wait = partial(
            wait_for_service,
            context,
            id,
            outcome,
            quiet=bool(arguments.if_declared("quiet")),
            until_updated=until_updated,
            stall_timeout_s=PULL_STALL_TIMEOUT_S,
        )
        try:
            await retry_through_outages(context, wait)
        except _MigrationCompleted as ending:
            context.out.show(Note(str(ending)))


class _MigrationCompleted(Exception):
    """Ends a wait. Docker pauses an update whose task ends quickly, but for a migration that is its success."""


class DockerUpdateOutcome(UpdateOutcome):
    """The result of an update on Docker. A write clears the update status, so any rollback shown is a new one."""

    def __init__(self, out: Output, *, fails_on_rollback: bool) -> None:
        super().__init__()
        self._out = out
        self._has_explained_new_tasks = False
        self._fails_on_rollback = fails_on_rollback
        self._cause = ""

    def observe(self, verdict: ServiceVerdict) -> None:
        service = verdict.service
        why_new = describe_new_tasks(verdict.convergence)
        if why_new and not self._has_explained_new_tasks:
            self._has_explained_new_tasks = True
            self._out.show(Note(f"{service.name}: {why_new}"))
        status = service.update_status
        if status is not None and status.state.is_paused and verdict.convergence.has_done_its_work:
            if is_migration(service) and all(map(disables_health_check, verdict.completed_tasks)):
                raise _MigrationCompleted(f"{service.name} has completed")
            rollback = judge_rollback(service, verdict.tasks, verdict.nodes)
            advice = paused_swarm_update_advice(service, rollback, verdict.convergence)
            # This fails as the docker command does, because a server that Docker stops may exit with code 0 too.
            raise CommandFailed(
                f"{service.name}: Docker paused the update because a task exited with code 0, "
                f"which is normal for a migration; otherwise, {advice}"
            )
        super().observe(verdict)
        if not self._fails_on_rollback or status is None or not status.state.is_rollback:
            self.rollback_message = ""
            return
        failed = [task for task in verdict.tasks if has_failed(task) and task.created_at >= status.started_at]
        if first_failed := min(failed, key=lambda task: task.created_at, default=None):
            self._cause = self._cause or first_failed.status.error  # save it now: Docker may delete the failed task
        self.rollback_message = ": ".join(filter(None, ("the update failed and was rolled back", self._cause)))

    def advise(self, trouble: Trouble, verdict: ServiceVerdict) -> Trouble:
        return with_swarm_advice(trouble, verdict.service, verdict.tasks, verdict.nodes, verdict.convergence)
