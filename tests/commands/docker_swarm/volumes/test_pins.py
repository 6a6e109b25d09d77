"""Which node gets the label of a volume, and when a change is refused instead."""

import attrs
import pytest

from swarmtui.commands.docker_swarm.volumes.pins import Findings, TaskChange, plan_pins
from swarmtui.objects.local_volumes import DISPOSABLE_LABEL, VolumeCopy
from tests.commands.docker_swarm.volumes.swarms import bind, nodes, service, spec_of, survey, volume

PIN = "node.labels.swarmtui.volume.data==yes"
DB = service()
READER = service("backup", mounts=[volume(ReadOnly=True)])
NO_COPIES = {"n1": "", "n2": "", "n3": ""}
DIRECTORY_VOLUME = volume(options={"type": "none", "o": "bind", "device": "/srv"})
START_FIRST = {"UpdateConfig": {"Order": "start-first"}}


def places(facts, *services, external=()):
    """Return the nodes of each volume, as in `n1 n2`."""
    pins = plan_pins(list(map(spec_of, services)), facts, external)
    return {home.volume.source: " ".join(node.name for node in home.nodes) for home in pins.homes.values()}


def review(facts, *services, starts_tasks=True, external=()):
    specs = list(map(spec_of, services))
    ended = facts.tasks if starts_tasks else ()
    return plan_pins(specs, facts, external).review([TaskChange(spec, starts_tasks, ended) for spec in specs])


@pytest.mark.parametrize(
    ("facts", "place"),
    [
        (survey(swarm=nodes(n2="data")), "n2"),
        (survey((DB, "-n3"), swarm=nodes(n2="data down"), copies={"n1": "data"}), "n2"),
        (survey((DB, "-n3 n2")), "n2"),
        (survey((DB, "n2 n3")), "n2 n3"),
        (survey((DB, "-n3 -n2")), "n2"),
        (survey((DB, "!n3 ?")), "n3"),
        (survey((DB, "-n2"), (READER, "n1")), "n2"),
        (survey((DB, "n2"), (service("worker"), "-n1 n2")), "n2"),
        (survey((DB, "n2"), (service("cache", Labels={DISPOSABLE_LABEL: "true"}), "n1")), "n2"),
        (survey((service(Labels={DISPOSABLE_LABEL: "true"}), "n2")), "n2"),
        (survey((DB, ""), copies={"n1": "", "n3": "data"}), "n3"),
        (survey((READER, "n3"), copies=NO_COPIES | {"n3": "data"}), "n3"),
        (survey(copies={"n3": "data"}), "n3"),
        (survey((DB, ""), copies=NO_COPIES), "n1"),
        (survey(copies=NO_COPIES), "n1"),
    ],
)
def test_the_label_then_the_writers_then_the_contexts_show_the_node(facts, place):
    assert places(facts, DB) == {"data": place}
    assert not review(facts, DB).hazards


@pytest.mark.parametrize(
    ("facts", "problem"),
    [
        (survey((DB, "")), "no task or context shows which node has volume data"),
        (survey(), "no task or context shows which node has volume data, and no context has answered for n1, n2, n3"),
        (survey(copies={"n1": "", "n2": ""}), "no context has answered for n3"),
        (survey((READER, "n1")), "no task or context shows"),
        (survey((READER, "n1"), copies={"n1": "data"}), "may be empty or stale"),
        (survey((service(replicas=0), "-n1"), copies={"n1": "data"}), "may be empty or stale"),
        (survey((service(replicas=0), "-n1")), "no task or context shows"),
        (survey(copies={"n1": "data", "n2": "data"}), "n1, n2 each have a copy"),
        (survey((DB, "n2"), (service("worker"), "n1")), "written by db on n2 and worker on n1"),
        (survey((DB, "-n9")), "has left the swarm"),
        (survey((service("db", PIN), "-n1"), copies={"n1": "data"}), "no node has the label of volume data any more"),
        (survey((DB, "n1"), swarm=nodes(n2="data")), "is on n2, but a task writes to a copy on n1"),
        (survey(swarm=nodes(n2="data"), copies={"n1": "data", "n2": ""}), "is on n2, but the volume is on n1"),
    ],
)
def test_a_doubt_refuses_a_change_that_starts_tasks_and_warns_of_any_other(facts, problem):
    (hazard,) = review(facts, DB).hazards
    assert problem in hazard.problem
    harmless = review(facts, DB, starts_tasks=False)
    assert not harmless.hazards
    assert problem in harmless.warnings[0]


