"""Runs `status --wait`, and prints its result: the status, the verdict, and the last output of what has failed."""

from collections.abc import Collection, Sequence
from functools import partial
from typing import Any

from msgspec.structs import replace

from swarmtui.client.verdict.wait import WorkingOutcome, WorkingRequest
from swarmtui.commands.cluster.query.status_report import build_status
from swarmtui.commands.cluster.waiting.cluster_poll import poll_status
from swarmtui.commands.cluster.waiting.last_lines import (
    OUTSIDE_KINDS,
    declares_secrets,
    show_last_lines,
    without_quoted_lines,
)
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, TryLater
from swarmtui.commands.local.apply.retries import remember_verdict
from swarmtui.commands.local.apply.unapplied import find_unapplied
from swarmtui.commands.workspace.selection.project import describe_other_checkout, select_files_of
from swarmtui.health.troubles import TroubleKind
from swarmtui.health.working import Finding
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.lifecycle import has_ended
from swarmtui.util.errors import ExpectedError
lazy from swarmtui.commands.workspace.loading.project import read_cluster_project

_KINDS_OF_RUNNING_TASKS = (TroubleKind.UNHEALTHY, TroubleKind.NOT_ANSWERING)


async def show_status_once_working(
    context: Context, names: Sequence[str], began_at: float, limit_s: float, *, is_limit_stated: bool
) -> None:
    """Wait for the verdict, and print the result. Raises CommandFailed unless the services work."""
    if describe_other_checkout(context.place, context.cluster.directory):
        raise TryLater("another checkout's cluster does not run this code")
    request = WorkingRequest(
        names=names,
        began_at=began_at,
        limit_s=limit_s,
        ends_at=began_at + limit_s,
        allows_slow_starts=not is_limit_stated,
        needs_tasks=True,
        find_unapplied=partial(find_unapplied, context, names),
    )
    outcome = await context.cluster.wait_until_working(request)
    failed_names = {finding.service.name for finding in outcome.failed}
    await remember_verdict(context, [finding.service.name for finding in outcome.findings], failed_names)
    troubles = [finding.trouble for finding in outcome.findings if finding.trouble is not None]
    status = await build_status(context, *await poll_status(context.cluster), troubles, told_elsewhere=failed_names)
    text = status.text if outcome.failure else f"{status.text}\n\n{_describe_success(outcome.findings)}"
    context.out.show(replace(status, value={**status.value, "wait": _verdict_json(outcome)}, text=text))
    if outcome.failure:
        quoted_lines = await show_output_of_findings(context, outcome.failed)
        raise CommandFailed(without_quoted_lines(outcome.failure, quoted_lines))


def _describe_success(findings: Sequence[Finding]) -> str:
    return f"working: {', '.join(finding.service.name for finding in findings)}"


def _verdict_json(outcome: WorkingOutcome) -> dict[str, Any]:
    services = [
        {
            "name": finding.service.name,
            "works": _works(finding, outcome),
            "reason": finding.reason,
            "evidence": finding.evidence.value,
        }
        for finding in outcome.findings
    ]
    return {"works": not outcome.failure, "reason": outcome.failure, "services": services}


def _works(finding: Finding, outcome: WorkingOutcome) -> bool | None:
    """Return None for a service that was not judged, because the wait has ended for another."""
    if not finding.reason:
        return True
    return False if finding.trouble is not None or finding in outcome.failed else None


async def show_output_of_findings(context: Context, failed: Sequence[Finding]) -> list[str]:
    quoted = [finding for finding in failed if _is_caused_by_program(finding)]
    names = {finding.service.name for finding in quoted}
    running_names = {finding.service.name for finding in quoted if is_caused_by_running_task(finding)}

    def is_cause(task: Task) -> bool:
        return not (task.service_name in running_names and has_ended(task))

    names -= _with_mounted_secrets(context, [finding.service for finding in quoted])
    return await show_last_lines(context, names, is_cause)


def _is_caused_by_program(finding: Finding) -> bool:
    if finding.service.wants_none or finding.service.held:
        return False
    return finding.trouble is None or finding.trouble.kind not in OUTSIDE_KINDS


def is_caused_by_running_task(finding: Finding) -> bool:
    """Whether a task runs but does not answer, so that one that failed earlier is not the cause."""
    return finding.trouble is not None and finding.trouble.kind in _KINDS_OF_RUNNING_TASKS


def _with_mounted_secrets(context: Context, services: Collection[Service]) -> set[str]:
    """Name the services that may have a directory as a secret. The project's files are read only if need be."""
    names = set()
    for service in services:
        if any(mount.read_only for mount in service.spec.task_template.container_spec.mounts):
            names.add(service.name)
    if not names:
        return names
    cluster = context.cluster
    try:
        selection = select_files_of(context.place, context.machine, cluster.directory)
        file = (
            read_cluster_project(context.place, context.machine, selection, cluster.manifest)
            if selection.files
            else None
        )
    except ExpectedError:
        return names
    return {name for name in names if declares_secrets(file, name)}
