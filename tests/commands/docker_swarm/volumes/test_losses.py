"""What a pin cannot protect is refused before it is lost."""

import pytest

from swarmtui.commands.docker_swarm.volumes.losses import find_losses
from swarmtui.commands.docker_swarm.volumes.mounts import DISPOSABLE_LABEL
from swarmtui.commands.docker_swarm.volumes.pins import TaskChange, plan_pins
from tests.commands.docker_swarm.volumes.swarms import bind, service, spec_of, survey, volume

SLOTS = [volume("data-{{.Task.Slot}}")]


def judge(old_mounts, new_mounts=None, *, image=(), history="n1", replaces=True, starts=True, **fields):
    facts = survey((service(mounts=old_mounts), history))
    spec = spec_of(service(mounts=old_mounts if new_mounts is None else new_mounts, **fields))
    change = TaskChange(spec, starts, facts.running_tasks("db") if replaces else ())
    return find_losses(change, plan_pins([spec], facts), {"box:1": image})


@pytest.mark.parametrize(
    ("mounts", "image", "lost", "named"),
    [
        ([volume("")], [], "/data", ""),
        ([volume("{{.Task.Name}}")], [], "/data", ""),
        ([], ["/data/"], "/data", ""),
        ([], ["/data", "/config"], "/config and /data", ""),
        ([volume(target="/var")], ["/var/db"], "/var/db", ""),
        ([bind("/srv/db.conf", "/data/db.conf", ReadOnly=True)], ["/data"], "/data", ""),
        ([volume()], ["/data", "/config"], "", "/config"),
        ([volume(target="/data/db")], ["/data"], "", "/data"),
        ([volume()], ["/data"], "", ""),
        ([volume("", Type="tmpfs")], ["/data"], "", ""),
        ([], [], "", ""),
    ],
)
def test_a_task_with_data_of_its_own_is_not_replaced(mounts, image, lost, named):
    findings = judge(mounts, image=image)
    assert [f"data in {lost}," in hazard.problem for hazard in findings.hazards] == ([True] if lost else [])
    assert [f"at {named}," in warning for warning in findings.warnings] == ([True] if named else [])
    assert not judge(mounts, image=image, replaces=False).hazards
    assert not judge(mounts, image=image, history="-n1").hazards
    assert not judge(mounts, image=image, Labels={DISPOSABLE_LABEL: "/config,/data,/var/db"}).hazards


def test_the_advised_label_keeps_the_paths_that_it_has():
    (hazard,) = judge([volume(""), volume("", "/tmp")], Labels={DISPOSABLE_LABEL: "/tmp"}).hazards
    assert f"--label-add {DISPOSABLE_LABEL}=/tmp,/data db" in hazard.advice


def test_a_new_service_is_warned_of_its_anonymous_volume():
    spec = spec_of(service(mounts=[volume("")]))
    findings = find_losses(TaskChange(spec, starts_tasks=True), plan_pins([spec], survey()), {})
    assert not findings.hazards
    assert "gets an empty volume at /data" in findings.warnings[0]


@pytest.mark.parametrize(
    ("old", "new", "is_refused"),
    [
        (volume(), volume("renamed"), True),
        (volume(), bind("/srv"), True),
        (volume(), volume(""), True),
        (bind("/srv/a"), bind("/srv/b"), True),
        (volume(options={"type": "nfs", "device": ":/a"}), volume("local"), True),
        (bind("/srv/a"), bind("/srv/a/"), False),
        (volume(), volume(target="/moved"), False),
        (bind("/release/1", ReadOnly=True), bind("/release/2", ReadOnly=True), False),
        (bind("/etc/a.conf"), bind("/etc/b.conf"), False),
    ],
)
def test_another_source_at_the_same_path_is_refused(old, new, is_refused):
    assert bool(judge([old], [new], history="").hazards) is is_refused
    assert not judge([old], [new], Labels={DISPOSABLE_LABEL: "/data"}).hazards


@pytest.mark.parametrize(
    ("change", "is_refused"),
    [
        ({"history": "n1 n2"}, True),
        ({"history": "n1 n2", "starts": False, "replicas": 0}, True),
        ({"history": "n1 n1"}, False),
        ({"history": "n1 n2", "replaces": False}, False),
        ({"history": "n1 n2", "starts": False}, False),
    ],
)
def test_slots_on_several_nodes_are_not_given_a_chance_to_swap(change, is_refused):
    assert bool(judge(SLOTS, **change).hazards) is is_refused
