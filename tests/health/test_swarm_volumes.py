"""A service that has left its labelled node, may leave it, or waits for it, says so."""

import attrs
import pytest

from swarmtui.health.swarm_volumes import explain_wait_for_volume, missing_pin_note, wrong_node_trouble
from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from tests.commands.docker_swarm.volumes.swarms import bind, nodes, service, survey, volume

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
    is_reachable = "drain" in text or constraints
    assert said.endswith(f'the runbook "{"Move a volume" if is_reachable else "Back up and restore a volume"}"')


def test_a_service_that_names_its_node_waits_for_its_volume_too():
    assert "which has its volume data and is down" in str(explain(nodes(n2="data down"), "node.id==n2"))


def test_a_machine_that_has_joined_again_is_named_by_its_new_record():
    dead = nodes(n2="data down")[1]
    rejoined = attrs.evolve(nodes()[1], id="new", spec=attrs.evolve(nodes()[1].spec, name="n2-new"))
    assert "--label-add swarmtui.volume.data=yes n2-new;" in str(explain([dead, rejoined], PIN))


def test_another_cause_is_left_to_docker():
    assert explain(nodes(n2="data"), PIN) is None
    assert explain(nodes(n2="down"), "node.id==n2") is None


@pytest.mark.parametrize(
    ("deployed", "history", "finding"),
    [
        (service(), "n1", "trouble"),
        (service(replicas=2), "n2 n1", "trouble"),
        (service("db", "node.id==n1"), "n1", "trouble"),
        (service(), "n2", "note"),
        (service(), "-n1 !n3 n2", "note"),
        (service(replicas=0), "", "note"),
        (service(mounts=[volume(ReadOnly=True)]), "n1", "note"),
        (service("db", PIN), "n2", ""),
        (service("db", "node.hostname==n2"), "n2", ""),
        (service(mounts=[volume("other")]), "n1", ""),
        (service(mounts=[bind("/srv")]), "n1", ""),
        (service(Mode={"Global": {}}), "n1 n2", ""),
        (service(Labels={"swarmtui.disposable-volumes": "true"}), "n1", ""),
    ],
)
def test_a_dropped_pin_is_a_note_until_a_task_writes_elsewhere(deployed, history, finding):
    facts = survey((deployed, history), swarm=nodes(n2="data"))
    arguments = facts.services[0], facts.tasks, facts.nodes
    assert bool(wrong_node_trouble(*arguments)) is (finding == "trouble")
    assert bool(missing_pin_note(*arguments)) is (finding == "note")
