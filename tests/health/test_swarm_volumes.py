"""A task that waits for the node with its volume says so."""

import pytest

from swarmtui.health.swarm_volumes import explain_wait_for_volume
from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from tests.commands.docker_swarm.volumes.swarms import nodes, service, survey

PIN = "node.labels.swarmtui.volume.data == yes"
STUCK = Trouble("db", TroubleKind.STUCK, "no suitable node", "see", Wording.NAMED)


def explain(swarm, *constraints):
    (db,) = survey((service("db", *constraints), "")).services
    return explain_wait_for_volume(STUCK, db, swarm)


@pytest.mark.parametrize(
    ("swarm", "constraints", "text"),
    [
        (nodes(n2="data down"), [], "db: waits for n2, which has its volume data and is down; start n2"),
        (nodes(n2="data drain"), [], "and is set to drain; allow its tasks with: swarmtui activate n2"),
        (nodes(), [], "label its node with: swarmtui node update --label-add swarmtui.volume.data=yes NODE"),
        (nodes(n2="data"), ["node.id==n1"], "no node has its volume data and meets its other constraints"),
    ],
)
def test_the_cause_and_the_runbook_are_named(swarm, constraints, text):
    said = str(explain(swarm, PIN, *constraints))
    assert text in said
    assert said.endswith('the runbook "Move a volume"')


def test_another_cause_is_left_to_docker():
    assert explain(nodes(n2="data"), PIN) is None
    assert explain(nodes(n2="data down"), "node.id==n2") is None
