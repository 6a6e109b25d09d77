"""The rest of `up`: waits for a leader, applies the project, and waits until it is healthy."""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial

import trio
from msgspec.structs import replace

from swarmtui.client.verdict.wait import WorkingRequest
from swarmtui.commands.cluster.query.quorum_advice import quorum_advice
from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting.cluster import HealthWait
from swarmtui.commands.cluster.waiting.last_lines import without_quoted_lines
from swarmtui.commands.cluster.waiting.startup import StartupWait, fail_if_cluster_stopped
from swarmtui.commands.cluster.waiting.stop_start import release_held_services
from swarmtui.commands.cluster.waiting.up_progress import UpProgress
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Failure, Note, Output
from swarmtui.commands.local.apply.applied import record_applied
from swarmtui.commands.local.apply.carry_out import Rejections, apply_project
from swarmtui.commands.local.apply.facts import read_snapshot
from swarmtui.commands.local.apply.inputs import ApplyRequest, Verb
from swarmtui.commands.local.apply.orphans import may_remove_orphans
from swarmtui.commands.local.apply.retries import remember_verdict
from swarmtui.commands.local.apply.steps import ServiceDecision
from swarmtui.commands.local.ports.edited.check import check_edited_ports
from swarmtui.commands.local.ports.moved.stored import move_stored_ports
from swarmtui.commands.local.ports.taken.report import explain_taken_ports
from swarmtui.commands.local.up.create import Deployment, prepare_cluster
from swarmtui.commands.local.up.demo_port import apply_with_free_port, is_demo
from swarmtui.commands.local.up.differences import (
    describe_node_differences,
    describe_setting_differences,
    describe_tuning_differences,
)
from swarmtui.commands.local.up.edits import find_not_restarted, note_kept_volumes, scan_for_edits, with_new_images
from swarmtui.commands.local.up.hints import check_virtual_environment
from swarmtui.commands.local.up.last_lines import show_output_of_failed, show_output_of_unready
from swarmtui.commands.local.up.own_ports import declare_own_ports
from swarmtui.commands.local.up.plan import DirectoryState, UpPlan
from swarmtui.commands.local.up.result import show_result
from swarmtui.commands.local.up.verdict import with_verdict
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject, SelectedFiles
from swarmtui.datadir.markers.given.file import read_kept_files
from swarmtui.datadir.markers.seen_files import Edit
from swarmtui.objects.renewal import NO_RENEWAL, Renewal
from swarmtui.objects.specs import ServiceMode, ServiceSpec
from swarmtui.project.cluster_file import ClusterFile
lazy from swarmtui.commands.local.images.pins import add_pin_tags