def test_a_doubt_about_a_directory_names_the_label_for_a_shared_one():
    web, worker = (service(name, mounts=[DIRECTORY_VOLUME]) for name in ("web", "worker"))
    (hazard,) = review(survey((web, "n1"), (worker, "n2")), web, worker).hazards
    assert 'swarmtui.shared-volumes: "/data"' in hazard.advice


def test_a_service_keeps_its_pin_if_the_label_is_lost():
    assert plan_pins([spec_of(DB)], survey((service("db", PIN), ""))).constraints_for(spec_of(DB)) == [PIN]


def test_constraints_that_leave_no_choice_show_the_node():
    db = service("db", "node.hostname==n2")
    assert places(survey((db, "")), db) == {"data": "n2"}
    assert places(survey(copies={"n1": "data", "n2": "data"}), db) == {"data": "n2"}
    assert places(survey(), db, external={"data"}) == {"data": "n2"}
    pair = service("db", "node.hostname!=n1", replicas=2, per_node=1)
    assert places(survey((pair, "")), pair) == {"data": "n2 n3"}


def test_the_node_of_an_external_volume_is_never_guessed():
    assert review(survey(copies=NO_COPIES), DB, external={"data"}).hazards
    assert places(survey(copies={"n2": "data"}), DB, external={"data"}) == {"data": "n2"}
    shared = attrs.evolve(survey((DB, "n1")), copies={"n1": {"data": VolumeCopy("local", {"device": ":/db"})}})
    assert not places(shared, DB, external={"data"})


@pytest.mark.parametrize(
    ("swarm", "services", "expected"),
    [
        (nodes(), [service(replicas=3)], {"data": "n1"}),
        (nodes(n1="pause", n2="down"), [DB], {"data": "n3"}),
        (nodes(n1="other"), [DB], {"data": "n2"}),
        (nodes(), [service(memory=50)], {"data": "n3"}),
        (nodes(), [DB, service("backup", "node.hostname==n2")], {"data": "n2"}),
        (nodes(), [DB, service("queue", mounts=[volume("jobs")])], {"data": "n1", "jobs": "n2"}),
        (nodes(), [service(mounts=[volume(), volume("logs", "/logs")])], {"data": "n1", "logs": "n1"}),
        (nodes(n3="data"), [service(mounts=[volume(), volume("logs", "/logs")])], {"data": "n3", "logs": "n3"}),
        (nodes(), [service(replicas=4, per_node=2)], {"data": "n1 n2"}),
        (nodes(), [service("db", PIN)], {"data": "n1"}),
        (nodes(), [service("db", "node.hostname==n9")], {"data": ""}),
    ],
)
def test_a_new_volume_gets_one_node_that_suits_all_its_services(swarm, services, expected):
    assert places(survey(swarm=swarm, copies=NO_COPIES), *services) == expected
    assert not review(survey(swarm=swarm, copies=NO_COPIES), *services).hazards


@pytest.mark.parametrize(
    ("facts", "changed", "expected"),
    [
        (survey(copies={"n2": "", "n3": ""}), service("db", "node.id!=n1"), {"data": "n2"}),
        (survey(swarm=nodes()[:1]), DB, {"data": "n1"}),
        (
            survey(swarm=nodes(n3="data")),
            service(mounts=[volume(), volume("logs", "/l")]),
            {"data": "n3", "logs": "n3"},
        ),
    ],
)
def test_a_node_that_could_not_run_the_service_need_not_answer(facts, changed, expected):
    assert places(facts, changed) == expected


@pytest.mark.parametrize("mount", [DIRECTORY_VOLUME, volume("{{.Task.Slot}}")])
def test_a_volume_that_no_engine_can_deny_is_never_called_new(mount):
    (hazard,) = review(survey(copies=NO_COPIES), service(mounts=[mount])).hazards
    assert "no task or context shows" in hazard.problem


def test_one_command_names_the_node_of_all_volumes_that_can_share_one():
    queue = service("queue", "node.id!=n1", mounts=[volume("jobs")])
    (hazard,) = review(survey(), DB, queue).hazards
    labels = "--label-add swarmtui.volume.data=yes --label-add swarmtui.volume.jobs=yes"
    assert f"with: swarmtui node update {labels} NODE; NODE is one of n2, n3" in hazard.advice
    assert not review(survey(swarm=nodes(n2="data jobs")), DB, queue).hazards

    swarm = [*nodes(), attrs.evolve(nodes()[0], id="n4")]
    apart = (
        service("db", "node.id!=n2", "node.id!=n3"),
        service("queue", "node.id!=n1", "node.id!=n4", mounts=[volume("jobs")]),
    )
    assert len(review(survey(swarm=swarm), *apart).hazards) == 2


