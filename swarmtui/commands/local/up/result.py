"""Prints the end of `up`: the problems, a line that sums them up, and the services' addresses."""

from collections.abc import Collection, Sequence

from msgspec.structs import replace

from swarmtui.commands.cluster.query.problems import result_fields
from swarmtui.commands.cluster.query.service_addresses import describe_addresses
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.waiting.cluster import HealthOutcome
from swarmtui.commands.cluster.waiting.ending import describe_ports, describe_success
from swarmtui.commands.cluster.waiting.last_lines import without_quoted_lines
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.docker_text import counted
from swarmtui.commands.framework.output import Failure, Line, Note, Output, cluster_line
from swarmtui.commands.local.edits.older_tasks import OlderTask
from swarmtui.commands.workspace.loading.loaded_project import LoadedProject
from swarmtui.health.problems import Problem, ProblemKind, worst_problems_first
from swarmtui.health.status import is_node_ready
from swarmtui.objects.moved_ports.table import NO_MOVED_PORTS
from swarmtui.objects.states import TaskState


def show_result(
    out: Output,
    outcome: HealthOutcome,
    rejected_count: int,
    held_back: Collection[str] = (),
    older_tasks: Sequence[OlderTask] = (),
    *,
    for_run: bool = False,
) -> None:
    """Show each problem as a failure if it fails `up`, and else as a note. `rejected_count` changes were rejected."""
    for text in describe_ports(outcome.optional_ports, outcome.notes):
        out.show(Note(text))
    for older in older_tasks:
        out.show(Note(str(older)))
    for problem in outcome.problems:
        if not _is_told_by_failure(problem, outcome):
            out.show(Note(str(problem)))
    # `run` gives its own advice for a taken port, because it may stop the cluster that this advice needs.
    advised_by_run = {trouble.text for trouble in outcome.troubles if for_run and trouble.awaited}
    for failure in outcome.failures:
        text = failure.problem if failure.problem in advised_by_run else failure.text
        out.show(Failure(without_quoted_lines(text, outcome.quoted_lines), failure.problem))
    # The cluster does not know that it lacks these services. Their errors have been shown.
    problems = worst_problems_first([*outcome.problems, *map(_held_back_problem, held_back)])
    out.show(_last_line(replace(outcome, problems=problems), rejected_count, older_tasks))


def _held_back_problem(name: str) -> Problem:
    cause = f"{name} is held back, because a port is taken"
    return Problem(ProblemKind.MISSING_TASKS, name, "NOT STARTED", cause, "once it is free, run: swarmtui up")


def _is_told_by_failure(problem: Problem, outcome: HealthOutcome) -> bool:
    if problem.subject in outcome.not_working:
        return True
    if problem.kind is ProblemKind.MISSING_TASKS:  # a trouble ends the wait early, while others are still starting
        return bool(outcome.troubles)
    if problem.kind in (ProblemKind.MANAGERS, ProblemKind.FAULT):
        return bool(outcome.lost_nodes)
    return problem.subject in outcome.lost_nodes or any(trouble.text == problem.cause for trouble in outcome.troubles)


def _last_line(outcome: HealthOutcome, rejected_count: int, older_tasks: Sequence[OlderTask]) -> Line:
    status = outcome.status
    ready_count = sum(map(is_node_ready, status.nodes))
    running_count = status.tasks.get("running", 0)
    parts = [f"leader {status.leader}"] if status.quorum.voters > 1 else []
    parts.append(f"{ready_count} of {len(status.nodes)} nodes ready")
    parts.append(f"{counted(running_count, 'task')} running")
    placed_states = (state for state in TaskState if TaskState.PENDING < state < TaskState.RUNNING)
    unready_count = sum(status.tasks.get(state.name.lower(), 0) for state in placed_states)
    if outcome.troubles and unready_count:
        parts.append(f"{unready_count} not ready yet")
    fields = {
        **result_fields(outcome.problems, outcome.notes),
        "RejectedChanges": rejected_count,
        "Nodes": len(status.nodes),
        "ReadyNodes": ready_count,
        "RunningTasks": running_count,
        "NotRestarted": [
            {"service": older.task.service_name, "file": older.file, "next_step": older.restart_command}
            for older in older_tasks
        ],
    }
    text = f"{status.name} {_describe_outcome(outcome, rejected_count)}: {', '.join(parts)}"
    return cluster_line(text, status.name, "up", **fields)


def _describe_outcome(outcome: HealthOutcome, rejected_count: int) -> str:
    if names := sorted({*outcome.not_working, *(trouble.service for trouble in outcome.troubles)}):
        return f"is running, but there are problems with {', '.join(names)}"
    if outcome.verdict_failure:
        return "is running, but not known to work"
    if rejected_count:
        return "is running, but some changes were not applied"
    if outcome.lost_nodes:
        return "is running, but not on all nodes"
    return describe_success("is up", outcome.problems, outcome.optional_ports)


async def show_addresses(context: Context, project: LoadedProject) -> None:
    """Show where the selected services are. The store has the numbers that were chosen from a range."""
    services = (await fetch(context, "service")).services
    if project.file_to_apply is not None:
        services = tuple(service for service in services if service.name in project.services)
    for text in describe_addresses(services, project.ports.table if project.ports is not None else NO_MOVED_PORTS):
        context.out.show(Note(text))
