"""Builds the last line of a deploy, whose fields tell a script why it has failed.

A deploy that has failed always has a problem, even if `status` finds none, as after a rollback.
"""

from __future__ import annotations

from collections.abc import Sequence

from swarmtui.commands.docker_swarm.dispatch import add_docker_flags
from swarmtui.commands.framework.output import Line
from swarmtui.commands.query.problems import describe_stack, result_fields
from swarmtui.docker_swarm.errors import NoSwarmLeader, SwarmError
from swarmtui.health.headline import headline
from swarmtui.health.notes import HealthNote
from swarmtui.health.problems import Problem, ProblemKind
from swarmtui.health.quorum import QuorumHealth
from swarmtui.health.slot_progress import SlotProgress


def result_line(stack: str, problems: Sequence[Problem], notes: Sequence[HealthNote], *, has_failed: bool) -> Line:
    text = f"stack {stack} is not healthy ({headline(problems)})" if has_failed else describe_stack(stack, problems)
    return Line(text, more_fields=result_fields(problems, notes))


def unfinished_problem(state: SlotProgress, limit_s: float, swarm_name: str) -> Problem:
    """Return the problem of a service that was neither ready nor failed at the timeout."""
    cause = f"{state.name} is unfinished after {limit_s:g} s ({state.text}), and Docker continues"
    next_step = add_docker_flags(f"see: swarmtui service ps {state.name}", swarm_name)
    return Problem(ProblemKind.SERVICE, state.name, "UNFINISHED", cause, next_step)


def failed_change_problem(stack: str, error: Exception) -> Problem:
    """Return the problem of a deploy that has failed before its wait, but after it had sent a change."""
    return Problem(ProblemKind.SERVICE, stack, "FAILED", str(error), "deploy it again to finish")


def outage_problem(error: SwarmError, swarm_name: str) -> Problem:
    """Return the only known problem of a swarm that has stopped answering."""
    health = QuorumHealth.NO_LEADER if isinstance(error, NoSwarmLeader) else QuorumHealth.UNKNOWN
    next_step = add_docker_flags("see: swarmtui status", swarm_name)
    return Problem(ProblemKind.QUORUM, "", health.value, str(error), next_step)
