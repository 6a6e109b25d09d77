"""Chooses a story's steps from all that could be told.

A turning point is what a class should remember of a story, and is never left out. Of a long run of other steps, only
the beginning and the end are told.
"""

from collections.abc import Mapping, Sequence
from itertools import groupby

from swarmtui.console.stories.story import Kind, Phase, Step

DETAILS_MAX = 7  # in a row

TASKS = (Phase.STOP, Phase.RUN, Phase.CRASH)
TURNING_POINTS: Mapping[Kind, tuple[Phase, ...]] = {
    Kind.CHANGE: (Phase.COMMIT, *TASKS, Phase.PAUSE, Phase.UPDATE),
    Kind.FAILED_UPDATE: (Phase.COMMIT, *TASKS, Phase.PAUSE),
    Kind.ROLLBACK: (Phase.COMMIT, *TASKS, Phase.PAUSE, Phase.ROLLBACK, Phase.RESTORE),
    Kind.FAULT: (Phase.FAULT, *TASKS),
    Kind.LOST_QUORUM: (Phase.FAULT, *TASKS),
}


def choose_steps(kind: Kind, steps: Sequence[Step]) -> list[Step]:
    """Return the steps that a story of this kind tells."""
    chosen: list[Step] = []
    for is_turning_point, group in groupby(steps, lambda step: step.phase in TURNING_POINTS[kind]):
        run = list(group)
        if not is_turning_point:
            del run[1 : 1 - DETAILS_MAX]
        chosen += run
    return chosen
