"""Waits for services to converge.

docker's attached commands poll every 200 ms
(docker/cli cli/command/service/progress) and then watch for five seconds more; here a service must hold for one, so
that a program that ends at once is seen and a person does not wait for nothing.
"""

from __future__ import annotations

from collections.abc import Sequence

import trio

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Progress
from swarmtui.commands.query.convergence import Convergence, convergence_of, ways_on
from swarmtui.commands.query.port_notes import say_ports_in_trouble
from swarmtui.commands.query.views import fetch
from swarmtui.commands.waiting.jobs import wait_for_job
from swarmtui.commands.waiting.polling import STILL_S, STUCK_S, Poller
from swarmtui.objects.crashing import crash_loop, ends_of, where_to_look
from swarmtui.objects.dependencies import known_from, why_not_running
from swarmtui.objects.health import check_of
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.updates import BY_HAND, current_update

STEADY_S = 1.0
EMPTY_GLOBAL_S = 2.0  # a global service without any task for this long fits no node


async def wait_for_services(
    context: Context, service_ids: Sequence[str], *, quiet: bool = False, until_updated: bool = False
) -> None:
    """Shows progress until every one of these services runs as wanted, or has ended for good, and has held so for a
    moment; `until_updated`: until the managers call its update over. Whoever waits may leave at any time, and the cluster goes on.
    Raises CommandFailed as soon as tasks have failed that are not restarted, or fail again and again, when an update has paused or
    was rolled back, and when nothing moves any more."""
    for service_id in service_ids:
        await wait_for_service(context, service_id, UpdateVerdict(), quiet=quiet, until_updated=until_updated)


async def wait_for_service(
    context: Context,
    service_id: str,
    verdict: UpdateVerdict,
    *,
    quiet: bool,
    until_updated: bool,
    still_s: float = STILL_S,
) -> None:
    steady_since: float | None = None
    began = trio.current_time()
    ended_before: set[str] | None = None
    poller, placeable_at = Poller(), began
    only = service_id
    async for _ in poller:
        tables = await fetch(context, "service", "task", "node", service_id=only)
        service = next((service for service in tables.services if service.id == service_id), None)
        if service is None:
            raise CommandFailed(f"service {service_id[:12]} was removed before it converged")
        if service.is_job:
            await wait_for_job(context, service, quiet=quiet)
            return
        only = "" if service.spec.depends_on else service_id
        own = [task for task in tables.tasks if task.service_id == service_id]
        now = trio.current_time()
        standing = convergence_of(service, own, tables.nodes)
        verdict.look(service, own, standing)
        ended = {end.task_id for end in ends_of(service, own)}
        ended_before = ended if ended_before is None else ended_before
        if not ended <= ended_before and not verdict.is_open:  # what failed before may be mended now
            _fail_for(service, own, standing, context.wall())
        has_begun = (
            service.stopped
            or standing.wanted > 0
            or isinstance(service.mode, ReplicatedMode)
            or now - began > EMPTY_GLOBAL_S
        )
        reached = (standing.is_reached or standing.is_over) and has_begun and not tables.stale
        is_watched = until_updated and verdict.is_open
        steady_since = (steady_since or now) if reached else None
        is_checked = check_of(service.spec.task_template.container_spec) is not None  # and known to be well at once
        steady_s = 0.0 if is_checked or not standing.wanted else STEADY_S
        done = steady_since is not None and now - steady_since >= steady_s and not is_watched
        known = known_from(tables.services, tables.tasks, tables.nodes, context.wall())
        waits = next(filter(None, (why_not_running(task, known) for task in own)), "")
        progress = _progress(standing, done, reached, tables.stale, waits, service.stopped)
        if not quiet:
            context.out.show(progress)
        if done and verdict.rolled_back:
            raise CommandFailed(f"{service.name}: {verdict.rolled_back}; see: swarmtui service ps {service.name}")
        if done and standing.failures:
            raise CommandFailed(f"{service.name}: {standing.what_failed}; see swarmtui service ps {service.name}")
        if done:
            await say_ports_in_trouble(context, {port.published_port for port in service.spec.endpoint_spec.ports})
            return
        poller.observe(own, tables.stale, service.spec_version)
        if reached and is_watched and not standing.wanted and poller.has_stalled(STUCK_S):
            raise CommandFailed(f"{service.name}: the update is waiting for an available node; see: swarmtui node ls")
        placeable_at = placeable_at if standing.stuck and standing.is_settled else now
        if not reached and (now - placeable_at >= STUCK_S or poller.has_stalled(still_s)):
            why = "; ".join(standing.stuck) or progress.text or "no progress"
            count = f"{standing.running} of {standing.wanted} tasks running"
            if standing.serving > standing.running:
                count = f"{standing.running} of {standing.wanted} tasks updated, {standing.serving} serving"
            raise CommandFailed(f"{service.name}: {count}: {why}; see: swarmtui service ps {service.name}")


class UpdateVerdict:
    """What becomes of a service's update while somebody waits for it."""

    def __init__(self) -> None:
        self.is_open = False
        self.rolled_back = ""
        self._spec_version = 0

    def look(self, service: Service, own: Sequence[Task], standing: Convergence) -> None:
        """Raises CommandFailed when it has paused."""
        self._spec_version = self._spec_version or service.spec_version
        update, status = current_update(service), service.update_status
        if update is not None and update.state.is_paused:
            raise CommandFailed(f"{service.name}: {update.message}; {ways_on(service, own, standing)}")
        self.is_open = update is not None
        of_now = self.is_open or service.spec_version != self._spec_version
        if of_now and status is not None and status.state.is_rollback and BY_HAND not in status.message:
            self.rolled_back = status.message


def _fail_for(service: Service, own: Sequence[Task], standing: Convergence, wall: float) -> None:
    """Raises CommandFailed if no use is in waiting."""
    loop = crash_loop(ends_of(service, own), wall)
    if loop is not None and loop.failed:
        raise CommandFailed(f"{service.name} is {loop.text(wall)}; {where_to_look(service, own)}")
    if standing.failures:
        raise CommandFailed(f"{service.name}: {standing.what_failed}; {where_to_look(service, own)}")


def _progress(standing: Convergence, done: bool, reached: bool, stale: bool, waits: str, is_stopped: bool) -> Progress:
    if done and standing.ended and not standing.running and not standing.failures:
        return Progress(standing.service, standing.slots, standing.ended, standing.wanted, done, word="completed")
    if is_stopped:
        text = f"Service {standing.service} is stopped; start it with: swarmtui start {standing.service}"
    elif done and standing.ended:
        text = f"{standing.ended} of {standing.wanted} tasks exited and will not be restarted"
    elif done:
        text = f"Service {standing.service} converged"
    elif stale:
        text = "no quorum: nothing changes until more managers come back"
    elif reached:
        text = "Waiting for tasks to be stable"
    elif standing.updating:
        text = f"{standing.serving} serving"
    elif standing.surplus:
        text = f"{standing.surplus} to stop"
    else:
        text = waits
    word = "updated" if standing.updating else "ready"
    return Progress(standing.service, standing.slots, standing.running, standing.wanted, done, text, word=word)
