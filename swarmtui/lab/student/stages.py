"""The stages of a test. Each needs more of the paper than the one before."""

from collections.abc import Sequence
from typing import NamedTuple

from swarmtui.lab.kit import Node, ServiceNode, SnapshotNode
from swarmtui.lab.student.records import StageResult, StageStatus


class Stage(NamedTuple):
    """A stage, and how many runs it plays. Any stage may crash nodes, but only one with `has_restarts` needs disks.

    A file has the stage if its class extends `base`.
    """

    name: str
    runs: int
    has_writes: bool
    has_restarts: bool
    base: type[Node] = Node


STAGES = (
    Stage("elections", 500, has_writes=False, has_restarts=False),
    Stage("replication", 2500, has_writes=True, has_restarts=False),
    Stage("crashes", 1000, has_writes=True, has_restarts=True),
    Stage("clients", 1200, has_writes=True, has_restarts=True, base=ServiceNode),
    Stage("snapshots", 1500, has_writes=True, has_restarts=True, base=SnapshotNode),
)
FIRST_STAGE_NAMES = tuple(stage.name for stage in STAGES if stage.base is Node)


def with_remaining_stages(results: tuple[StageResult, ...], names: Sequence[str]) -> tuple[StageResult, ...]:
    """Add those of the named stages that were not run to the results of the first ones."""
    return (*results, *(StageResult(name, StageStatus.NOT_RUN) for name in names[len(results) :]))
