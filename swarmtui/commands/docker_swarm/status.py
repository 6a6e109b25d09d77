"""`status` on a Docker swarm. The term, the log positions and the PIDs are null in JSON and left out of the text."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from swarmtui.commands.cluster.query.status_text import format_status, status_json
from swarmtui.commands.docker_swarm.dispatch import add_docker_flags
from swarmtui.commands.docker_swarm.reader import status_of_nodes, swarm_status
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Document
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.end_causes import with_end_causes
from swarmtui.docker_swarm.errors import NoSwarmLeader
from swarmtui.docker_swarm.snapshot import Snapshot
from swarmtui.health.managers.assessment import Quorum
from swarmtui.health.managers.manager_repair import (
    SwarmFacts,
    is_left_out,
    left_out_repair,
    recovery_advice,
    third_manager_repair,
)
from swarmtui.health.notes import HealthNote
from swarmtui.health.polled_facts import polled_facts
from swarmtui.health.problems import Problem, ProblemKind, find_problems, leaderless_swarm_problem
from swarmtui.health.stalled_update import describe_unreported_update
from swarmtui.health.status import ClusterStatus, with_counts
from swarmtui.health.troubles import Trouble
from swarmtui.health.update_progress import task_generations, update_progress
from swarmtui.health.verdict import ServiceVerdict, find_swarm_notes, judge_services
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.migrations import is_migration
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.util.natural_order import natural_sort_key


async def show(context: Context, arguments: Arguments) -> None:
    if context.stays_connected:
        await context.swarm.check_for_split()
    try:
        if not context.swarm.info.is_manager:  # it is still joining, and Docker would advise promoting it
            await context.swarm.verify()
        snapshot = await context.swarm.snapshot()
    except NoSwarmLeader as error:
        document = _status_without_leader(context.swarm, error)
    else:
        document = _status_with_leader(context.swarm, await _with_causes_of_failures(context.swarm, snapshot))
    context.out.show(document)


async def _with_causes_of_failures(swarm: DockerSwarm, snapshot: Snapshot) -> Snapshot:
    """Ask the nodes why containers have ended, but only for migrations and the services with a problem or a note."""
    verdicts = judge_services(snapshot.services, snapshot.tasks, snapshot.nodes)
    _, problems = judge_swarm(swarm, snapshot, verdicts)
    names = {problem.subject for problem in problems} | {note.subject for note in list_notes(swarm, snapshot, verdicts)}
    names |= {service.name for service in snapshot.services if is_migration(service)}
    await swarm.container_ends.ask_about_new(task for task in snapshot.tasks if task.service_name in names)
    return with_end_causes(snapshot, swarm.container_ends)


def _status_with_leader(swarm: DockerSwarm, snapshot: Snapshot) -> Document:
    verdicts = judge_services(snapshot.services, snapshot.tasks, snapshot.nodes)
    status, problems = judge_swarm(swarm, snapshot, verdicts)
    notes = [*_notes_on_managers(swarm, snapshot, problems), *list_notes(swarm, snapshot, verdicts)]
    updates = list(_describe_updates(verdicts, notes))
    advice = "" if snapshot.quorum.is_held or swarm.sides else _quorum_advice(swarm)
    text = format_status(status, problems, advice, waiting=updates, notes=notes, is_local=False)
    values = status_json(status, problems, notes)
    values["term"] = None
    return Document(values, text)


def _status_without_leader(swarm: DockerSwarm, error: NoSwarmLeader) -> Document:
    if swarm.lock_errors:
        next_step = "; ".join(map(str, swarm.lock_errors))
    else:
        next_step = "wait for the election, or start the managers that are down"
    problem = leaderless_swarm_problem(str(error), next_step)
    unknown_quorum = Quorum(0, 0, 0, held=False, known=False)
    values = status_json(swarm_status(swarm, unknown_quorum), [problem])
    values["term"] = None
    values["quorum"].update(voters=None, needed=None, reachable=None)
    text = "\n".join(_describe_missing_leader(swarm, error, problem))
    return Document(values, text)


def _describe_missing_leader(swarm: DockerSwarm, error: NoSwarmLeader, problem: Problem) -> Iterator[str]:
    yield f"{swarm.context}: {problem.word}"
    yield str(error)
    yield "Docker lists no nodes or services until a leader is elected"
    hosts = sorted(swarm.info.manager_hosts.values(), key=natural_sort_key)
    if hosts:
        yield f"the managers that {swarm.context} knows: {', '.join(hosts)}"
    yield problem.next_step
    yield _recovery_advice(swarm)


def _quorum_advice(swarm: DockerSwarm) -> str:
    return f"start the managers that are down; {_recovery_advice(swarm)}"


def _recovery_advice(swarm: DockerSwarm) -> str:
    return recovery_advice(swarm.context, swarm.info.manager_address if swarm.info.has_swarm_data else "")


def _describe_updates(verdicts: Sequence[ServiceVerdict], notes: Sequence[HealthNote]) -> Iterator[str]:
    """Yield a line for each unfinished update, as in `web: updating 1/3`, unless a note has it."""
    for verdict in verdicts:
        generations = task_generations(verdict)
        down_ids = down_nodes(verdict.nodes)
        running_ids = {task.id for task in verdict.tasks if is_running(task) and task.node_id not in down_ids}
        running = [generation for id, generation in generations.items() if id in running_ids]
        if progress := update_progress(verdict, running, verdict.convergence.wanted):
            yield f"{verdict.service.name}: {progress.summary}"
        elif verdict.convergence.outdated:
            line = describe_unreported_update(verdict.convergence)
            if not any(note.text.startswith(line) for note in notes):
                yield line


def judge_swarm(
    swarm: DockerSwarm, snapshot: Snapshot, verdicts: Sequence[ServiceVerdict], seen: Sequence[Trouble] = ()
) -> tuple[ClusterStatus, Sequence[Problem]]:
    """Return the status and the problems of the swarm, and of those of its services that have a verdict.

    `seen` has the troubles that a wait has found. They replace what a single poll says about their services.
    """
    services = (verdict.service for verdict in verdicts)
    status = with_counts(status_of_nodes(swarm, snapshot), snapshot.nodes, services, snapshot.tasks)
    swarm_facts = _swarm_facts(swarm, snapshot)
    facts = polled_facts(status, snapshot.nodes, verdicts, None, snapshot.time, swarm_facts)
    seen_names = {trouble.service for trouble in seen}
    other_troubles = (trouble for trouble in facts.troubles if trouble.service not in seen_names)
    problems = find_problems(replace(facts, troubles=[*seen, *other_troubles], sides=swarm.sides))
    return status, [replace(problem, next_step=_next_step(swarm, snapshot, problem)) for problem in problems]


def _swarm_facts(swarm: DockerSwarm, snapshot: Snapshot) -> SwarmFacts:
    return SwarmFacts(swarm.context, swarm.node_id, snapshot.quorum.addresses)


def _notes_on_managers(swarm: DockerSwarm, snapshot: Snapshot, problems: Sequence[Problem]) -> Iterator[HealthNote]:
    """Note the repairs that no problem names. A left-out manager is none if it is drained, or not called down yet."""
    if not snapshot.quorum.is_held:
        return
    third = third_manager_repair(snapshot.nodes, _swarm_facts(swarm, snapshot))
    if third is not None and not swarm.sides:
        yield HealthNote("", port=0, text=f"{third.cause}; {third.next_step}")
    named = {problem.subject for problem in problems if problem.kind is ProblemKind.NODE}
    for node in snapshot.nodes:
        if is_left_out(node) and node.name not in named:
            repair = left_out_repair(node, _swarm_facts(swarm, snapshot))
            yield HealthNote(node.name, port=0, text=f"{repair.cause}; {repair.next_step}")


def _next_step(swarm: DockerSwarm, snapshot: Snapshot, problem: Problem) -> str:
    """A leader that has lost its quorum still answers reads until it steps down, but no change can succeed."""
    if swarm.sides:  # the side in use may be the abandoned one, which must not be repaired
        return problem.next_step if problem.kind is ProblemKind.SPLIT else "choose a side first"
    if snapshot.quorum.is_held:
        return add_docker_flags(problem.next_step, swarm.name)
    if problem.kind is ProblemKind.QUORUM:
        return _quorum_advice(swarm)
    return "restore the quorum first"


def list_notes(swarm: DockerSwarm, snapshot: Snapshot, verdicts: Sequence[ServiceVerdict]) -> list[HealthNote]:
    """Return the notes on the services. There are none while their advice would be refused."""
    if swarm.sides or not snapshot.quorum.is_held:
        return []
    notes = find_swarm_notes(verdicts, snapshot.time)
    return [replace(note, text=add_docker_flags(note.text, swarm.name)) for note in notes]
