"""What `stack deploy` shows before it changes a Docker swarm. The real docker command converts the files."""

import base64
import copy
import json
import re
import shutil
import subprocess

import pytest

from swarmtui.commands.docker_swarm.deploy.preview import _Recorder
from tests.commands.docker_swarm.shell import writes
from tests.commands.docker_swarm.stack_files import DRY_RUN, WEB, require_docker, templates, write, write_text
from tests.commands.docker_swarm.stack_files import shell as shell


def without_tags(text):
    return re.sub(r"<hidden \w+>", "<hidden>", text)


@pytest.mark.slow
@pytest.mark.any_user
def test_a_dry_run_shows_the_whole_diff_and_writes_nothing(shell, fake_swarm):
    fake_swarm.add_service("shop_old", stack="shop")
    for node in fake_swarm.nodes.values():
        node["Spec"]["Labels"]["swarmtui.volume.shop_data"] = "yes"
    write_text(".env", "DB_PASSWORD=swordfish\n")
    write_text("web.env", "MODE=hunter2\n")
    write_text("token", "hunter2")
    changed = {"command": ["wipe", "-W${DB_PASSWORD}"], "env_file": "web.env", "volumes": ["data:/data"]}
    write(
        {"web": WEB | changed, "new": {"image": "box:1", "secrets": ["token"], "deploy": {"mode": "global"}}},
        volumes={"data": {}},
        secrets={"token": {"file": "token"}},
    )
    result = shell(f"--env-file .env {DRY_RUN} --prune")
    lines = without_tags(result.out).splitlines()
    assert lines[:5] == [
        "Docker swarm prod: deploy stack shop",
        "  read compose.yaml, .env, web.env, token",
        "  create network shop_default",
        "  remove service shop_old",
        "  create secret shop_token",
    ]
    assert {"  create service shop_new", "    Mode.Global: {}", "    Secrets[token].SecretName: shop_token"} < {*lines}
    assert lines[lines.index("  update service shop_web: every task is replaced") :][1:5] == [
        "    Args: sleep 100000 -> wipe '-W<hidden>'",
        "    Env.MODE: (none) -> <hidden>",
        "    Mounts[/data].Source: (none) -> shop_data",
        "    Mounts[/data].Target: (none) -> /data",
    ]
    assert not re.search("hunter2|swordfish", result.out + result.err)
    shell(f"--write --env-file .env {DRY_RUN} --prune")
    assert not writes(fake_swarm)


def test_an_unchanged_file_changes_no_field(shell):
    assert shell(DRY_RUN).out.endswith("  keep service shop_web: no task is replaced\n")


@pytest.mark.parametrize(
    ("constraint", "replaces"), [("node.role==manager", "none"), ("node.hostname!=n2", "some"), ("node.id==x", "all")]
)
def test_a_new_constraint_replaces_the_tasks_whose_node_no_longer_fits(shell, constraint, replaces):
    write({"web": WEB | {"deploy": {"replicas": 3, "placement": {"constraints": [constraint]}}}})
    (service,) = shell(f"{DRY_RUN} --format json").json[0]["Services"]
    assert service["Fields"] == [{"Field": "Placement.Constraints", "Old": None, "New": [constraint]}]
    assert service["Replaces"] == replaces


@pytest.mark.parametrize(
    ("situation", "replaces", "warning"),
    [
        ("stalled", "none", "for the remedies, see: swarmtui --docker prod status"),
        ("forgotten", "none", "use: swarmtui --docker prod --write service update --force shop_web"),
        ("advancing", "none", ""),
        ("changed", "some", ""),
    ],
)
def test_an_unchanged_deploy_does_not_promise_to_end_a_stall(shell, fake_swarm, situation, replaces, warning):
    service, _ = fake_swarm.stall_update("shop_web", "n3")
    service["Spec"]["Labels"]["com.docker.stack.image"] = "box:2"
    fake_swarm.clock_ahead_s = 0 if situation == "advancing" else 40
    if situation == "forgotten":
        del service["UpdateStatus"]
    write({"web": WEB | {"image": "box:2", "deploy": {"replicas": 4 if situation == "changed" else 3}}})
    result = shell(f"{DRY_RUN} --format json")
    assert result.json[0]["Services"][0]["Replaces"] == replaces
    assert ("the update of shop_web has stalled" in result.err) is bool(warning)
    assert warning in result.err


