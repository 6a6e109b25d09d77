"""Which changes of nodes pin a service, and which are refused."""

import attrs
import pytest

from swarmtui.commands.docker_swarm.volumes.node_moves import find_move_hazards, limit_to_room, predict_move
from swarmtui.commands.docker_swarm.volumes.pins import plan_pins
from tests.commands.docker_swarm.volumes.swarms import bind, nodes, service, survey, volume

PIN = "node.labels.swarmtui.volume.data==yes"
DB = service()
PINNED = service("db", PIN)
DIRECTORY = [bind("/srv")]
DIRECTORY_KEY = "srv-db-22c8bc48"


def judge(facts, after):
    """Return the new labels and the problems for the first service, or None if the change cannot move it."""
    move = predict_move(facts.services[0], facts.tasks, facts.nodes, after)
    if move is None:
        return None
    pins = plan_pins([move.spec], attrs.evolve(facts, nodes=after))
    hazards = find_move_hazards([limit_to_room(move, pins)], pins, facts.nodes)
    return pins.new_labels, " ".join(hazard.problem for hazard in hazards)


@pytest.mark.parametrize(
    ("facts", "after", "labels"),
    [
        (survey((DB, "n1")), nodes(n1="drain"), {"n1": ["data"]}),
        (survey((DB, "-n1 ?"), swarm=nodes(n1="down", n2="pause")), nodes(n1="down"), {"n1": ["data"]}),
        (survey((DB, "?"), swarm=nodes(n2="pause")), nodes(), {}),
        (survey((PINNED, "n1"), swarm=nodes(n1="data")), nodes(n1="data drain"), {}),
        (survey((PINNED, "n1"), (service("other"), "n2"), swarm=nodes(n1="data")), nodes(n1="data drain"), {}),
        (survey((service("db", "node.id==n1", mounts=DIRECTORY), "n1")), nodes(n1="drain"), {"n1": [DIRECTORY_KEY]}),
        (survey((service(mounts=DIRECTORY), "n1")), nodes(n1="drain"), {"n1": [DIRECTORY_KEY]}),
        (survey((service(mounts=DIRECTORY, replicas=2), "n1 n2")), nodes(n1="drain"), {}),
        (
            survey((service(mounts=[volume(target="/db"), *DIRECTORY]), "n1")),
            nodes(n1="drain"),
            {"n1": ["data", DIRECTORY_KEY]},
        ),
        (survey((PINNED, "-n1 ?"), copies={"n2": "data"}), nodes(n2="data"), {}),
        (survey((PINNED, "n1 ?"), swarm=nodes(n1="data"), copies={"n2": ""}), nodes(n1="data", n2="data"), {}),
    ],
)
def test_a_service_that_stays_with_its_data_is_no_reason_to_refuse(facts, after, labels):
    assert judge(facts, after) == (labels, "")


@pytest.mark.parametrize(
    ("facts", "after", "problem"),
    [
        (survey((DB, "n1"), (service("other"), "n2")), nodes(n1="drain"), "separate copies"),
        (survey((PINNED, "n1"), swarm=nodes(n1="data")), nodes(), "no node could then run db"),
        (survey((PINNED, "n1"), swarm=nodes(n1="data", n2="data")), nodes(n2="data"), "a task writes to a copy on n1"),
        (survey((PINNED, "-n1 ?"), copies={"n2": ""}), nodes(n2="data"), "n2, which does not have volume data"),
    ],
)
def test_a_change_that_would_part_a_service_from_its_data_is_refused(facts, after, problem):
    assert problem in judge(facts, after)[1]


@pytest.mark.parametrize(
    ("facts", "after"),
    [
        (survey((DB, "n1")), nodes(n2="drain")),
        (survey((DB, "n1")), nodes(n1="pause")),
        (survey((DB, "n1"), swarm=nodes(n2="drain")), nodes()),
        (survey((service(Labels={"swarmtui.run": "db"}), "n1")), nodes(n1="drain")),
        (survey((service(Mode={"ReplicatedJob": {}}), "n1")), nodes(n1="drain")),
    ],
)
def test_a_change_that_replaces_no_task_leaves_the_service_alone(facts, after):
    assert judge(facts, after) is None
