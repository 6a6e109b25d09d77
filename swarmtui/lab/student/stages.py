"""The stages of a test. Each needs more of Figure 2 than the one before."""

from typing import NamedTuple

from swarmtui.lab.student.records import StageResult, StageStatus


class Stage(NamedTuple):
    """A stage, and how many runs it plays. Any stage may crash nodes, but only one with `has_restarts` needs disks."""

    name: str
    runs: int
    has_writes: bool
    has_restarts: bool


STAGES = (
    Stage("elections", 500, has_writes=False, has_restarts=False),
    Stage("replication", 2500, has_writes=True, has_restarts=False),
    Stage("crashes", 1000, has_writes=True, has_restarts=True),
)


def with_remaining_stages(results: tuple[StageResult, ...]) -> tuple[StageResult, ...]:
    """Add the stages that were not run to the results of the first ones."""
    return (*results, *(StageResult(stage.name, StageStatus.NOT_RUN) for stage in STAGES[len(results) :]))