def test_a_task_that_an_update_has_not_reached_is_replaced_by_any_change(shell, fake_swarm):
    task = fake_swarm.tasks_of("shop_web")[0]
    task["Spec"] = copy.deepcopy(task["Spec"])
    task["Spec"]["ContainerSpec"]["Image"] = "box:0"
    write({"web": WEB | {"deploy": {"replicas": 4}}})
    assert "  update service shop_web: some tasks are replaced\n" in shell(DRY_RUN).out


@pytest.mark.slow
@pytest.mark.any_user
def test_a_task_that_has_ended_is_replaced_only_by_a_change(shell, fake_swarm):
    for task in fake_swarm.tasks_of("shop_web"):
        fake_swarm.set_task(task, "failed")
    assert "no task is replaced" in shell(DRY_RUN).out
    write({"web": WEB | {"user": "nobody"}})
    assert "every task is replaced" in shell(DRY_RUN).out


def test_any_text_reaches_docker_unchanged_and_takes_one_line_of_the_diff(shell, monkeypatch):
    monkeypatch.setenv("TEXT", text := 'a\n\t"\\ é\U0001f600\x1b[2J\x7f\x85\u2028\ufeff #: $x')
    write({"web": WEB | {"labels": {"text": "${TEXT}"}, "command": ["${TEXT}"]}})
    shown = json.dumps(text)
    assert (
        f"    Args: sleep 100000 -> [{shown}]\n    ContainerSpec.Labels.text: (none) -> {shown}\n" in shell(DRY_RUN).out
    )


def test_a_driver_secret_is_created(shell):
    write({"web": WEB | {"secrets": ["key"]}}, secrets={"key": {"driver": "vault"}})
    assert "  create secret shop_key\n" in shell(DRY_RUN).out


def test_a_field_that_the_engine_does_not_support_is_reported(shell):
    require_docker(25, "start_interval")
    health = {"test": "true", "start_period": "9s", "start_interval": "1s"}
    write({"web": WEB | {"healthcheck": health}})
    result = shell(DRY_RUN)
    assert "StartInterval" not in result.out
    assert "Docker Engine 20.10.24 is too old for Healthcheck.StartInterval" in result.err


@pytest.mark.slow
@pytest.mark.any_user
def test_without_a_terminal_the_diff_goes_to_standard_error(shell, fake_swarm):
    fake_swarm.intercept = lambda request: (201, {"Id": "id"}) if request.path == "/networks/create" else None
    write({"web": WEB | {"user": "nobody"}})
    result = shell("--write stack deploy -d --resolve-image never --format json")
    assert "    User: (none) -> nobody\n" in result.err
    assert [line["Name"].split(" (")[0] for line in result.json] == [
        "Creating network shop_default",
        "Updating service shop_web",
    ]


@pytest.mark.slow
@pytest.mark.any_user
def test_the_question_is_asked_again_if_the_diff_changes_while_it_is_open(shell, fake_swarm):
    def answer():
        fake_swarm.find("services", "shop_web")["Spec"]["Mode"]["Replicated"]["Replicas"] = 9
        return len(shell.questions) == 1

    shell.on_terminal(answer)
    assert "nothing was changed" in shell("--write stack deploy --resolve-image never", expect=1).err
    assert ["Replicas: 9 -> 3" in question for question in shell.questions] == [False, True]
    assert not writes(fake_swarm)


def test_a_file_that_docker_rejects_changes_nothing(shell, fake_swarm):
    fake_swarm.add_service("shop_old", stack="shop")
    write({"web": WEB | {"stop_grace_period": "1s", "volumes": [{"type": "tmpfs", "source": "/a", "target": "/b"}]}})
    assert "nothing was changed" in shell("--write stack deploy --prune --resolve-image never", expect=1).err
    assert not writes(fake_swarm)


@pytest.mark.slow
@pytest.mark.any_user
def test_dockers_refusal_does_not_quote_a_credential(shell, fake_swarm):
    message = 'expanding env "KEY=hunter2{{": unclosed action; bad option swordfish'
    fake_swarm.intercept = lambda request: (
        None if request.method != "POST" else (400, {"message": message}) if "services" in request.path else (201, {})
    )
    write({"web": WEB | {"environment": {"KEY": "hunter2{{"}, "logging": {"options": {"splunk-token": "swordfish"}}}})
    output = shell("--write stack deploy --resolve-image never", expect=1).err
    assert "unclosed action; bad option <hidden " in output
    assert not re.search("hunter2|swordfish", output)


def test_a_dry_run_fails_if_the_swarm_loses_its_leader_halfway(shell, fake_swarm):
    fake_swarm.intercept = lambda request: fake_swarm.lose_leader() if "label" in str(request.query) else None
    result = shell(DRY_RUN, expect=4)
    assert (result.out, "has no leader" in result.err) == ("", True)


