"""Says why a cluster that could elect a leader has none yet: its leader is in the minority, or the vote is split."""

import math
from collections import Counter

import attrs

from swarmtui.console.model.cluster_assessment import ClusterAssessment
from swarmtui.objects.membership import majority, node_of


@attrs.frozen
class MinorityLeader:
    """A leader without a majority. `reached` counts the voters that it reaches, including itself.

    `elects_in_s` has the shortest and longest time left on the other managers' election timers, or None if unknown.
    """

    name: str
    reached: int
    voters: int
    is_cut_off: bool
    elects_in_s: tuple[float, float] | None

    @property
    def description(self) -> str:
        """The state as text, such as `n5 is in the minority: it cannot commit`."""
        if self.is_cut_off:
            return f"{self.name} is in the minority: it cannot commit"
        return f"{self.name} reaches {self.reached} of {self.voters} managers: it cannot commit"

    @property
    def election_forecast(self) -> str:
        """The forecast in words, such as `election expected in 2 to 4 s`."""
        if self.elects_in_s is None:
            return "election expected"
        soonest, latest = self.elects_in_s
        low = int(soonest)
        high = math.ceil(latest)
        if high <= 1:
            return "election expected within a second"
        if low:
            return f"election expected in {low} to {high} s"
        return f"election expected within {high} s"


def find_minority_leader(cluster: ClusterAssessment) -> MinorityLeader | None:
    """Return the leader that has lost its majority, if the other voters can elect a new one."""
    if cluster.leader is not None or cluster.quorum.up < cluster.quorum.needed:
        return None
    node = max(cluster.claimed_leaders, key=lambda node: node.term, default=None)
    if node is None:
        return None
    others = [name for name in cluster.voters if name in cluster.responding_nodes and name != node.name]
    cut_off = [name for name in others if cluster.cuts.is_cut(node.name, name)]
    # The voters on its own side still get its heartbeats, so their timers do not run out.
    all_timers = (cluster.nodes[name].election_timer(cluster.now) for name in cut_off or others)
    left_s = [timer[0] for timer in all_timers if timer is not None]
    return MinorityLeader(
        name=node.name,
        reached=len(cluster.voters_reached_by(node)),
        voters=len(cluster.voters),
        is_cut_off=bool(cut_off),
        elects_in_s=(min(left_s), max(left_s)) if left_s and cluster.timers_run else None,
    )


def split_candidates(cluster: ClusterAssessment) -> list[str]:
    """Return the candidates of the newest term, if they have split the votes so that none of them can win it."""
    votes: Counter[str] = Counter()
    undecided = 0
    for name in cluster.nodes.keys() & cluster.voters:
        mark = cluster.nodes[name].mark
        if mark is not None and mark.term == cluster.leadership.term and mark.vote:  # it counts after a death too
            votes[cluster.names.get(node_of(mark.vote), "")] += 1
        elif name not in cluster.dead_nodes:
            undecided += 1
    if len(votes) < 2 or max(votes.values()) + undecided >= majority(len(cluster.voters)):
        return []
    return [name for name in cluster.nodes if name in votes]
