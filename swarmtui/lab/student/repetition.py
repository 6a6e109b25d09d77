"""Checks that a run repeats, and that the nodes do not influence each other except through messages.

A variable outside the nodes is allowed if it changes nothing, as a counter for debugging does. To find out, the run is
repeated with a separate copy of the file for each node.
"""

from swarmtui.lab.student.cluster import StudentCluster
from swarmtui.lab.student.failures import Failure, FailureKind
from swarmtui.lab.student.moves import Packet
from swarmtui.lab.student.program import Program
from swarmtui.lab.student.runs import Outcome, replay
from swarmtui.util.prose import join_names


def check_repetition(program: Program, outcome: Outcome) -> Failure | None:
    """Play the run again, and return a failure if it goes differently."""
    shared_variables = program.changed_shared_variables()
    again = replay(program, outcome.run, is_separated=bool(shared_variables))
    if _observation(again) == _observation(outcome):
        return None
    if shared_variables and _observation(replay(program, outcome.run, is_separated=True)) == _observation(again):
        problem = f"All nodes share {join_names(shared_variables)}, and that changes what they do."
        return Failure(FailureKind.SHARED_STATE, f"{problem} Give each node its own: assign to self.NAME in on_start.")
    return NOT_REPEATABLE


NOT_REPEATABLE = Failure(
    FailureKind.NOT_REPEATABLE,
    "The same moves gave two different results. Remove any use of random, time, id() or files: "
    "the lab runs the timers, and chooses their random lengths.",
)


def _observation(outcome: Outcome) -> list[object]:
    """Return what the run did. Messages are compared as text, since each copy of the file has its own classes."""
    moves = [(move.kind, move.node, _describe_packet(move.packet)) for move in outcome.run.moves]
    if outcome.failure:  # a node may have been stopped halfway through a handler
        return [moves, outcome.failure.kind]
    return [moves, *(_state(outcome.cluster, id) for id in outcome.cluster.ids)]


def _describe_packet(packet: Packet | None) -> object:
    return packet and (packet.place, repr(packet.message))


def _state(cluster: StudentCluster, id: str) -> object:
    node = cluster.nodes.get(id)
    if node is None:
        return repr(cluster.disks[id])
    return repr((node.role, node.current_term, node.voted_for, node.log, node.commit_index, id in cluster.timers))