@pytest.mark.parametrize("version", ["1.41", "1.47", "1.99"])
def test_a_dry_run_lets_docker_negotiate_the_engines_version(shell, fake_swarm, monkeypatch, tmp_path, version):
    """Since version 29, the docker command negotiates even if DOCKER_API_VERSION is set."""
    write_text(tmp_path / "docker", f'#!/bin/sh\nunset DOCKER_API_VERSION\nexec {shutil.which("docker")} "$@"\n')
    (tmp_path / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    paths, answer = [], _Recorder.answer
    monkeypatch.setattr(_Recorder, "answer", lambda self, request: paths.append(request.path) or answer(self, request))
    fake_swarm.api_version = version
    assert "keep service shop_web: no task is replaced" in shell(DRY_RUN).out
    ask = ["docker", "--context", fake_swarm.context, "version", "--format", "{{.Client.APIVersion}}"]
    assert f"/v{subprocess.check_output(ask, text=True).strip()}/info" in paths


def test_removing_a_swappiness_of_zero_replaces_the_tasks(shell, fake_swarm):
    fake_swarm.api_version = "1.52"
    for template in templates(fake_swarm):
        template["Resources"] = {"MemorySwappiness": 0}
    assert "every task is replaced\n    Resources.MemorySwappiness: 0 -> (none)" in shell(DRY_RUN).out


def test_engine_29_stores_a_name_server_in_its_shortest_form(shell, fake_swarm):
    fake_swarm.api_version = "1.52"
    for template in templates(fake_swarm):
        template["ContainerSpec"]["DNSConfig"] = {"Nameservers": ["2001:db8::53", "::ffff:192.0.2.1", "192.0.2.2"]}
    write({"web": WEB | {"dns": ["2001:DB8:0::0053", "::ffff:c000:201", "192.0.2.2"]}})
    assert "keep service shop_web: no task is replaced" in shell(DRY_RUN).out


def with_network(fake_swarm, **fields):
    network = {
        "Id": "n" * 25,
        "Name": "shop_default",
        "Scope": "swarm",
        "Driver": "overlay",
        "IPAM": {"Driver": "default", "Config": [{"Subnet": "10.0.1.0/24", "Gateway": "10.0.1.1"}]},
        "Options": {"com.docker.network.driver.overlay.vxlanid_list": "4097", "mtu": "1400", "token": "hunter2"},
        "Labels": {"com.docker.stack.namespace": "shop", "tier": "1"},
    } | fields

    def answer(request):
        is_left_out = "label" in str(request.query) and not network["Labels"]
        return (200, [] if is_left_out else [network]) if request.path == "/networks" else None

    fake_swarm.intercept = answer


@pytest.mark.slow
@pytest.mark.parametrize(
    ("declared", "stored", "keys", "is_restriction"),
    [
        ({"internal": True, "attachable": True}, {}, "internal, attachable", True),
        ({"driver_opts": {"encrypted": ""}, "labels": ["tier=2"]}, {}, "driver_opts, labels", True),
        ({"attachable": False}, {"Attachable": True}, "attachable", True),
        ({}, {"Attachable": True}, "attachable", False),
        ({}, {"Internal": True}, "internal", False),
        ({}, {"Driver": "weave"}, "driver", False),
        ({"ipam": {"config": [{"subnet": "10.9.0.0/24"}]}}, {}, "ipam", False),
    ],
)
def test_settings_that_an_existing_network_will_not_get_are_named_and_a_restriction_is_refused(
    shell, fake_swarm, declared, stored, keys, is_restriction
):
    with_network(fake_swarm, **stored)
    write({"web": WEB}, networks={"default": declared})
    problem = f"network shop_default differs from the file in {keys}, "
    assert problem in shell(DRY_RUN, expect=int(is_restriction)).err
    if is_restriction:
        assert problem in shell(f"{DRY_RUN} --accept-risk").err


def test_an_unchanged_network_is_not_mentioned(shell, fake_swarm, monkeypatch):
    monkeypatch.setenv("NO", "false")
    with_network(fake_swarm, Attachable=True)
    declared = {"internal": "${NO}", "attachable": True, "driver_opts": {"mtu": 1400, "token": "hunter2"}}
    write({"web": WEB}, networks={"default": declared | {"ipam": {"config": [{"subnet": "10.0.1.0/24"}]}}})
    assert not shell(DRY_RUN).err


def test_a_network_name_that_is_taken_is_refused_before_anything_is_pruned(shell, fake_swarm):
    fake_swarm.add_service("shop_old", stack="shop")
    with_network(fake_swarm, Labels=None)
    output = shell("--write stack deploy --prune --resolve-image never", expect=1).err
    assert "a network named shop_default exists outside this stack" in output
    assert not writes(fake_swarm)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "shown"),
    [
        (["login", "hunter2"], ["login", "${API_TOKEN}"], "login '<hidden>'"),
        (["login", "-Whunter2", "slowly"], ["login", "-W${API_TOKEN}"], "login '-W<hidden>' slowly"),
        (["login hunter2; sleep 100000"], ["login ${API_TOKEN}; sleep 1"], "'login <hidden>; sleep 100000'"),
        (["login", "--quietly"], ["login", "${API_TOKEN}"], "login --quietly"),
    ],
)
def test_the_value_that_a_credential_replaces_is_hidden_too(shell, fake_swarm, old, new, shown):
    for template in templates(fake_swarm):
        template["ContainerSpec"]["Args"] = old
        template["ContainerSpec"]["Labels"] = {"com.docker.stack.namespace": "shop", "hook": "/hook/hunter2/run"}
    write_text(".env", "API_TOKEN=swordfish\n")
    write({"web": WEB | {"command": new, "labels": {"hook": "/hook/${API_TOKEN}/run"}}})
    assert f"    Args: {shown} -> " in without_tags(shell(f"--env-file .env {DRY_RUN}").out)
    assert not re.search("hunter2|swordfish", shell(f"--env-file .env {DRY_RUN} --format json").out)


