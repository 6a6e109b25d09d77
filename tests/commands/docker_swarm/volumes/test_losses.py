"""What a pin cannot protect is refused before it is lost."""

import pytest

from swarmtui.commands.docker_swarm.volumes.images import declared_volumes
from swarmtui.commands.docker_swarm.volumes.losses import find_losses
from swarmtui.commands.docker_swarm.volumes.pins import TaskChange, plan_pins
from swarmtui.objects.local_volumes import DISPOSABLE_LABEL
from tests.commands.docker_swarm.volumes.swarms import bind, nodes, service, spec_of, survey, volume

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


def first_deploy(mounts, images, facts=None, **fields):
    spec = spec_of(service(mounts=mounts, **fields))
    findings = find_losses(TaskChange(spec, starts_tasks=True), plan_pins([spec], facts or survey()), images)
    assert not findings.hazards
    return findings.warnings


@pytest.mark.parametrize(("mounts", "image"), [([volume("")], []), ([], ["/data"])])
def test_the_first_deploy_names_what_will_block_the_second_with_both_lines(mounts, image):
    (warning,) = first_deploy(mounts, {"box:1": image})
    assert "gets an empty volume at /data" in warning
    assert '"db-data:/data"' in warning
    assert f'{DISPOSABLE_LABEL}: "/data"' in warning
    assert not first_deploy(mounts, {"box:1": image}, Labels={DISPOSABLE_LABEL: "/data"})
    assert not first_deploy(mounts, {"box:1": image}, Mode={"ReplicatedJob": {}})
    assert not first_deploy([volume()], {"box:1": image})


def test_the_first_deploy_names_slots_that_may_be_swapped():
    (key,) = plan_pins([spec_of(service(mounts=SLOTS))], survey()).homes
    (warning,) = first_deploy(SLOTS, {"box:1": []}, survey(swarm=nodes(n1=key, n2=key)), replicas=2)
    assert "its next release will be refused" in warning


def test_an_unknown_image_is_named_and_refuses_nothing():
    (warning,) = first_deploy([], {})
    assert "db is unchecked: no context has box:1" in warning
    assert not first_deploy([], {}, Labels={DISPOSABLE_LABEL: "true"})


def test_a_label_is_not_advised_if_the_change_would_replace_it():
    facts = survey((service(mounts=[volume("")]), "n1"))
    spec = facts.services[0].spec
    change = TaskChange(spec, starts_tasks=True, ended=facts.tasks, replaces_labels=True)
    (hazard,) = find_losses(change, plan_pins([spec], facts), {"box:1": []}).hazards
    assert "deploy.labels" in hazard.advice
    assert "service update" not in hazard.advice


@pytest.mark.parametrize(
    ("old", "new", "image", "is_refused"),
    [
        (volume(), [], ["/data"], True),
        (volume(), [volume(target="/date")], ["/data"], True),
        (volume(), [volume(target="/config")], ["/data", "/config"], True),
        (bind("/srv"), [], ["/data/"], True),
        (volume(target="/data/db"), [], ["/data"], True),
        (volume(target="/data/db"), [volume("other")], ["/data"], True),
        (volume(target="/data/db"), [volume()], ["/data"], False),
        (volume(), [], [], False),
        (volume(), [], ["/database"], False),
        (volume(ReadOnly=True), [], ["/data"], False),
    ],
)
def test_a_release_that_takes_the_mount_from_the_data_of_its_image_is_refused(old, new, image, is_refused):
    assert bool(judge([old], new, image=image, history="").hazards) is is_refused
    assert not judge([old], new, image=image, history="", Labels={DISPOSABLE_LABEL: old["Target"]}).hazards


@pytest.mark.parametrize(
    ("answer", "paths"),
    [
        (b'{"rootfs": {}, "config": {"Volumes": {"/data": {}}}}', ["/data"]),
        (b'{"rootfs": {}, "config": {}}', []),
        (b'{"linux/amd64": {"config": {"Volumes": {"/a": {}}}}, "linux/arm64": {"config": {}}}', ["/a"]),
    ],
)
def test_the_answer_of_buildx_is_read_for_one_platform_or_several(answer, paths):
    assert declared_volumes(answer) == paths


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
