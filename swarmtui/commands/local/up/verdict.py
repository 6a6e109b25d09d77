"""The end of `up --wait`: the verdict of `status --wait` on the selected services."""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from swarmtui.client.verdict.wait import WorkingRequest
from swarmtui.commands.cluster.waiting.cluster import HealthOutcome
from swarmtui.commands.cluster.waiting.cluster_poll import poll_cluster
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Failure, Note, Output
from swarmtui.commands.local.up.status_wait import is_caused_by_running_task, show_output_of_findings
from swarmtui.health.notes import find_notes
from swarmtui.health.working import Finding
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_running


async def with_verdict(context: Context, outcome: HealthOutcome, request: WorkingRequest) -> HealthOutcome:
    """Wait until the services work, and return the outcome as it is then. Having no service is a success."""
    if not request.names:
        return outcome
    verdict = await context.cluster.wait_until_working(request)
    if not verdict.failure and not verdict.has_waited:
        return outcome
    is_temporary = context.cluster.manifest.is_temporary  # the error of `swarmtui.start` has the output
    quoted_lines = [] if is_temporary else await show_output_of_findings(context, verdict.failed)
    poll, host = await poll_cluster(context)
    _advise_restarts(context.out, verdict.failed, filter(request.may_have_old_code, poll.tables.tasks))
    troubles = [finding.trouble for finding in verdict.findings if finding.trouble is not None]
    still_closed = {ports.closed for ports in host.task_ports or ()} if host is not None else set()
    return replace(
        outcome,
        status=poll.status,
        problems=poll.list_problems(host, troubles),
        optional_ports=() if verdict.failure else [port for port in outcome.optional_ports if port in still_closed],
        notes=find_notes(host, poll.time) if host is not None else (),
        verdict_failure=Failure(verdict.failure, verdict.problem) if verdict.failure else None,
        quoted_lines=quoted_lines,
        not_working=[finding.service.name for finding in verdict.failed],
    )


def _advise_restarts(out: Output, failed: Sequence[Finding], earlier_tasks: Iterable[Task]) -> None:
    """A task that ran before this `up` may lack a reloader, or have one that has missed the repair."""
    left_running = {task.service_name for task in earlier_tasks if is_running(task)}
    for finding in filter(is_caused_by_running_task, failed):
        name = finding.service.name
        if name in left_running:
            advice = f"unless it is still starting, try: swarmtui restart {name}"
            out.show(Note(f"{name} was left running; {advice}"))
