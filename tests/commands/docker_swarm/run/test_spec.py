"""The service of a one-off command, as derived from a deployed one."""

import copy

import pytest

from swarmtui.commands.docker_swarm.run.options import OneOff
from swarmtui.commands.docker_swarm.run.spec import one_off_spec
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.stacks import STACK_LABEL

LS = OneOff(["ls"])


def service(name="shop_db", **container):
    template = {
        "ContainerSpec": {"Image": "db@sha256:1", "Command": ["entry"], "Args": ["serve"], **container},
        "Networks": [{"Target": "net", "Aliases": ["db"]}],
        "Resources": {"Limits": {"MemoryBytes": 9}, "Reservations": {"MemoryBytes": 9, "GenericResources": ["gpu"]}},
        "Placement": {"Constraints": ["node.role==worker"]},
        "RestartPolicy": {"Condition": "any"},
    }
    spec = {
        "Name": name,
        "Labels": {STACK_LABEL: "shop", "traefik.enable": "true"},
        "TaskTemplate": template,
        "Mode": {"Global": {}},
        "EndpointSpec": {"Ports": [{"PublishedPort": 80}]},
    }
    return {"ID": "abc", "Spec": spec}


def container_of(spec):
    return spec["TaskTemplate"]["ContainerSpec"]


def test_it_keeps_the_environment_and_drops_what_attracts_traffic_or_runs_it_again():
    secrets = [{"SecretID": "s"}]
    source = service(Secrets=secrets, Env=["A=1"], Hostname="db", Labels={"a": "b"}, TTY=True, OpenStdin=True)
    before = copy.deepcopy(source)
    spec = one_off_spec(source, LS, "node4")
    template = spec["TaskTemplate"]
    assert template["ContainerSpec"] == {
        "Image": "db@sha256:1",
        "Command": ["entry"],
        "Args": ["ls"],
        "Env": ["A=1"],
        "Secrets": secrets,
        "Healthcheck": {"Test": ["NONE"]},
    }
    assert template["Networks"] == [{"Target": "net"}]
    assert template["Resources"] == {"Limits": {"MemoryBytes": 9}, "Reservations": {"GenericResources": ["gpu"]}}
    assert template["Placement"] == {"Constraints": ["node.role==worker", "node.id==node4"]}
    assert template["RestartPolicy"] == {"Condition": "none"}
    assert spec["Mode"] == {"Replicated": {"Replicas": 1}}
    assert spec["EndpointSpec"] == {"Mode": "dnsrr"}
    assert spec["Labels"] == {"swarmtui.run": "shop_db", "swarmtui.run.stack": "shop"}
    assert source == before


def test_the_longest_name_leaves_room_for_the_suffix():
    assert len(one_off_spec(service("a" * 63), LS)["Name"]) == 63


def test_an_empty_entrypoint_clears_that_of_the_image():
    assert container_of(one_off_spec(service(), OneOff(["ls"], entrypoint=[])))["Command"] == [""]


@pytest.mark.parametrize(
    ("source", "slot", "filled"),
    [
        ("{{.Service.Name}}-{{ .Task.Slot }}", 2, '{{"shop_db"}}-{{ "2" }}'),
        ("data-{{.Task.Slot}}", 0, "data-{{.Node.ID}}"),
        ('{{printf "%s" .Service.ID}}', 1, '{{printf "%s" "abc"}}'),
        ('{{index .Service.Labels "com.docker.stack.namespace"}}', 1, '{{"shop"}}'),
        ("my.Service.Name-{{.Node.Hostname}}", 1, "my.Service.Name-{{.Node.Hostname}}"),
    ],
)
def test_templates_get_the_values_of_the_deployed_service(source, slot, filled):
    deployed = service(Mounts=[{"Source": source, "Target": "/data"}], Env=[f"A={source}"])
    container = container_of(one_off_spec(deployed, LS, "node4", slot))
    assert container["Mounts"] == [{"Source": filled, "Target": "/data"}]
    assert container["Env"] == [f"A={filled}"]


def test_a_volume_that_is_named_after_its_task_is_refused_but_such_a_variable_is_not():
    one_off_spec(service(Env=["A={{.Task.Name}}"]), LS)
    with pytest.raises(CommandFailed, match="use: swarmtui exec shop_db"):
        one_off_spec(service(Mounts=[{"Source": "{{.Task.Name}}", "Target": "/data"}]), LS)
