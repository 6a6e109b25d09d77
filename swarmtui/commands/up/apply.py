"""The last step of `up`: wait for a leader, apply the project, and wait until it is healthy."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from functools import partial

import trio

from swarmtui.client.status import ClusterStatus
from swarmtui.commands.deploy.apply_file import apply_file, differing_nodes, differing_settings
from swarmtui.commands.deploy.orphans import remove_orphans, stop_left_out
from swarmtui.commands.deploy.spec_change import change_spec
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.concurrently import together
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Failure, Line, Note
from swarmtui.commands.progress.starting import UpProgress
from swarmtui.commands.query.quorum_advice import only_way, way_back
from swarmtui.commands.query.views import fetch
from swarmtui.commands.up.create import Deployment
from swarmtui.commands.up.free_ports import apply_with_free_port
from swarmtui.commands.up.recreate import mark_for_recreation, recreate
from swarmtui.commands.waiting.cluster import (
    OFF,
    HealthWait,
    is_off_or_cut_off,
    retry_until_reachable,
    summary,
    try_status,
    why_node_is_off,
)
from swarmtui.commands.waiting.polling import Poller
from swarmtui.commands.waiting.stop_start import (
    release_held,
    start_if_all_stopped,
    start_lost_services,
    start_or_report_stopped,
)
from swarmtui.objects.matching import is_clean
from swarmtui.objects.specs import with_tasks_anew
from swarmtui.objects.states import TaskState
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.loader import is_yaml
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.codec import prepare
from swarmtui.wire.node_calls import NodeReport, Propose, Proposed, Records

FIRST_POLL_S = 0.01  # a single manager is the leader as soon as it listens
REGISTRATION_LIMIT_S = 20.0


async def apply_and_wait(
    context: Context,
    deployment: Deployment,
    health_timeout_s: float = math.inf,
    on_applied: Callable[[], None] = lambda: None,
) -> int:
    """Apply the project once there is a leader, wait until it is healthy, and return the number of failures.

    Raises CommandFailed after --wait-timeout without progress. When `health_timeout_s` runs out, the health wait ends without
    failing.
    """
    plan, limit_s = deployment.plan, deployment.options.timeout_s
    progress = UpProgress(context.out, deployment.manifest.name)
    missing: list[str] = ["no answer from any node"]
    applied, refused = False, 0
    with trio.move_on_after(limit_s) as waiting:

        def moved(since: float) -> None:
            waiting.deadline = max(waiting.deadline, since + limit_s)

        await retry_until_reachable(context, missing, partial(_start_stopped_nodes, context))
        prepare(NodeReport, Records, Propose, Proposed)  # done now, while the nodes are still starting
        await retry_until_reachable(context, missing, partial(_wait_for_leader, context, missing, progress))
        if not deployment.was_running:
            moved(trio.current_time())
            await retry_until_reachable(context, missing, partial(_wait_for_registrations, context, missing, progress))
            moved(trio.current_time())
        file = plan.file_to_apply
        counted = file.services if file is not None else None
        # Created before the file is applied, because a service can fail while others are still being written.
        health = HealthWait(context, missing, plan.env_file, deployment.options, progress, counted, moved)
        if file is not None:
            refused = await _apply(context, deployment, file, missing)
        await release_held(context)
        applied = True
        on_applied()
        with trio.move_on_after(health_timeout_s):
            outcome = await health.wait()
            untried = set(counted or ())
            while outcome.troubles and (lost := await start_lost_services(context, untried)):
                untried -= lost
                outcome = await health.wait()
            progress.finish()
            for text in outcome.failures:
                context.out.show(Failure(text))
            context.out.show(Line(await summary(context, outcome, refused)))
            return refused + len(outcome.failures)
    progress.finish()
    if applied and health_timeout_s < math.inf:
        context.out.show(Note(f"not healthy yet: {'; '.join(missing)}"))
        return refused
    if not applied and (way := await way_back(context.cluster)):
        missing.append(way)
    raise CommandFailed(
        f"not healthy after {limit_s:g} s: {'; '.join(missing)}. The cluster is still running; check it with: swarmtui status"
    )


async def _apply(context: Context, deployment: Deployment, file: ClusterFile, missing: list[str]) -> int:
    """Apply the file and the options of `up`. Return the number of settings and services that were rejected."""
    options, plan = deployment.options, deployment.plan
    read = partial(fetch, context, "node", "cluster", "service", consistent=not deployment.was_running)
    tables = await retry_until_reachable(context, missing, read)
    for line in differing_nodes(file, deployment.manifest, tables.nodes):
        context.out.show(Note(line))
    settings = differing_settings(file, deployment.manifest)
    for line in settings:
        context.out.show(Failure(line))
    if not deployment.was_running:
        await stop_left_out(context, tables)
    if options.remove_orphans and plan.paths:
        await remove_orphans(context, file, options)
    existing = (options.names or file.services) if options.force_recreate else file.services
    force = options.force_recreate and deployment.was_running
    marked = [] if plan.is_restore else await mark_for_recreation(context, existing, force=force)
    if plan.is_packaged:
        refused = await apply_with_free_port(context, file.services, options.reset)
    else:
        refused = await apply_file(context, file, options.reset, rerun=not plan.is_restore)
    for name, replicas in options.scale:  # also overrides a count that was set by hand
        from swarmtui.commands.options.service import scaled_spec

        await change_spec(context, name, partial(scaled_spec, replicas=replicas))
    await recreate(context, marked)
    await _restart_changed_programs(context, deployment.changed_programs)
    if deployment.was_running and not options.names and plan.path is not None and is_yaml(plan.path.name):
        await start_if_all_stopped(context, file.services)
    await start_or_report_stopped(context, file.services, by_name=bool(options.names) and not options.for_run)
    return len(settings) + refused


async def _start_stopped_nodes(context: Context) -> None:
    """Start the nodes that were killed or stopped or have exited. Paused and refused nodes are left alone."""
    report = await context.cluster.host.report()
    for node in report.nodes:
        if node.power in OFF:
            try:
                await context.cluster.host.power(node.name, "start")
            except ExpectedError:
                continue  # the health wait reports this node, with a suggested fix


async def _wait_for_leader(context: Context, missing: list[str], progress: UpProgress) -> None:
    async for _ in Poller(FIRST_POLL_S):
        status = await try_status(context)
        if status is not None and status.leader is not None and status.quorum.held:
            return
        if status is not None:
            quorum = status.quorum
            leader = "no leader" if quorum.known else "leader unknown"
            missing[:] = [f"{leader}, {quorum.reachable} of {quorum.voters} managers reachable, {quorum.needed} needed"]
            await _fail_if_quorum_impossible(context, status, needed=quorum.needed)
        progress.waits_for_cluster("waiting for a leader")


async def _wait_for_registrations(context: Context, missing: list[str], progress: UpProgress) -> None:
    """Wait until the nodes have registered and reported the state of their tasks to the leader.

    Until then the store describes the previous run: killed tasks seem to run, and a new task can be assigned to a node
    that is about to be marked down. The scheduler also spreads tasks only over nodes that have registered.
    """
    awaited = [node.name for node in context.cluster.manifest.nodes]
    with trio.move_on_after(REGISTRATION_LIMIT_S):
        async for _ in Poller(FIRST_POLL_S):
            reports = await together(*(partial(context.cluster.report, name) for name in awaited))
            awaited = [name for name, one in zip(awaited, reports, strict=True) if one is None or one.is_behind]
            if awaited:
                host = await context.cluster.host.report()
                awaited = [
                    node.name for node in host.nodes if node.name in awaited and not is_off_or_cut_off(node, host)
                ]
            if not awaited:
                break
            missing[:] = [f"{name} has not registered" for name in awaited]
            progress.waits_for_cluster(f"waiting for {', '.join(awaited)}")
        await fetch(context, "node", consistent=True)  # ensures that later reads include the registrations


async def _fail_if_quorum_impossible(context: Context, status: ClusterStatus, needed: int) -> None:
    """Raise CommandFailed if too many managers are refused, exited or paused for a quorum to form.

    The quorum size is known only once a manager has reported the voters, because a refused manager may have been
    removed from the cluster. Until then, one manager that can run is enough to keep waiting.
    """
    report = await context.cluster.host.report()
    managers = [node for node in report.nodes if node.role == "manager"]
    off = [why for node in managers if (why := why_node_is_off(node, report))]
    can_run = len(managers) - len(off)
    if managers and can_run < (needed if status.term else 1):
        way = await only_way(context.cluster)  # the fixes in `off` only work with a quorum
        raise CommandFailed(way or "; ".join(off))


async def _restart_changed_programs(context: Context, programs: Mapping[str, str]) -> None:
    """Restart the services whose command now resolves to another program, unless they are already being updated."""
    if not programs:
        return
    tables = await fetch(context, "service", "task", consistent=True)
    by_service = tables.tasks_by_service()
    for service in tables.services:
        runs = any(
            TaskState.STARTING <= task.status.state <= TaskState.RUNNING and is_clean(task, service)
            for task in by_service[service.id]
        )
        if service.name in programs and runs and not service.is_job:
            await change_spec(context, service.name, with_tasks_anew)
            context.out.show(Line(f"restarted {service.name}: its command now resolves to {programs[service.name]}"))
