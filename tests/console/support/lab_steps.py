"""Makes true steps for a scripted cluster, by playing moves in the lab."""

from swarmtui.console.model.observations import StepsSeen
from swarmtui.lab.run import LabRun
from swarmtui.lab.script import Script
from swarmtui.steps.history import StepHistory
from swarmtui.steps.step import STAMPS_PER_S, StepBatch

ELECTION = "timeout n1; settle; write n1 red; settle"
OVERWRITE = (
    f"{ELECTION}; partition n1; write n1 lost; timeout n2; settle; write n2 kept; settle; heal; timeout n2; settle"
)
STEP_S = 0.001


def lab_history(moves: str, nodes: int = 5) -> StepHistory:
    run = LabRun(Script(nodes=nodes))
    for move in moves.split("; "):
        run.make_move(move)
    return run.history()[0]


def steps_seen(moves: str, ends_at: float, nodes: int = 5) -> StepsSeen:
    """Return the steps of these moves, as if managers had taken them just before a time."""
    history = lab_history(moves, nodes)
    for age, step in enumerate(reversed(history.steps)):
        step.stamp = round((ends_at - age * STEP_S) * STAMPS_PER_S)
    return StepsSeen(StepBatch(tuple(history.steps), tuple(history.entries.values())))
