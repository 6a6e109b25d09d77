"""What the plan of a deploy says about a service that is already deployed."""

from __future__ import annotations

import pytest

from swarmtui.commands.docker_swarm.deploy_images import Registries, check_images
from swarmtui.commands.docker_swarm.deploy_plan import Plan, _mount_warnings
from swarmtui.docker_swarm.errors import Refused
from swarmtui.docker_swarm.replacement import CurrentTask, may_keep_old_ports
from swarmtui.objects.stacks import STACK_LABEL


def deployed(container, **task):
    return {"Spec": {"Labels": {STACK_LABEL: "app"}, "TaskTemplate": {"ContainerSpec": container, **task}}}


class NoRegistry:
    async def get(self, path, headers):
        raise Refused(500, "no such host")


@pytest.mark.parametrize(
    ("in_use", "expected"), [("box:latest", "box"), ("box", "box"), ("box:latest@sha256:1", "box:latest@sha256:1")]
)
async def test_without_a_registry_an_image_is_rewritten_only_to_keep_its_digest(tmp_path, in_use, expected):
    plan = Plan("app", {"services": {"web": {"image": "box"}}}, {"services": {"app_web": deployed({"Image": in_use})}})
    await check_images(plan, NoRegistry(), (), Registries(NoRegistry(), {"DOCKER_CONFIG": str(tmp_path)}))
    assert plan.tables["services"]["web"]["image"] == expected


MOUNTED = {"Mounts": [{"Source": "app_data"}]}


@pytest.mark.parametrize(
    ("before", "count"),
    [
        (None, 2),
        (deployed({}), 2),
        (deployed(MOUNTED), 0),
        (deployed(MOUNTED, Placement={"Constraints": ["node.hostname==a"]}), 1),
    ],
)
def test_a_volume_gets_warnings_only_when_it_is_new_or_loses_its_constraint(before, count):
    plan = Plan("app", {"volumes": {"data": {}}}, {})
    assert len(list(_mount_warnings(plan, {"volumes": ["data:/data"]}, before))) == count


PLACED = {"Placement": {"Constraints": ["node.role==manager"]}}
HTTP, DNS = {"TargetPort": 80}, {"TargetPort": 53}


@pytest.mark.parametrize(
    ("template", "endpoint", "mode", "expected"),
    [
        (PLACED, {"Ports": [HTTP]}, "Replicated", True),
        (PLACED, None, "Global", True),
        (PLACED, {"Mode": "dnsrr", "Ports": [HTTP, DNS]}, "Replicated", True),
        (PLACED, {"Mode": "vip", "Ports": [DNS, HTTP]}, "Replicated", False),
        (PLACED, None, "ReplicatedJob", False),
        ({}, None, "Replicated", False),
        (PLACED | {"ForceUpdate": 1}, None, "Replicated", False),
    ],
)
def test_a_task_keeps_its_old_ports_if_only_its_placement_differs(template, endpoint, mode, expected):
    spec = {"Mode": {mode: {}}, "TaskTemplate": {}, "EndpointSpec": {"Ports": [HTTP, DNS]}}
    assert may_keep_old_ports(spec, [CurrentTask(template, endpoint, None)]) is expected
