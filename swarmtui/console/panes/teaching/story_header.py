"""Decides what the header says during a story, so that it agrees with the cards."""

import attrs
from msgspec.structs import replace

from swarmtui.console.model.cluster_snapshot import ClusterSnapshot, CurrentLeader
from swarmtui.console.model.node_condition import CAMPAIGNING, NodeCondition
from swarmtui.console.panes.teaching.story_cards import node_in_frame
from swarmtui.console.stories.story import Phase, StoryFrame
from swarmtui.health.managers.quorum import QuorumHealth


@attrs.frozen
class ToldState:
    """The leader on the cards, or else why writes have stopped. Both are None if neither is known."""

    leader: CurrentLeader | None = None
    health: QuorumHealth | None = None


def told_state(frame: StoryFrame, snapshot: ClusterSnapshot) -> ToldState | None:
    """Return what the header says in place of the history, or None if the history agrees with the step."""
    # The snapshot may be of another time than the story, or may not show its fault yet.
    if frame.scene.conditions or not frame.has_history:
        return ToldState()
    managers = [node_in_frame(node, frame) for node in snapshot.managers]
    leaders = (CurrentLeader(node.name, node.term) for node in managers if node.condition is NodeCondition.LEADER)
    leader = max(leaders, key=lambda leader: leader.term, default=None)
    if _is_ahead_of_counts(frame):
        return ToldState(leader)
    running = sum(node.name in snapshot.voters and node.condition.is_responding for node in managers)
    if leader is not None:
        is_known = (leader.name, leader.term) == (snapshot.leadership.name, snapshot.leadership.term)
        is_known &= not snapshot.leadership.awaits_first_commit  # the step may already tell of that commit
        return None if is_known and snapshot.quorum.working <= running else ToldState(leader)
    has_candidate = any(node.condition in CAMPAIGNING for node in managers)
    quorum = replace(snapshot.quorum, up=min(snapshot.quorum.up, running), held=False, has_candidate=has_candidate)
    if (quorum.health, quorum.up) == (snapshot.quorum.health, snapshot.quorum.up) or not quorum.known:
        return None
    return ToldState(health=quorum.health)


def _is_ahead_of_counts(frame: StoryFrame) -> bool:
    """Whether the step shows a win, a new task or a restored contact, whose effects follow a moment later."""
    phases = Phase.WIN, Phase.HEAL, Phase.REPAIR, Phase.CATCH_UP
    return bool(frame.scene.tasks or frame.scene.returned) or frame.step.phase in phases