async def apply_and_wait(
    context: Context,
    deployment: Deployment,
    plan: UpPlan,
    health_timeout_s: float = math.inf,
    on_applied: Callable[[], None] = lambda: None,
) -> int:
    """Apply the project once there is a leader, wait until it is healthy, and return the number of failures.

    Raises CommandFailed after --wait-timeout without progress. After `health_timeout_s`, returns without an error even
    if the project is not healthy yet.
    """
    project = deployment.project
    began_at = trio.current_time()
    limit_s = deployment.options.timeout_s
    progress = UpProgress(context.out, deployment.manifest.name)
    is_applied = False
    refused_count = 0
    rejections = Rejections(services=(), count=0)
    rebuilt: list[ServiceSpec] = []
    with deployment.image_locks, trio.move_on_after(limit_s) as timeout:

        def extend_deadline(progress_at: float) -> None:
            timeout.deadline = max(timeout.deadline, progress_at + limit_s)

        startup = StartupWait(context, progress, extend_deadline)
        await startup.start_nodes()
        await startup.retry_until_reachable(startup.wait_for_leader)
        if not deployment.was_running or plan.may_upgrade:
            extend_deadline(trio.current_time())
            await startup.retry_until_reachable(startup.wait_for_registrations)
            await startup.retry_until_reachable(startup.wait_for_holds)
            extend_deadline(trio.current_time())
        file = project.file_to_apply
        awaited_services = file.services if file is not None else None
        jobs = file.jobs if file is not None else {}
        schedule_only_jobs = [name for name, job in jobs.items() if not job.allows_run]
        # Set up the health wait before applying the file: a service can fail while others are still being written.
        health = HealthWait(
            context,
            deployment.options,
            progress,
            awaited_services,
            extend_deadline,
            schedule_only_jobs,
        )
        has_written = True
        edits: dict[str, Edit] = {}
        if file is None:
            await release_held_services(context)
        else:
            read = partial(startup.retry_until_reachable, partial(read_snapshot, context, file))
            tables = await read()
            if deployment.was_running:
                health.earlier_task_ids = {task.id for task in tables.tasks if has_process(task)}
            if plan.once_accepted and not deployment.options.for_run:
                check_virtual_environment(context, deployment, tables)
            await check_edited_ports(context, deployment.options, project, tables)  # a move overwrites the stored ports
            if project.ports is not None:
                move = partial(move_stored_ports, context, project.ports, was_running=deployment.was_running)
                if await startup.retry_until_reachable(move):
                    tables = await read()
            refused_count = _compare_settings(context.out, deployment, file, tables)
            timeout.deadline = math.inf  # it would leave the file half applied, and each step has its own limit
            judges_edits = deployment.options.wait and deployment.was_running
            if judges_edits:
                edits = await scan_for_edits(deployment)
            rejections = await _apply_file(context, deployment, plan, file, tables, edits)
            timeout.deadline = trio.current_time() + limit_s
            record_applied(context, project, deployment.options, rejections.accepted)
            rebuilt = with_new_images(rejections.accepted, tables.services)
            refused_count += rejections.count
            progress.mark_rejected(rejections.services)
            await _release_images(context, deployment, file)
            has_written = not deployment.was_running or (await fetch(context, "cluster")).index != tables.index
            if has_written and not judges_edits:
                await scan_for_edits(deployment)  # only now, so that it delays no task
        is_applied = True
        on_applied()
        with trio.move_on_after(health_timeout_s):
            outcome = await health.wait(has_written=has_written)
            if deployment.options.wait and not outcome.failures and not refused_count:
                request = WorkingRequest(
                    names=outcome.running_names,
                    began_at=began_at,
                    limit_s=limit_s,
                    ends_at=timeout.deadline,
                    allows_slow_starts=deployment.options.allows_slow_starts,
                    earlier_task_ids=health.earlier_task_ids if file is not None else None,
                    has_written=has_written,
                )
                timeout.deadline = math.inf  # the verdict keeps the limit itself
                outcome = await with_verdict(context, outcome, request)
            progress.finish()
            failed_names = {*rejections.services, *(trouble.service for trouble in outcome.troubles)}
            if deployment.options.wait:
                await remember_verdict(context, project.services, {*failed_names, *outcome.not_working})
            with_advice = not deployment.options.for_run
            await explain_taken_ports(context, project, failed_names, rejections.held_back, with_advice=with_advice)
            quoted = await show_output_of_failed(context, deployment, outcome.troubles)
            outcome = replace(outcome, quoted_lines=(*outcome.quoted_lines, *quoted))
            timeout.deadline = math.inf  # the outcome is known
            await note_kept_volumes(context, rebuilt)
            older_tasks = await find_not_restarted(context, edits)
            show_result(
                context.out,
                outcome,
                refused_count,
                rejections.held_back,
                older_tasks,
                for_run=deployment.options.for_run,
            )
            return refused_count + len(outcome.failures)
    progress.finish()
    fail_if_cluster_stopped(context)
    await note_kept_volumes(context, rebuilt)
    reasons = "; ".join(health.reasons if is_applied and health.reasons else startup.reasons)
    if is_applied and health_timeout_s < math.inf:
        context.out.show(Note(f"not healthy yet: {reasons}"))
        return refused_count
    if is_applied:
        quoted = await show_output_of_unready(context, deployment, health.incomplete_names)
        reasons = without_quoted_lines(reasons, quoted)
        if deployment.options.wait:
            await remember_verdict(context, project.services, health.incomplete_names)
    else:
        advice = await quorum_advice(context.cluster)
        if advice:
            reasons += f"; {advice}"
    problem = f"not healthy after {limit_s:g} s: {reasons}"
    if deployment.options.awaits_exit:  # the command is going to stop the cluster
        raise CommandFailed(problem)
    raise CommandFailed(problem, advice="the cluster is still running; check it with: swarmtui status")


