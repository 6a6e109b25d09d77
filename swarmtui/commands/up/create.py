"""The second step of `up`: create the cluster's directory if needed, and record how its tasks are to start."""

from __future__ import annotations

import os
from collections.abc import Mapping

import attrs

from swarmtui.agent.task.programs import find_changed_programs
from swarmtui.commands.deploy.apply_secrets import withhold_secret_variables
from swarmtui.commands.deploy.file_choice import remember_project_files
from swarmtui.commands.deploy.plan import UpPlan
from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.options.up import UpOptions
from swarmtui.commands.up.prepare import is_running
from swarmtui.datadir.markers.for_run import update_run_marker
from swarmtui.datadir.markers.left_out import record_expected_digests, record_left_out
from swarmtui.datadir.markers.shell_variables import save_shell_variables, with_saved_shell
from swarmtui.objects.file_labels import FILE_LABEL
from swarmtui.objects.manifest import Manifest


@attrs.frozen
class Deployment:
    """Everything that the remaining steps of `up` need."""

    options: UpOptions
    plan: UpPlan
    manifest: Manifest
    was_running: bool
    changed_programs: Mapping[str, str]  # service name -> the new program that its command resolves to


def create_deployment(context: Context, options: UpOptions, plan: UpPlan) -> Deployment:
    running = is_running(context, plan)
    is_new = not plan.cluster_exists or plan.copied is not None
    manifest = _ensure_cluster(context, plan)
    remember_project_files(context, options, plan, is_new=is_new)
    _record_skipped_services(options, plan, running, existed=not is_new)
    update_run_marker(plan.directory, for_run=options.for_run, is_new=not running)
    return Deployment(options, plan, manifest, running, _save_shell_path(context, plan))


def _record_skipped_services(options: UpOptions, plan: UpPlan, running: bool, *, existed: bool) -> None:
    """Record, for the cluster's next start, which services must stay stopped and which specs to expect.

    Services deleted from the file stay stopped, unless the cluster is running now or is being restored from a backup.
    """
    file = plan.file
    others = file.others if file is not None and (options.names or not running) else ()
    is_whole = file is not None and bool(plan.paths) and not running and not plan.is_restore
    record_left_out(plan.directory, others, (*plan.services, *others) if is_whole else None)
    if is_whole and existed:
        from swarmtui.commands.deploy.apply_file import (
            with_digest_label,  # slow to import, and a new cluster does not need it
        )

        record_expected_digests(
            plan.directory, [with_digest_label(spec).labels[FILE_LABEL] for spec in plan.services.values()]
        )
    else:
        record_expected_digests(plan.directory, None)


def _ensure_cluster(context: Context, plan: UpPlan) -> Manifest:
    """Return the cluster's manifest, creating the cluster if needed. Of two concurrent calls, only one creates it."""
    if plan.cluster_exists and plan.copied is None:
        return context.machine.manifest(plan.directory)
    file = plan.copied or plan.file
    if file is None:
        raise CommandFailed(f"there is no cluster in {plan.base}")
    try:
        plan.base.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        advice = "create a cluster in this directory with: swarmtui up --managers 3"
        raise CommandFailed(f"cannot create {plan.base}: {error.strerror}; {advice}") from None
    backup = plan.backup.with_held_services(plan.services) if plan.backup is not None else None
    created = context.machine.create(file, plan.base, plan.paths, backup)
    context.interrupted = "the cluster was created but is not running; start it with: swarmtui up"
    if created is not None:
        context.out.show(Line(f"created cluster {_describe_cluster(created)}{_describe_source_backup(plan)}"))
        # Withhold secret variables now, because restored services start at once.
        withhold_secret_variables(plan.directory, (plan.file or file).sources)
        _warn_of_lost_secrets(context, plan)
        return created
    found = context.machine.manifest(plan.directory)
    context.out.show(Line(f"found cluster {_describe_cluster(found)}; another swarmtui up has just created it"))
    return found


def _warn_of_lost_secrets(context: Context, plan: UpPlan) -> None:
    """Warn about each secret that has no value in the backup, unless the project's file provides it again."""
    again = {one.name for one in plan.file.sources if not one.external} if plan.file is not None else set()
    for name in plan.backup.lost_secrets if plan.backup is not None else ():
        if name not in again:
            what = f"secret {name} has no value because the backup was saved without --with-secrets"
            context.out.show(Note(f"{what}; set it again with: swarmtui secret update {name} FILE"))


def _describe_cluster(manifest: Manifest) -> str:
    managers = len(manifest.managers)
    return f"{manifest.name}: {counted(managers, 'manager')}, {counted(len(manifest.nodes) - managers, 'worker')}"


def _describe_source_backup(plan: UpPlan) -> str:
    if plan.backup is None:
        return ""
    head = plan.backup.head
    doubt = " (not confirmed by a quorum)" if head.stale else ""
    return f", from the state of {head.manifest.name} at index {head.index}{doubt}"


def _save_shell_path(context: Context, plan: UpPlan) -> Mapping[str, str]:
    """Save this shell's PATH for new tasks. Return the programs that changed as a result, by service name."""
    here = context.place.environment
    before = with_saved_shell(plan.directory, {}).get("PATH")
    try:
        save_shell_variables(plan.directory, here)
    except OSError:
        return {}  # `bring_up` reports an unwritable directory later
    if before is None or plan.file_to_apply is None or not context.machine.is_running(plan.directory):
        return {}
    return find_changed_programs(plan.file_to_apply.services, before, here.get("PATH", os.defpath))