def test_members_of_a_cluster_each_have_their_own_copy_and_no_pin():
    members = [service(name, f"node.hostname=={node}") for name, node in (("a", "n1"), ("b", "n2"))]
    for facts in survey(), survey((members[0], "n1"), (members[1], "n2")), survey(copies={"n1": "data"}):
        assert places(facts, *members) == {"data": "n1 n2"}
        assert review(facts, *members) == Findings()
        assert not plan_pins(list(map(spec_of, members)), facts).missing_pins(spec_of(members[0]))


def test_a_constraint_that_more_nodes_may_come_to_meet_does_not_replace_the_pin():
    spec = spec_of(service("db", "node.id!=n1", "node.id!=n2"))
    assert plan_pins([spec], survey()).missing_pins(spec) == ["data"]


def test_a_change_that_adds_the_pin_chooses_the_labelled_copy():
    facts = survey((DB, "n1"), swarm=nodes(n2="data"))
    assert f"use: swarmtui service update --constraint-add {PIN} db;" in review(facts, DB).hazards[0].advice
    assert not review(facts, service("db", PIN)).hazards
    both = [volume(), volume("logs", "/logs")]
    assert not review(
        survey((service(mounts=both), "n1"), swarm=nodes(n2="data logs")), service("db", PIN, mounts=both)
    ).hazards
    lacking = survey((DB, "n1"), swarm=nodes(n2="data"), copies={"n1": "data", "n2": ""})
    assert "but the volume is on n1" in review(lacking, service("db", PIN)).hazards[0].problem


@pytest.mark.parametrize(
    ("swarm", "services", "problem"),
    [
        (
            nodes(),
            [service("a", "node.id==n1"), service("b", "node.id==n2", mounts=[volume(ReadOnly=True)])],
            "no node suits",
        ),
        (nodes(n1="data", n2="data"), [service("a", "node.id==n1"), service("b", "node.id==n2")], ""),
        (nodes(n1="data"), [service("db", "node.id==n2")], "no node could run db, because volume data is on n1"),
        (nodes(n1="data"), [service("db", "node.id==n2", replicas=0)], ""),
        (nodes(n1="data drain"), [DB], ""),
        (nodes(n1="data", n2="logs"), [service(mounts=[volume(), volume("logs", "/logs")])], "no node could run"),
        (nodes(n1="data"), [service(replicas=2, per_node=1)], "needs room for 2 tasks"),
        (nodes(n1="data"), [service(replicas=2)], ""),
        (nodes(n1="data", n2="data"), [service(replicas=2, per_node=1)], ""),
        (nodes(n1="data", n2="data"), [service(replicas=2, per_node=1, **START_FIRST)], "needs room for 3 tasks"),
    ],
)
def test_a_change_is_refused_if_the_pins_leave_its_tasks_no_node(swarm, services, problem):
    running = (service("other", mounts=[]), "n1")
    hazards = review(survey(running, swarm=swarm), *services).hazards
    assert [problem in hazard.problem for hazard in hazards] == ([True] if problem else [])


@pytest.mark.parametrize(
    ("changed", "warning"),
    [
        (service(replicas=2, per_node=1), "n1, n2 have separate copies of volume data"),
        (service(mounts=[bind("/srv")]), 'add swarmtui.shared-volumes: "/data" to its deploy.labels'),
        (service(**START_FIRST), "two tasks of db write to volume data"),
    ],
)
def test_what_a_pin_means_for_the_service_is_said(changed, warning):
    (said,) = review(survey(copies=NO_COPIES), changed).warnings
    assert warning in said


def test_constraints_that_no_node_meets_are_refused_only_if_they_stop_a_task():
    nowhere = service("db", "node.id==n9")
    assert review(survey((DB, "n1")), nowhere).hazards
    assert not review(survey(swarm=nodes(n1="data")), nowhere).hazards


def test_the_volume_of_a_removed_service_gets_its_label():
    assert plan_pins([], survey((DB, "n2")), former=[spec_of(DB)]).new_labels == {"n2": ["data"]}
    assert not plan_pins([], survey((DB, ""), copies=NO_COPIES), former=[spec_of(DB)]).new_labels
