"""Builds the events and facts that are explained."""

import itertools

from swarmtui.explain.facts import Facts, ReportedRaftState
from swarmtui.node.reporting.refusals import note_data, role_data
from swarmtui.objects.events import Event
from swarmtui.objects.records import Cluster, Node, Service, Task
from swarmtui.raft.effects import Narrate, Role, RoleChanged
from swarmtui.raft.reasons import Why
from tests.manager.minicluster import MiniCluster


def facts_of(cluster: MiniCluster) -> Facts:
    records = [record for cls in (Cluster, Node, Service, Task) for record in cluster.store.all(cls)]
    raft_states = {name: ReportedRaftState("follower") for name, agent in cluster.agents.items() if agent.alive}
    return Facts(cluster.moment.wall, records, raft_states=raft_states, voters=list(cluster.agents), leader="n3")


def started(nodes: int, replicas: int | None, **options: object) -> MiniCluster:
    cluster = MiniCluster(nodes)
    cluster.run(0.5)
    cluster.service("web", replicas, **options)
    cluster.run(1)
    return cluster


VOTERS = ("n1", "n2", "n3", "n4", "n5")
TIMER = Why("timer", timer_ms=3200)
SEQ = itertools.count(1)


def narrated(node: str, what: str, why: Why | None = None, term: int = 7, **operands: object) -> Event:
    effect, seq = Narrate("election" if "vote" in what else "raft", what, term, 0, operands, why), next(SEQ)
    return Event(seq / 100, node, seq, effect.topic, str(effect), term, data=note_data(effect).as_dict())


def became(node: str, role: Role, why: Why = TIMER, term: int = 7, **more: object) -> Event:
    seq, data = next(SEQ), {**role_data(RoleChanged(role, term, "", why), []).as_dict(), **more}
    return Event(seq / 100, node, seq, "election", f"{node} {role}: {why}", term, data=data)


def election(**more: object) -> list[Event]:
    return [
        became("n5", Role.PRE_CANDIDATE, term=6),
        became("n5", Role.CANDIDATE),
        became("n5", Role.LEADER, votes=["n5", "n3", "n2"], **more),
        narrated("n4", "vote granted", to="n5"),
    ]


def facts(events=(), **raft_states: ReportedRaftState) -> Facts:
    return Facts(100.0, events=events, raft_states=raft_states, voters=VOTERS, utc=True)
