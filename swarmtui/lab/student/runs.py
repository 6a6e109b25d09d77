"""A run as the search keeps it, and how it is played again."""

from typing import NamedTuple

from swarmtui.lab.student.calm import Goal, pass_time
from swarmtui.lab.student.cluster import StudentCluster
from swarmtui.lab.student.failures import Failed, Failure, FailureKind
from swarmtui.lab.student.moves import Move, similar_packet
from swarmtui.lab.student.program import Program


class Run(NamedTuple):
    """Moves on a cluster of `size` nodes. With a `goal`, time passes after them."""

    size: int
    moves: list[Move]
    goal: Goal | None = None


class Outcome(NamedTuple):
    """The moves of a run that were possible, the cluster after them, and the failure that ended them, if any."""

    run: Run
    cluster: StudentCluster
    failure: Failure | None


def replay(program: Program, run: Run, *, is_separated: bool = False, patience: float = 1) -> Outcome:
    """Play those of the run's moves that are possible, up to the first failure."""
    cluster = StudentCluster(program, run.size, is_separated=is_separated)
    cluster.last_tag = max((move.tag for move in run.moves), default=0)
    try:
        cluster.start_all()
        for move in run.moves:
            _play_if_possible(cluster, move)
    except Failed as error:
        return Outcome(Run(run.size, cluster.moves), cluster, error.failure)
    return finish(cluster, run.goal, patience)


def finish(cluster: StudentCluster, goal: Goal | None, patience: float = 1) -> Outcome:
    """End a run, after letting time pass if there is a goal."""
    run = Run(len(cluster.ids), list(cluster.moves), goal)
    if goal is None:
        return Outcome(run, cluster, None)
    try:
        pass_time(cluster, goal, patience)
    except Failed as error:
        # Only the clock shows that a cluster makes no progress. Any other failure follows from the moves alone.
        needs_clock = error.failure.kind in (FailureKind.NO_PROGRESS, FailureKind.FLOOD)
        return Outcome(run if needs_clock else Run(run.size, cluster.moves), cluster, error.failure)
    return Outcome(run, cluster, None)


def _play_if_possible(cluster: StudentCluster, move: Move) -> None:
    if not cluster.is_possible(move):
        return
    if move.packet is None:
        cluster.play(move)
    elif packet := similar_packet(move.packet, cluster.in_flight.values()):
        cluster.play(Move(move.tag, move.kind, move.node, packet))
