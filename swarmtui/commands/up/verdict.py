"""The end of `up --wait`: the verdict of `status --wait` on the selected services."""

from msgspec.structs import replace

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Line
from swarmtui.commands.waiting.cluster import HealthOutcome
from swarmtui.commands.waiting.cluster_poll import poll_cluster
from swarmtui.commands.waiting.working import WorkingRequest, wait_until_working
from swarmtui.commands.waiting.working_result import describe_unseen, show_output_of_findings
from swarmtui.health.notes import find_notes


async def with_verdict(context: Context, outcome: HealthOutcome, request: WorkingRequest) -> HealthOutcome:
    """Wait until the services work, and return the outcome as it is then. Having no service is a success."""
    if not request.names:
        return outcome
    verdict = await wait_until_working(context, request)
    if not verdict.failure and (unseen := describe_unseen(verdict.findings)):
        context.out.show(Line(unseen))
    if not verdict.failure and not verdict.has_waited:
        return outcome
    quoted_lines = await show_output_of_findings(context, verdict.failed)
    poll, host = await poll_cluster(context)
    troubles = [finding.trouble for finding in verdict.findings if finding.trouble is not None]
    return replace(
        outcome,
        status=poll.status,
        problems=poll.list_problems(host, troubles),
        optional_ports=() if verdict.failure else outcome.optional_ports,
        notes=find_notes(host, poll.time) if host is not None else (),
        verdict_failure=verdict.failure,
        quoted_lines=quoted_lines,
        not_working=[finding.service.name for finding in verdict.failed],
    )
