"""Chooses a story's steps from all that could be told.

A turning point is what a class should remember of a story. It is a step of its own, and is never left out. The other
steps are details, and there are two rules for them:

- The stages of a commit become one step, which still has their arrows.
- Of a long run of details, such as split votes, only the beginning and the end are told.
"""

from collections.abc import Mapping, Sequence
from itertools import groupby

import attrs

from swarmtui.console.stories.story import Kind, Phase, Step

DETAILS_MAX = 7  # in a row

COMMIT_STAGES = (Phase.APPEND, Phase.REPLICATE, Phase.COMMIT, Phase.APPLY)
OVERWRITE = (Phase.WIN, Phase.CONFLICT, Phase.HEAL, Phase.NEW_TERM, Phase.REPAIR)
NEW_LEADER = (Phase.FAULT, Phase.STEP_DOWN, Phase.NEW_TERM, Phase.WIN, Phase.LEAD)
TASKS = (Phase.STOP, Phase.RUN, Phase.CRASH)

TURNING_POINTS: Mapping[Kind, tuple[Phase, ...]] = {
    Kind.WRITE: (*COMMIT_STAGES, *OVERWRITE),
    Kind.MEMBERS: (*COMMIT_STAGES, Phase.MEMBERS),
    Kind.CHANGE: (Phase.COMMIT, *TASKS, Phase.PAUSE, Phase.UPDATE),
    Kind.FAILED_UPDATE: (Phase.COMMIT, *TASKS, Phase.PAUSE),
    Kind.ROLLBACK: (Phase.COMMIT, *TASKS, Phase.PAUSE, Phase.ROLLBACK, Phase.RESTORE),
    Kind.FAULT: (Phase.FAULT, *TASKS),
    Kind.TAKEOVER: (*NEW_LEADER, *TASKS),
    Kind.LOST_QUORUM: (*NEW_LEADER, Phase.NO_QUORUM, Phase.QUORUM, *TASKS),
    Kind.REPAIR: (Phase.FAULT, *COMMIT_STAGES, *OVERWRITE, Phase.CATCH_UP),
}


def choose_steps(kind: Kind, steps: Sequence[Step]) -> list[Step]:
    """Return the steps that a story of this kind tells."""
    turning_points = TURNING_POINTS[kind]
    if not set(COMMIT_STAGES) <= set(turning_points):
        steps = _with_commit_in_one_step(steps)
    chosen: list[Step] = []
    for is_turning_point, group in groupby(steps, lambda step: step.phase in turning_points):
        run = list(group)
        if not is_turning_point:
            del run[1 : 1 - DETAILS_MAX]
        chosen += run
    return chosen


def _with_commit_in_one_step(steps: Sequence[Step]) -> Sequence[Step]:
    """Keep only the step in which the leader commits, and give it the arrows that led there."""
    commit = next((step for step in steps if step.phase is Phase.COMMIT), None)
    if commit is None:
        return steps
    position = steps.index(commit)
    arrows = [exchange for step in steps[:position] for exchange in step.exchanges if exchange.arrows]
    later = [step for step in steps[position:] if step.phase not in COMMIT_STAGES]
    return [attrs.evolve(commit, exchanges=(*arrows, *commit.exchanges)), *later]
