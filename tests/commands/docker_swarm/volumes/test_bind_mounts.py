"""A writable bind mount pins only a service of one replica, and only to the node on which its task has run."""

import pytest

from swarmtui.commands.docker_swarm.volumes.false_labels import without_false_labels
from swarmtui.commands.docker_swarm.volumes.pins import TaskChange, plan_pins
from swarmtui.objects.volume_pins import pin_of, pinned_keys
from tests.commands.docker_swarm.volumes.swarms import bind, nodes, service, spec_of, survey

KEY = "srv-db-db-dfffd280"
OLD_KEY = "srv-db-109c2225"  # that of release 0.21.0


def db(*constraints, name="db", **fields):
    return service(name, *constraints, mounts=[bind("/srv/db")], **fields)


def deploy(facts, *services):
    """Return the plan, the first service's pins, and all that the deploy says."""
    specs = list(map(spec_of, services))
    pins = plan_pins(specs, without_false_labels(facts, specs))
    findings = pins.review([TaskChange(spec, starts_tasks=True) for spec in specs])
    return pins, pinned_keys(pins.constraints_for(specs[0])), findings


@pytest.mark.parametrize(
    ("facts", "replicas", "labels"),
    [
        (survey(), 1, {}),
        (survey((db(), "xn1 ?")), 1, {}),
        (survey((db(), "xn1 n2")), 1, {"n2": [KEY]}),
        (survey((db(), "!n3 ?")), 1, {"n3": [KEY]}),
        (survey((db(), "n2")), 0, {"n2": [KEY]}),
        (survey((db(name="other"), "n2")), 1, {}),
        (survey(), 4, {}),
        (survey((db(replicas=2), "n1 n1")), 2, {}),
        (survey((db(replicas=2), "n1 n2")), 1, {}),
    ],
)
def test_only_a_task_of_the_one_replica_shows_the_node(facts, replicas, labels):
    pins, keys, findings = deploy(facts, db(replicas=replicas))
    assert pins.new_labels == labels
    assert keys == ([KEY] if labels else [])
    assert not findings.hazards


def test_the_first_deploy_says_what_keeps_the_failover():
    (warning,) = deploy(survey(), db())[2].warnings
    assert "db stays on the node on which its task first runs" in warning
    assert ":ro" in warning
    assert not deploy(survey(), db(replicas=2))[2].warnings
    assert not deploy(survey(), db("node.hostname==n1"))[2].warnings


def test_services_that_docker_has_placed_apart_each_keep_their_own_node():
    other = db(name="other")
    pins, _, findings = deploy(survey((db(), "n1"), (other, "n2")), db(), other)
    assert not findings.hazards
    assert [[node.name for node in home.nodes] for home in pins.homes.values()] == [["n1"], ["n2"]]


def test_a_service_that_another_program_has_stopped_is_not_started_anywhere():
    stopped = db(replicas=0) | {"PreviousSpec": db()["Spec"]}
    assert "no task or context shows" in deploy(survey((stopped, "")), db())[2].hazards[0].problem
    assert not deploy(survey((db(replicas=0), "")), db())[2].hazards


def test_more_replicas_lift_the_pin_and_say_so():
    _, keys, findings = deploy(survey((db(pin_of(KEY)), "n2"), swarm=nodes(n2=KEY)), db(replicas=2))
    assert not keys
    assert "db may leave n2" in findings.warnings[0]


def test_a_pin_of_the_previous_release_stays_and_its_line_is_named():
    swarm = nodes(n1=OLD_KEY)
    _, keys, findings = deploy(survey((db(pin_of(OLD_KEY), replicas=2), "n1 n1"), swarm=swarm), db(replicas=2))
    assert keys == [OLD_KEY]
    assert "all replicas of db stay on n1" in findings.warnings[0]
    assert ":ro" in findings.warnings[0]

    _, keys, findings = deploy(survey((db(pin_of(OLD_KEY)), "xn1"), swarm=swarm), db())
    assert keys == [OLD_KEY]
    assert "add node.hostname==NODE" in findings.warnings[0]

    _, keys, findings = deploy(survey((db(pin_of(OLD_KEY)), "n1"), swarm=swarm), db())
    assert (keys, findings.warnings) == ([OLD_KEY], [])
    assert deploy(survey(swarm=swarm), db())[1] == [OLD_KEY]
    assert not deploy(survey(swarm=swarm), db(replicas=2))[1]


@pytest.mark.parametrize(("history", "wins"), [("xn1", True), ("xn1 ?", True), ("xn1 -n1", False), ("", False)])
def test_a_constraint_wins_only_over_a_node_that_has_rejected_the_task(history, wins):
    facts = survey((db(pin_of(OLD_KEY)), history), swarm=nodes(n1=OLD_KEY))
    pins, keys, findings = deploy(facts, db("node.hostname==n2"))
    assert list(pins.survey.disproved) == ([OLD_KEY] if wins else [])
    assert keys == ([] if wins else [OLD_KEY])
    assert bool(findings.hazards) is not wins


@pytest.mark.parametrize(("copies", "wins"), [({"n1": ""}, True), ({"n1": "data"}, False), ({"n2": "data"}, False)])
def test_a_constraint_wins_only_over_a_node_that_has_denied_the_volume(copies, wins):
    pins, _, findings = deploy(survey(swarm=nodes(n1="data"), copies=copies), service("db", "node.hostname==n2"))
    assert pins.new_labels == ({"n2": ["data"]} if wins else {})
    assert bool(findings.hazards) is not wins
