"""Carries out the steps of `up` that need a leader (`plan.Apply`), and waits until the project is healthy."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import partial

import trio

from swarmtui.commands.deploy.apply_file import apply_file
from swarmtui.commands.deploy.orphan_writers import prevent_second_writers
from swarmtui.commands.deploy.orphans import remove_orphans, report_orphans, stop_removed_services
from swarmtui.commands.deploy.spec_change import change_spec
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Failure, Line, Note
from swarmtui.commands.options.service import scaled_spec
from swarmtui.commands.progress.starting import UpProgress
from swarmtui.commands.query.quorum_advice import quorum_advice
from swarmtui.commands.query.views import Tables, fetch
from swarmtui.commands.up.changed_programs import find_changed_processes
from swarmtui.commands.up.create import Deployment
from swarmtui.commands.up.differences import (
    describe_node_differences,
    describe_setting_differences,
    describe_tuning_differences,
)
from swarmtui.commands.up.dropped_mounts import with_dropped_mounts
from swarmtui.commands.up.free_ports import apply_with_free_port
from swarmtui.commands.up.plan import Apply
from swarmtui.commands.up.recreate import find_recreations, renewal_for
from swarmtui.commands.waiting.cluster import HealthWait, final_status_line
from swarmtui.commands.waiting.startup import StartupWait, fail_if_cluster_stopped
from swarmtui.commands.waiting.stop_start import (
    release_held_services,
    report_stopped_services,
    start_lost_services,
    start_with_file,
)
from swarmtui.objects.records import Service
from swarmtui.project.cluster_file import ClusterFile


async def apply_and_wait(
    context: Context,
    deployment: Deployment,
    steps: Sequence[Apply],
    health_timeout_s: float = math.inf,
    on_applied: Callable[[], None] = lambda: None,
) -> int:
    """Apply the project once there is a leader, wait until it is healthy, and return the number of failures.

    Raises CommandFailed after --wait-timeout without progress. After `health_timeout_s`, returns without an error even
    if the project is not healthy yet.
    """
    project, limit_s = deployment.project, deployment.options.timeout_s
    progress = UpProgress(context.out, deployment.manifest.name)
    startup = StartupWait(context, progress)
    applied, refused = False, 0
    with trio.move_on_after(limit_s) as timeout:

        def extend_deadline(progress_at: float) -> None:
            timeout.deadline = max(timeout.deadline, progress_at + limit_s)

        await startup.retry_until_reachable(startup.start_stopped_nodes)
        await startup.retry_until_reachable(startup.wait_for_leader)
        if not deployment.was_running:
            extend_deadline(trio.current_time())
            await startup.retry_until_reachable(startup.wait_for_registrations)
            await startup.retry_until_reachable(startup.wait_for_holds)
            extend_deadline(trio.current_time())
        file = project.file_to_apply
        awaited = file.services if file is not None else None
        # Set up the health wait before applying the file: a service can fail while others are still being written.
        health = HealthWait(context, project.env_file, deployment.options, progress, awaited, extend_deadline)
        if file is not None:
            read = partial(fetch, context, "node", "service", "cluster", consistent=not deployment.was_running)
            refused = await _apply_steps(context, deployment, steps, file, await startup.retry_until_reachable(read))
        await release_held_services(context)
        applied = True
        on_applied()
        with trio.move_on_after(health_timeout_s):
            outcome = await health.wait()
            untried = set(awaited or ())
            while outcome.troubles and (lost := await start_lost_services(context, untried)):
                untried -= lost
                outcome = await health.wait()
            progress.finish()
            for failure in outcome.failures:
                context.out.show(failure)
            context.out.show(Line(await final_status_line(context, outcome, refused)))
            return refused + len(outcome.failures)
    progress.finish()
    fail_if_cluster_stopped(context)
    reasons = "; ".join(health.reasons if applied and health.reasons else startup.reasons)
    if applied and health_timeout_s < math.inf:
        context.out.show(Note(f"not healthy yet: {reasons}"))
        return refused
    if not applied and (advice := await quorum_advice(context.cluster)):
        reasons += f"; {advice}"
    raise CommandFailed(
        f"not healthy after {limit_s:g} s: {reasons}",
        advice="the cluster is still running; check it with: swarmtui status",
    )


async def _apply_steps(
    context: Context, deployment: Deployment, steps: Sequence[Apply], file: ClusterFile, tables: Tables
) -> int:
    """Carry out the steps, and return the number of settings and services that were rejected."""
    rejected, selected = 0, [one for one in tables.services if one.name in file.services]
    to_start: list[Service] = []
    for step in steps:
        match step:
            case Apply.COMPARE_SETTINGS:
                rejected += _compare_settings(context, deployment, file, tables)
            case Apply.STOP_REMOVED_SERVICES:
                await stop_removed_services(context, tables)
            case Apply.REMOVE_ORPHANS:
                await remove_orphans(context, file, deployment.project.identity)
            case Apply.START_IF_ALL_STOPPED:
                if all(one.stopped for one in selected):  # the user may be running a single stopped one by hand
                    to_start = selected
            case Apply.START_NAMED_SERVICES:
                to_start = selected
            case Apply.WRITE_SERVICES:
                wanted = await _with_kept_mounts(context, deployment, file, selected)
                await prevent_second_writers(context, wanted)
                await start_with_file(context, to_start)  # only now, so that a refusal leaves them stopped
                rejected += await _write_services(context, deployment, wanted)
            case Apply.REPORT_STOPPED_SERVICES:
                await report_stopped_services(context, file.services)
    return rejected


def _compare_settings(context: Context, deployment: Deployment, file: ClusterFile, tables: Tables) -> int:
    for line in describe_node_differences(file, deployment.manifest, tables.nodes):
        context.out.show(Note(line))
    # A limit that was changed by hand is not reported while the file has the one that the cluster began with.
    limits = (deployment.manifest.task_history_limit, *(one.task_history_limit for one in tables.clusters))
    if file.task_history_limit not in limits:
        update = f"swarmtui docker swarm update --task-history-limit {file.task_history_limit}"
        context.out.show(Note(f"the file's task_history_limit differs from the cluster's; run: {update}"))
    if not deployment.project.is_packaged:  # the built-in file changes with a release, and not by the user's hand
        for line in describe_tuning_differences(file, deployment.manifest):
            context.out.show(Note(line))
    settings = describe_setting_differences(file, deployment.manifest)
    for line in settings:
        context.out.show(Failure(line))
    return len(settings)


async def _with_kept_mounts(
    context: Context, deployment: Deployment, file: ClusterFile, stored: Sequence[Service]
) -> ClusterFile:
    renewed = (deployment.options.names or file.services) if deployment.options.renew_anon_volumes else ()
    others = [one for one in stored if one.name not in renewed]
    # As in Compose, `run` keeps none: tests whose files drop a volume must not work on its data.
    may_keep = deployment.was_running and not deployment.options.for_run
    return await with_dropped_mounts(context, file, others, may_keep=may_keep)


async def _write_services(context: Context, deployment: Deployment, file: ClusterFile) -> int:
    options, project = deployment.options, deployment.project
    renewal = renewal_for(options, file.services, was_running=deployment.was_running)
    recreations = {} if project.is_restore else await find_recreations(context, file.services, renewal)
    if deployment.was_running:
        recreations = await find_changed_processes(context, file.services, deployment.previous_path) | recreations
    if project.is_packaged:
        refused = await apply_with_free_port(context, file.services, options.reset, recreations)
    else:
        refused = await apply_file(
            context,
            file,
            options.reset,
            rerun=not project.is_restore,
            renewal=renewal,
            recreations=recreations,
            no_deps=options.no_deps,
        )
    await report_orphans(context, file, project.paths)
    for name, replicas in options.scale:  # also overrides a count that was set by hand
        await change_spec(context, name, partial(scaled_spec, replicas=replicas))
    return refused