@pytest.mark.slow
def test_a_secret_that_is_edited_while_the_question_is_open_is_deployed_as_it_was_read(shell, fake_swarm):
    fake_swarm.intercept = lambda request: (400, {"message": "stop"}) if request.method == "POST" else None
    write_text("token", "agreed")
    write({"web": WEB | {"secrets": ["token"]}}, secrets={"token": {"file": "token"}})
    shell.on_terminal(lambda: write_text("token", "edited") or True)
    shell("--write stack deploy --resolve-image never", expect=1)
    (created,) = writes(fake_swarm)
    assert base64.b64decode(created.body["Data"]) == b"agreed"


@pytest.mark.parametrize(
    ("constraint", "is_warned"), [("node.labels.disk == ssd", True), ("node.hostname == n1", False)]
)
def test_a_constraint_that_no_node_meets_gets_a_warning(shell, constraint, is_warned):
    placed = WEB | {"deploy": {"placement": {"constraints": [constraint]}}}
    write({"web": placed, "new": placed})
    errors = shell(DRY_RUN).err
    assert [f"shop_{name}: no node meets {constraint}" in errors for name in ("web", "new")] == [is_warned] * 2
    assert ("no new task can start, and Docker may stop any that is running" in errors) is is_warned


@pytest.mark.slow
@pytest.mark.any_user
def test_a_port_that_moves_gets_a_warning_and_an_exchange_is_refused(shell, fake_swarm):
    fake_swarm.add_service("shop_api", stack="shop")
    for service, number in zip(
        sorted(fake_swarm.services.values(), key=lambda one: one["Spec"]["Name"]), (81, 80), strict=True
    ):
        service["Endpoint"] = {"Ports": [{"PublishedPort": number, "Protocol": "tcp", "PublishMode": "ingress"}]}
    write({"web": WEB | {"ports": ["82:80"]}, "api": WEB | {"ports": ["80:80"]}})
    assert "shop_api takes a port from shop_web" in shell(DRY_RUN).err
    write({"web": WEB | {"ports": ["81:80"]}, "api": WEB | {"ports": ["80:80"]}})
    assert "cannot exchange ports between shop_api, shop_web" in shell(DRY_RUN, expect=1).err


@pytest.mark.slow
@pytest.mark.any_user
def test_a_port_is_taken_before_docker_has_allocated_it(shell, fake_swarm):
    port = {"PublishedPort": 80, "TargetPort": 80, "Protocol": "tcp", "PublishMode": "ingress"}
    fake_swarm.add_service("proxy")["Spec"]["EndpointSpec"] = {"Ports": [port]}
    write({"web": WEB | {"ports": ["80:80"]}})
    assert "web: port 80/tcp is already published by proxy" in shell(DRY_RUN, expect=1).err
    write({"web": WEB | {"ports": ["80:80/udp"]}})
    assert "already published" not in shell(DRY_RUN).err


def test_a_new_service_cannot_publish_a_port_in_a_swarm_without_an_ingress_network(shell):
    write({"web": WEB, "new": WEB | {"ports": ["80:80"]}})
    assert "new: the swarm has no ingress network" in shell(DRY_RUN, expect=1).err