async def _apply_file(
    context: Context,
    deployment: Deployment,
    plan: UpPlan,
    file: ClusterFile,
    tables: TableSnapshot,
    edits: Mapping[str, Edit],
) -> Rejections:
    """Turn the options of `up` into an `ApplyRequest`, apply the file, and return what was rejected."""
    options = deployment.options
    project = deployment.project
    recreate = NO_RENEWAL
    if options.force_recreate:
        recreate = Renewal.of(options.names or file.services, with_volumes=options.renew_anon_volumes)
    removes_orphans = options.remove_orphans and bool(project.paths)
    request = ApplyRequest(
        verb=Verb.RUN if options.for_run else Verb.UP,
        file=file,
        is_procfile=project.first_path is not None and project.first_path.suffix not in (".toml", ".yaml", ".yml"),
        is_restore=project.is_restore,
        was_running=deployment.was_running,
        reads_all_kept_files=_reads_all_kept_files(deployment),
        remove_orphans=removes_orphans and may_remove_orphans(context.out, file, project.identity, tables.services),
        no_deps=options.no_deps,
        judges_edits=options.wait,
        edits=edits,
        reset=options.reset,
        scale=dict(options.scale),
        modes_in_file=_modes_of_scaled_to_zero(project, options),
        recreate=recreate,
    )

    async def record_project(decisions: Sequence[ServiceDecision]) -> None:
        await prepare_cluster(context, options, project, DirectoryState.RUNNING, plan.once_accepted)
        await declare_own_ports(context.cluster, project, options, tables.services, decisions)

    apply = apply_with_free_port if is_demo(project) else apply_project
    return await apply(context, request, tables, record_project)


def _modes_of_scaled_to_zero(project: LoadedProject, options: UpOptions) -> dict[str, ServiceMode]:
    if not isinstance(project.source, SelectedFiles):
        return {}
    services = project.source.file_as_read.services
    return {name: services[name].mode for name, replicas in dict(options.scale).items() if replicas == 0}


async def _release_images(context: Context, deployment: Deployment, file: ClusterFile) -> None:
    """Let other checkouts build under the names of this one's images, once that cannot delete those."""
    if file.builds:
        await add_pin_tags(context, (await fetch(context, "service", consistent=True)).services)
    deployment.image_locks.close()


def _reads_all_kept_files(deployment: Deployment) -> bool:
    """Whether the command reads all the files that the cluster keeps, or else just the default ones."""
    project = deployment.project
    if project.selection is None or project.selection.files == project.selection.defaults:
        return True
    kept_paths = [project.base / name for name in read_kept_files(project.directory, deployment.manifest).names]
    return {path.resolve() for path in kept_paths if path.exists()} <= {path.resolve() for path in project.paths}


def _compare_settings(out: Output, deployment: Deployment, file: ClusterFile, tables: TableSnapshot) -> int:
    """Show where the file's settings and nodes differ from the cluster's, and return the number of errors."""
    for line in describe_node_differences(file, deployment.manifest, tables.nodes):
        out.show(Note(line))
    # A limit that was changed by hand is not reported while the file has the one that the cluster began with.
    limits = (deployment.manifest.task_history_limit, *(cluster.task_history_limit for cluster in tables.clusters))
    if file.task_history_limit not in limits:
        update = f"swarmtui docker swarm update --task-history-limit {file.task_history_limit}"
        out.show(Note(f"the file's task_history_limit differs from the cluster's; run: {update}"))
    if not deployment.project.is_packaged:  # the built-in file changes with a release, and not by the user's hand
        for line in describe_tuning_differences(file, deployment.manifest):
            out.show(Note(line))
    setting_errors = describe_setting_differences(file, deployment.manifest, deployment.project.is_second_file)
    for line in setting_errors:
        out.show(Failure(line))
    return len(setting_errors)
