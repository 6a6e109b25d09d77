"""Posted specs: what is refused, and what an update changes."""

from types import SimpleNamespace

import attrs
import pytest

from swarmtui.client import Refused
from swarmtui.client.checks import refuse_new_mistakes
from swarmtui.commands.cluster.resources.cluster_networks import Network
from swarmtui.commands.docker_api.fields import service_shape
from swarmtui.commands.docker_api.posted_spec import check_spec, read_spec
from swarmtui.commands.docker_api.service_json import spec_json
from swarmtui.commands.docker_api.spec_patch import patch_spec
from swarmtui.docker_swarm.api_messages import ApiError
from swarmtui.objects.networks import NetworkSpec
from swarmtui.objects.states import Runtime
from swarmtui.objects.templates import fill_template

MANIFEST = SimpleNamespace(name="test", id="0123456789")
NETWORKS = [Network("default"), Network("host"), Network("backend", NetworkSpec("backend"))]


def body(task=None, **container):
    return {"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "app", **container}, **(task or {})}}


def read(posted, runtime=Runtime.CONTAINER):
    spec = read_spec(posted, runtime, NETWORKS, MANIFEST)[0]
    check_spec(spec)
    refuse_new_mistakes(spec)
    return spec


@pytest.mark.parametrize(
    ("posted", "message"),
    [
        ({}, "image reference must be provided"),
        (body(Args="ls"), "invalid TaskTemplate.ContainerSpec.Args: expected an array"),
        (body(StopGracePeriod=2**64), "expected an integer"),
        (body(StopSignal="SIGNOPE"), "SIGNOPE"),
        (body(Env=["A={{.Nope}}"]), r"in the variable A: unknown template \{\{\.\.\.\}\}"),
        (body(Env=['A={{if eq .Task.Slot "1"}}a{{end}}']), "Go's conditions, functions and pipelines are not"),
        (body(Hostname='{{.Task.Slot | printf "%2s"}}'), "Go's conditions, functions and pipelines are not"),
        (body(Healthcheck={"Test": ["CMD"]}), "Healthcheck.Test"),
        (body(Mounts=[{"Type": "bind", "Source": "here", "Target": "/a"}]), "absolute path"),
        (body(Privileges={"NoNewPrivileges": True}), "not supported for a container"),
        (body({"Placement": {"Constraints": ["zone"]}}), "invalid constraint"),
        (body({"RestartPolicy": {"Condition": "often"}}), "expected one of"),
        (body({"Networks": [{"Target": "back"}]}), "network back not found"),
        (body({"Networks": [{"Target": "host"}, {"Target": "backend"}]}), "cannot be combined"),
    ],
)
def test_an_invalid_spec_is_refused(posted, message):
    with pytest.raises((ApiError, Refused), match=message):
        read(posted)


def test_top_level_networks_of_api_versions_before_1_44_are_accepted():
    networks = {"Networks": [{"Target": "backend"}]}
    assert read_spec(body() | networks, Runtime.CONTAINER, NETWORKS, MANIFEST) == (read(body(networks)), [])


@pytest.mark.parametrize("runtime", Runtime)
@pytest.mark.parametrize("text", ["{{.Names}}", "{{json .}}", "{{{", "a{{", "{{.Task.Slot}}"])
def test_braces_in_a_command_reach_the_program_and_are_served_as_posted(runtime, text):
    fields = {"Args": [text], "Dir": text, "Healthcheck": {"Test": ["CMD-SHELL", text]}}
    spec = read(body(**fields), runtime)
    program = spec.task_template.container_spec
    expected = text.replace("{{.Task.Slot}}", "1") if runtime is Runtime.PROCESS else text
    for stored in (*program.args, program.dir, program.healthcheck.test[1]):
        assert fill_template(stored, lambda _: "1", str) == expected
    served = spec_json(spec, MANIFEST)["TaskTemplate"]["ContainerSpec"]
    assert (served["Args"], served["Dir"], served["Healthcheck"]["Test"][1]) == ([text], text, text)


def test_an_update_keeps_the_templates_of_an_unchanged_command():
    spec = read(body())
    program = attrs.evolve(spec.task_template.container_spec, args=("{{.Task.Slot}}",))
    stored = attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, container_spec=program))
    posted = read(body(Args=["{{.Task.Slot}}"], User="app"))
    patched = patch_spec(stored, read(spec_json(stored, MANIFEST)), posted)
    assert patched.task_template.container_spec.args == program.args


