"""Builds the last line of a deploy, whose fields tell a script why it has failed.

A deploy that has failed always has a problem, even if `status` finds none, as after a rollback.
"""

from collections.abc import Sequence

import attrs

from swarmtui.commands.cluster.query.problems import describe_stack, result_fields
from swarmtui.commands.docker_swarm.dispatch import add_docker_flags
from swarmtui.commands.framework.output import Line
from swarmtui.docker_swarm.errors import NoSwarmLeader, SwarmError
from swarmtui.health.headline import headline
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.health.notes import HealthNote
from swarmtui.health.problems import Problem, ProblemKind
from swarmtui.health.slot_progress import SlotProgress

FINISH_ADVICE = "deploy again to finish"


@attrs.frozen
class Rollout:
    """The services that have the release, and those that were held back. One that has failed is in neither list."""

    updated: Sequence[str]
    not_updated: Sequence[str]

    def __str__(self) -> str:
        groups = {"up to date": self.updated, "not updated": self.not_updated}
        return "; ".join(f"{label}: {', '.join(names)}" for label, names in groups.items() if names)


def result_line(
    stack: str,
    problems: Sequence[Problem],
    notes: Sequence[HealthNote],
    *,
    has_failed: bool,
    rollout: Rollout,
) -> Line:
    text = f"stack {stack} is not healthy ({headline(problems)})" if has_failed else describe_stack(stack, problems)
    if has_failed and rollout.not_updated:
        text += f"; {rollout}"
    fields = result_fields(problems, notes)
    fields |= {"Updated": list(rollout.updated), "NotUpdated": list(rollout.not_updated)}
    return Line(text, more_fields=fields)


def unfinished_problem(state: SlotProgress, limit_s: float, swarm_name: str, later_step: str = "") -> Problem:
    """Return the problem of a service that was neither ready nor failed at the timeout."""
    cause = f"{state.name} is unfinished after {limit_s:g} s ({state.text}), and Docker continues"
    next_step = add_docker_flags(f"see: swarmtui service ps {state.name}", swarm_name)
    if later_step:
        next_step += f"; {later_step}"
    return Problem(ProblemKind.SERVICE, state.name, "UNFINISHED", cause, next_step)


def failed_change_problem(stack: str, error: Exception) -> Problem:
    """Return the problem of a deploy that has failed before its wait, but after it had sent a change."""
    return Problem(ProblemKind.SERVICE, stack, "FAILED", str(error), FINISH_ADVICE)


def replaced_problem(name: str, swarm_name: str) -> Problem:
    """Return the problem of a service whose release is no longer the one that the deploy has found or sent."""
    cause = f"someone else has given {name} another release during this deploy"
    next_step = f"deploy again only if yours should replace it; see: swarmtui service ps {name}"
    return Problem(ProblemKind.SERVICE, name, "REPLACED", cause, add_docker_flags(next_step, swarm_name))


def outage_problem(error: SwarmError, swarm_name: str) -> Problem:
    """Return the only known problem of a swarm that has stopped answering."""
    health = QuorumHealth.NO_LEADER if isinstance(error, NoSwarmLeader) else QuorumHealth.UNKNOWN
    next_step = add_docker_flags("see: swarmtui status", swarm_name)
    return Problem(ProblemKind.QUORUM, "", health.value, str(error), next_step)
