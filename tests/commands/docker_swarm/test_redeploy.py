"""What the plan of a deploy says about a service that is already deployed."""

import base64
from types import SimpleNamespace

import pytest

from swarmtui.commands.docker_swarm.deploy.images import Registries, check_images
from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan, _mount_warnings, keep_order_of_mounts
from swarmtui.commands.docker_swarm.deploy.secrets import DIGEST_LABEL, plan_secrets_and_configs
from swarmtui.docker_swarm.errors import SwarmRefused
from swarmtui.docker_swarm.replacement import CurrentTask, may_keep_old_ports
from swarmtui.objects.stacks import STACK_LABEL


def deployed(container, **task):
    return {"Spec": {"Labels": {STACK_LABEL: "app"}, "TaskTemplate": {"ContainerSpec": container, **task}}}


class NoRegistry:
    async def get(self, path, headers):
        raise SwarmRefused(500, "no such host")


@pytest.mark.parametrize(
    ("in_use", "expected"), [("box:latest", "box"), ("box", "box"), ("box:latest@sha256:1", "box:latest@sha256:1")]
)
async def test_without_a_registry_an_image_is_rewritten_only_to_keep_its_digest(tmp_path, in_use, expected):
    plan = DeployPlan(
        "app", {"services": {"web": {"image": "box"}}}, {"services": {"app_web": deployed({"Image": in_use})}}
    )
    await check_images(plan, NoRegistry(), (), Registries(NoRegistry(), {"DOCKER_CONFIG": str(tmp_path)}))
    assert plan.tables["services"]["web"]["image"] == expected


MOUNTED = {"Mounts": [{"Source": "app_data"}]}


@pytest.mark.parametrize(("before", "count"), [(None, 1), (deployed({}), 1), (deployed(MOUNTED), 0)])
def test_a_volume_gets_a_warning_only_when_it_is_new(before, count):
    plan = DeployPlan("app", {"volumes": {"data": {}}}, {})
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


def swarm_with_values(kind, users):
    """`users` maps each service, named STACK_KEY, to the value that it uses. The stack app has stored them all."""

    def service(name, value):
        container = {f"{kind.title()}s": [{f"{kind.title()}Name": value}]}
        labels = {STACK_LABEL: name.partition("_")[0]}
        return {"Spec": {"Name": name, "Labels": labels, "TaskTemplate": {"ContainerSpec": container}}}

    labels = {STACK_LABEL: "app", DIGEST_LABEL: "old"}
    return {
        "services": {name: service(name, value) for name, value in users.items()},
        f"{kind}s": {name: {"Spec": {"Name": name, "Labels": labels}} for name in users.values()},
    }


@pytest.mark.parametrize("kind", ["secret", "config"])
def test_a_new_value_names_the_services_that_keep_the_old_one(kind):
    users = dict.fromkeys(("app_web", "app_debug", "app_pruned", "other_web"), "shared") | {"other_db": "shared2"}
    plan = DeployPlan("app", {"services": {"web": {}}, f"{kind}s": {"key": {}}}, swarm_with_values(kind, users))
    plan.add_removal("service", plan.existing["services"]["app_pruned"])
    source = SimpleNamespace(kind=kind, key="key", name="shared", is_named=True)
    plan_secrets_and_configs(plan, [source], SimpleNamespace(read=lambda _: b"new"), "id", prune=False)
    assert [warning.split()[0] for warning in plan.warnings] == ["app_debug", "other_web"]
    assert plan.warnings[0].endswith(f"keeps {kind} shared; to give it this stack's value, make it use shared.v2")


@pytest.mark.parametrize(
    ("external", "current", "is_warned"),
    [("shared", "shared.v2", True), ("shared.v2", "shared.v3", True), ("shared.v2", "shared.v2", False)],
)
def test_an_external_secret_that_its_stack_has_replaced_gets_a_warning(external, current, is_warned):
    existing = swarm_with_values("secret", {"app_web": current, "other_web": external})
    plan = DeployPlan("other", {"secrets": {"key": {"external": True, "name": external}}}, existing)
    plan_secrets_and_configs(plan, [], None, "id", prune=False)
    assert [warning.endswith(f"set its name to {current}") for warning in plan.warnings] == [True] * is_warned


def plan_shared_value(stack, kind, existing):
    plan = DeployPlan(stack, {"services": {"web": {}}, f"{kind}s": {"key": {}}}, existing)
    source = SimpleNamespace(kind=kind, key="key", name="shared", is_named=True)
    return plan, plan_secrets_and_configs(plan, [source], SimpleNamespace(read=lambda _: b"same"), "id", prune=False)


@pytest.mark.parametrize("kind", ["secret", "config"])
@pytest.mark.parametrize("users", [{"app_web": "shared"}, {"app_web": "shared", "other_web": "shared.v2"}])
def test_a_value_that_another_stack_has_stored_is_not_reported_as_new(kind, users, monkeypatch):
    monkeypatch.setattr("swarmtui.commands.docker_swarm.deploy.secrets._digest", lambda data, salt: "old")
    existing = swarm_with_values(kind, users)
    for stored in existing[f"{kind}s"].values():
        stored["Spec"]["Data"] = base64.b64encode(b"same").decode()
    plan, values = plan_shared_value("other", kind, existing)
    assert (plan.changes, plan.warnings, values.new, values.relabelled) == ([], [], [], [])
    assert plan.tables[f"{kind}s"]["key"]["name"] == users.get("other_web", "shared")


def test_a_secret_of_another_owner_that_cannot_be_compared_is_left_alone():
    existing = swarm_with_values("secret", {"app_web": "shared"})
    del existing["secrets"]["shared"]["Spec"]["Labels"][DIGEST_LABEL]
    plan, values = plan_shared_value("other", "secret", existing)
    assert plan.changes[0].startswith("create secret shared.v2, because shared cannot be compared;")
    assert not values.relabelled


@pytest.mark.parametrize(("written", "sent"), [(["/a", "/b"], ["/b", "/a"]), (["/a", "/c"], ["/a", "/c"])])
def test_mounts_keep_their_deployed_order_unless_they_change(written, sent):
    services = {"app_web": deployed({"Mounts": [{"Target": "/b"}, {"Target": "/a"}]})}
    plan = DeployPlan("app", {"services": {"web": {"volumes": written}}}, {"services": services})
    keep_order_of_mounts(plan)
    assert plan.tables["services"]["web"]["volumes"] == sent