def with_each_field(shape, value):
    yield value
    if isinstance(shape, list):
        yield from ([inner] for inner in with_each_field(shape[0], value))
    elif isinstance(shape, dict):
        yield from ({name: inner} for name in shape for inner in with_each_field(shape[name], value))


def overlaid(base, top):
    if isinstance(base, dict) and isinstance(top, dict):
        return base | {key: overlaid(base.get(key), value) for key, value in top.items()}
    return top


@pytest.mark.slow
@pytest.mark.parametrize("runtime", Runtime)
def test_any_value_in_any_field_is_refused_or_survives_a_round_trip(runtime):
    accepted = 0
    for value in (None, True, -1, 0, 7, 0.5, "", "x", {}, {"a": "b"}):
        for change in with_each_field(service_shape(True), value):
            try:
                spec = read(overlaid(body(Args=["run"]), change), runtime)
            except ApiError, Refused:
                continue
            accepted += 1
            assert spec_json(read(spec_json(spec, MANIFEST), runtime), MANIFEST) == spec_json(spec, MANIFEST), change
    assert accepted > 300


def test_only_unknown_fields_that_are_set_are_reported():
    posted = body({"Placement": {"Platforms": [{"OS": "linux"}]}}, Privileges={"SELinuxContext": None}, Future=0)
    assert read_spec(posted, Runtime.CONTAINER, NETWORKS, MANIFEST)[1] == ["TaskTemplate.Placement.Platforms"]


@pytest.mark.parametrize(
    ("before", "posted", "after"),
    [
        ({"Env": ["B=1", "A=1"]}, {"Env": ["A=1", "B=1"]}, {"Env": ["B=1", "A=1"]}),
        ({"Env": ["B=1", "A=1"]}, {"Env": ["A=1", "B=2"]}, {"Env": ["A=1", "B=2"]}),
        ({"Args": ["b", "a"]}, {"Args": ["a", "b"]}, {"Args": ["a", "b"]}),
        ({"Image": "host:5000/a"}, {"Image": "host:5000/a:latest"}, {"Image": "host:5000/a"}),
        ({"Labels": {"swarmtui.compose": "true", "a": "1"}}, {}, {"Labels": {"swarmtui.compose": "true"}}),
        ({"ReadOnly": True}, {"ReadOnly": False}, {}),
    ],
)
def test_an_update_applies_only_real_differences(before, posted, after):
    stored = read(body(**before))
    assert patch_spec(stored, read(spec_json(stored, MANIFEST)), read(body(**posted))) == read(body(**after))


def test_a_spread_over_something_that_is_no_label_is_accepted_and_reported():
    posted = body({"Placement": {"Preferences": [{"Spread": {"SpreadDescriptor": "zone"}}]}})
    assert read(posted).task_template.placement.preferences == ("zone",)
    assert "not node labels" in read_spec(posted, Runtime.CONTAINER, NETWORKS, MANIFEST)[1][0]


@pytest.mark.parametrize("runtime", Runtime)
@pytest.mark.parametrize("protocol", ["tcp", "udp"])
@pytest.mark.parametrize("mode", ["host", "ingress"])
def test_a_port_is_served_with_its_posted_mode_so_that_it_can_be_removed(runtime, protocol, mode):
    ports = [{"Protocol": protocol, "TargetPort": 80, "PublishedPort": 8080, "PublishMode": mode}]
    stored = read(body(Args=["run"]) | {"EndpointSpec": {"Ports": ports}}, runtime)
    served = spec_json(stored, MANIFEST)
    assert served["EndpointSpec"]["Ports"] == ports
    assert patch_spec(stored, read(served, runtime), read(body(Args=["run"]), runtime)).endpoint_spec.ports == ()
