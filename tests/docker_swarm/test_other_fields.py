"""Any difference between two of Docker's task specs, except in `ForceUpdate`, makes them different versions."""

import copy

import pytest

from swarmtui.console.spec_text import change_lines, spec_lines
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.records import read_node, read_service, read_task
from swarmtui.health.swarm_rollback import RollbackOutlook, judge_rollback
from swarmtui.objects.comparing.spec_changes import changed_settings
from swarmtui.objects.matching import matches_spec
from tests.docker_swarm.listed_objects import NODES, service_json, task

VOLUME_OPTIONS = {"NoCopy": True, "Subpath": "a", "DriverConfig": {"Name": "nfs", "Options": {"o": "ro"}}}
TEMPLATE = {
    "ContainerSpec": {
        "Image": "box:1",
        "Env": ["COLOR=red"],
        "Privileges": {"NoNewPrivileges": True, "Seccomp": {"Mode": "default"}},
        "DNSConfig": {"Search": ["example.com"]},
        "Mounts": [
            {"Target": "/cache", "TmpfsOptions": {"SizeBytes": 1024}},
            {"Target": "/host", "BindOptions": {"Propagation": "rslave"}},
            {"Target": "/data", "VolumeOptions": VOLUME_OPTIONS},
        ],
    },
    "Networks": [{"Target": "back", "DriverOpts": {"mtu": "1400"}}],
    "Placement": {"Platforms": [{"Architecture": "amd64"}]},
    "Resources": {"Reservations": {"GenericResources": [{"DiscreteResourceSpec": {"Kind": "gpu", "Value": 1}}]}},
    "FromTheFuture": {"Limit": 1},
}


def with_one_change(value):
    """Yield a copy of the JSON for each of its values, with only that one changed."""
    if isinstance(value, dict | list):
        for key in value if isinstance(value, dict) else range(len(value)):
            for item in with_one_change(value[key]):
                changed = copy.copy(value)
                changed[key] = item
                yield changed
    elif isinstance(value, bool):
        yield not value
    else:
        yield value * 2


def updated_to(template):
    return read_service(JsonFields(service_json(**template) | {"PreviousSpec": service_json(**TEMPLATE)["Spec"]}))


@pytest.mark.parametrize("template", list(with_one_change(TEMPLATE)))
def test_a_rollback_of_any_field_is_advised(template):
    assert judge_rollback(updated_to(template), [], []).is_advised


@pytest.mark.parametrize("change", [{}, {"ForceUpdate": 1}, {"Unset": {"Flag": False, "Object": None, "List": []}}])
def test_a_forced_update_or_an_unset_field_makes_no_new_version(change):
    assert judge_rollback(updated_to(TEMPLATE | change), [], []).outlook is RollbackOutlook.SAME


def test_a_task_that_differs_in_such_a_field_is_outdated():
    service = updated_to(TEMPLATE | {"FromTheFuture": {"Limit": 2}})
    old_task = read_task(JsonFields(task("old") | {"Spec": TEMPLATE}), service)
    assert not matches_spec(old_task, service)
    assert changed_settings(old_task.spec, service.spec.task_template) == ["other settings"]


def test_a_release_that_still_serves_is_known_to_work_after_its_platforms_were_dropped():
    """A deploy with `--resolve-image never` drops them, and Docker keeps the tasks."""
    previous = TEMPLATE | {"Placement": {}}
    failed = previous | {"FromTheFuture": {"Limit": 2}}
    service = read_service(JsonFields(service_json(**failed) | {"PreviousSpec": service_json(**previous)["Spec"]}))
    serving = read_task(JsonFields(task("old") | {"Spec": TEMPLATE}), service)
    assert judge_rollback(service, [serving], [read_node(JsonFields(NODES[0]))]).is_advised


def test_the_console_shows_a_change_of_labels_whose_names_look_nested():
    def with_schedule(schedule):
        mount = {"Target": "/data", "VolumeOptions": {"Labels": {"backup": "true", "backup.schedule": schedule}}}
        return read_service(JsonFields(service_json(ContainerSpec={"Mounts": [mount]}))).spec

    before = with_schedule("daily")
    after = with_schedule("weekly")
    assert not after.task_template.container_spec.engine_options
    assert any("/data" in line for line in spec_lines(after, hides_values=True))
    lines = change_lines(before, after, hides_values=True)
    assert lines == ["Mounts.0.VolumeOptions.Labels.backup.schedule: daily → weekly"]
