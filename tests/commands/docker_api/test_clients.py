"""The docker command and the Docker SDK against three managers whose tasks are processes."""

import json
import os
import pty
import shutil
import signal
import subprocess
import time
from contextlib import closing
from pathlib import Path

import attrs
import docker
import psutil
import pytest

from swarmtui.engine.address import NoEngine, find_engine
from swarmtui.objects.networks import NetworkAttachment, NetworkSpec
from swarmtui.objects.specs import (
    ContainerSpec,
    EndpointSpec,
    Hook,
    Mount,
    PortConfig,
    ReplicatedMode,
    ServiceSpec,
    TaskSpec,
    UpdateConfig,
)
from swarmtui.objects.states import MountType, PublishMode, Runtime
from tests.commands.docker_api.served import served_cluster, started
from tests.support.command_lines import named
from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import PATIENCE_S, is_whole

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(not shutil.which("docker"), reason="docker is not installed"),
]

FILE = """
[cluster]
name = "api"
managers = 3
workers = 0

[services.database]
command = ["sleep", "1000"]

[services.web]
command = ["sh", "-c", "echo ready; exec sleep 1000"]
environment = { B = "2", A = "1" }
depends_on = ["database"]
volumes = ["z:/z", "a:/a"]
deploy.update_config.monitor = "100ms"

[services.yearly]
command = ["true"]
schedule = "0 3 29 2 *"
"""
PROCESS = ("service", "create", "--label", "swarmtui.runtime=process")


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    directory = tmp_path_factory.mktemp("api") / ("longer-than-a-socket-path-" * 5)
    directory.mkdir()
    with served_cluster(directory, FILE) as served:
        yield served


def test_version_info_and_inspect_work(api):
    assert "Server: swarmtui" in api.docker("version")
    assert "Managers: 3" in api.docker("info")
    assert api.docker("node", "inspect", "self", "--format", "{{.Description.Hostname}}") == "n1"
    assert api.docker("inspect", "web", "--format", "{{.Spec.Name}}") == "web"
    assert "GET /containers/json is not supported by swarmtui" in api.docker("ps", expect=1)


def test_the_swarm_is_described_to_the_sdk(api):
    swarm = api.sdk.swarm
    assert swarm.id == api.sdk.info()["Swarm"]["Cluster"]["ID"]
    assert (swarm.attrs["Spec"]["Name"], swarm.get_unlock_key()) == ("api", {"UnlockKey": ""})
    assert swarm.version > 0
    assert "swarmtui swarm join" in api.docker("swarm", "join-token", "worker")


def test_a_task_does_not_show_its_internal_port(api):
    api.docker(*PROCESS, "--name", "ported", "--publish", f"{free_port()}:80", "app:1", "sleep", "1000")
    assert any(task.status.port for task in api.cluster.ask(lambda cluster: cluster.services.tasks("ported")))
    assert api.docker("service", "ps", "ported", "--format", "{{.Name}} {{.Ports}}") == "ported.1"
    api.docker("service", "rm", "ported")


def test_scaling_keeps_the_rest_of_the_spec_and_the_running_tasks(api):
    before, task = api.stored("web").spec, api.cluster.running("web")["web.1"]
    assert before.depends_on
    api.docker("service", "scale", "web=2")
    assert len(api.cluster.running("web")) == 2
    api.docker("service", "update", "--env-add", "A=1", "web")
    api.sdk.services.get("web").update()
    api.sdk.services.get("web").scale(3)
    assert api.stored("web").spec == attrs.evolve(before, mode=ReplicatedMode(3))
    assert api.cluster.wait_running("web", 3)["web.1"] == task


def test_updates_keep_what_docker_cannot_express_about_a_container(api):
    limits = [{"Name": name, "Soft": 9, "Hard": -1} for name in ("nproc", "nofile")]
    container = ContainerSpec(
        image="docker.io/library/redis",
        command=("",),
        stop_signal="",
        mounts=(Mount(MountType.VOLUME, "z", "/z", external=True), Mount(MountType.BIND, "./a", "/a", flags=("z",))),
        post_start=(Hook(("true",)),),
        networks=(NetworkAttachment(NetworkSpec("z"), ipv4_address="10.0.0.9"), NetworkAttachment()),
        engine_options={
            "HostConfig.Privileged": True,
            "HostConfig.CapAdd": ["SYS_TIME", "NET_ADMIN"],
            "HostConfig.Ulimits": limits,
            "HostConfig.ExtraHosts": ["b:10.0.0.2", "a:10.0.0.1"],
            "HostConfig.Dns": ["10.0.0.2", "10.0.0.1"],
            "HostConfig.LogConfig.Type": "local",
        },
    )
    spec = ServiceSpec(
        "rich",
        task_template=TaskSpec(container, runtime=Runtime.CONTAINER),
        mode=ReplicatedMode(0),
        update_config=UpdateConfig(parallelism=0, monitor_ns=0),
        endpoint_spec=EndpointSpec((PortConfig(18099, 80, publish_mode=PublishMode.HOST, address="127.0.0.2"),)),
    )
    api.cluster.ask(lambda cluster: cluster.services.create("rich", spec=spec))
    assert api.docker("service", "update", "-d", "rich") == "rich"
    api.docker("service", "scale", "-d", "rich=0")
    api.sdk.services.get("rich").update()
    assert (api.stored("rich").spec, api.stored("rich").previous_spec) == (spec, None)

    api.docker("service", "update", "-d", "--mount-rm", "/z", "--network-rm", "default", "--read-only", "rich")
    assert api.stored("rich").spec.task_template.container_spec == attrs.evolve(
        container,
        mounts=container.mounts[1:],
        networks=container.networks[:1],
        engine_options={**container.engine_options, "HostConfig.ReadonlyRootfs": True},
    )


def test_docker_does_not_wait_for_a_scheduled_job(api):
    before = api.stored("yearly").spec
    assert "runs on its schedule" in api.docker("service", "scale", "yearly=2")
    assert api.stored("yearly").spec == attrs.evolve(before, mode=attrs.evolve(before.mode, replicas=2))


@pytest.mark.parametrize("mode", [("replicated-job", "--replicas", "3"), ("global-job",)])
def test_docker_follows_each_run_of_a_job(api, mode):
    name = mode[0]
    assert "job complete" in api.docker(*PROCESS, "--name", name, "--mode", *mode, "v1", "echo", "done")
    assert "job complete" in api.docker("service", "update", "--force", name)
    assert api.docker("service", "logs", "--raw", name).split() == ["done"] * 6
    assert "(3/3 completed)" in api.docker("service", "ls", "--filter", f"name={name}")


def test_a_failed_update_is_reported_and_rolled_back(api):
    api.docker(*PROCESS, "--name", "app", "--update-monitor", "100ms", "v1", "sleep", "1000")
    stale = api.sdk.services.get("app")
    stale.update(command=["sleep", "2000"])
    with pytest.raises(docker.errors.APIError, match="update out of sequence"):
        stale.scale(2)
    wait_for(lambda: getattr(api.stored("app").update_status, "state", "") == "completed", "the update")
    assert "update paused" in api.docker("service", "update", "--args", "/missing", "app", expect=1)
    api.docker("service", "rollback", "app")
    assert psutil.Process(api.cluster.running("app")["app.1"].pid).cmdline()[1:] == ["2000"]


def test_ignored_fields_are_named_and_restrictions_are_refused(api):
    output = api.docker(*PROCESS, "-d", "--replicas", "0", "--cap-add", "NET_ADMIN", "v1", "true")
    assert output.splitlines()[:-1] == ["swarmtui ignores TaskTemplate.ContainerSpec.CapabilityAdd"]
    assert "not supported for a process" in api.docker("service", "update", "--read-only", "web", expect=1)


def test_secrets_and_configs_reach_a_task(api):
    with started(api.cluster, "secret", "create", "word", "-") as command:
        command.communicate("hidden\n", PATIENCE_S)
    api.docker("config", "create", "text", "-", stdin="plain\n")
    assert "Data" not in api.sdk.secrets.get("word").attrs["Spec"]
    assert api.docker("config", "inspect", "--pretty", "text").endswith("plain")
    script = r"cd $SWARMTUI_SECRETS; cat word text; printf '\377\n'; exec sleep 1000"
    api.docker(*PROCESS, "-d", "--name", "uses", "--secret", "word", "--config", "text", "v1", "sh", "-c", script)
    with closing(api.sdk.services.get("uses").logs(stdout=True, follow=True)) as lines:
        assert [next(lines) for _ in range(3)] == [b"hidden\n", b"plain\n", b"\xff\n"]
        for change in ({"Labels": {"a": "1"}}, {"Labels": {"a": "1"}, "Data": "bmV3Cg=="}):
            url = f"{api.sdk.api.base_url}/configs/text/update"
            version = api.sdk.configs.get("text").attrs["Version"]["Index"]
            api.sdk.api.post(url, params={"version": version}, json={"Name": "text", **change}).raise_for_status()
            assert api.docker("config", "ls", "--filter", "label=a", "--format", "{{.Name}}") == "text"
        assert [next(lines) for _ in range(2)] == [b"hidden\n", b"new\n"]
    api.docker("service", "rm", "uses")
    api.docker("config", "rm", "text")
    assert not api.sdk.configs.list()


def test_task_logs_support_timestamps_tail_and_since(api):
    task = api.cluster.running("web")["web.1"]
    time_stamp, *rest = api.docker("service", "logs", "--timestamps", "--no-trunc", task.id).split()
    assert (time_stamp[-1], rest) == ("Z", [f"web.1.{task.id}@{task.node}", "|", "ready"])
    assert not api.docker("service", "logs", "--tail", "0", "web")
    assert not api.docker("service", "logs", "--since", str(time.time()), task.id)


def test_node_roles_and_labels_can_be_changed(api):
    api.docker("node", "update", "--role", "worker", "--label-add", "zone=a", "n3")
    filters = ("--filter", "role=worker", "--filter", "node.label=zone=a")
    assert api.docker("node", "ls", *filters, "--format", "{{.Hostname}}{{.ManagerStatus}}") == "n3"
    api.docker("node", "promote", "n3")
    assert api.cluster.status()["quorum"]["voters"] == 3


def test_past_events_end_at_until(api):
    past_hour = ("--since", "1h", "--until", "0s")
    output = api.docker("events", *past_hour, "--filter", "service=database", "--format", "{{json .}}")
    assert [json.loads(line)["Action"] for line in output.splitlines()] == ["create"]


def test_the_socket_is_private_and_served_once(api):
    assert Path(api.address.removeprefix("unix://")).stat().st_mode & 0o777 == 0o600
    assert f"already served at {api.address}" in api.cluster.run("docker", "--serve", expect=1).stderr


def test_the_socket_is_refused_as_a_container_engine(api, tmp_path):
    (tmp_path / "link").symlink_to(api.address.removeprefix("unix://"))
    for address in (api.address, f"unix://{tmp_path}/link"):
        with pytest.raises(NoEngine, match="swarmtui's own Docker API"):
            find_engine({"DOCKER_HOST": address})


def test_dockers_exit_code_is_passed_on(api):
    assert "unknown flag" in api.cluster.run("docker", "node", "ls", "--bogus", expect=125).stderr


def test_docker_gets_the_terminal_and_ctrl_c(api):
    words = (*PROCESS, "--constraint", "node.labels.no==node", "v1", "true")
    keyboard, terminal = pty.openpty()
    with subprocess.Popen(
        [*api.cluster.command, "docker", *words],
        cwd=api.cluster.directory,
        env={**api.cluster.environment, "TERM": "xterm"},
        preexec_fn=lambda: (signal.signal(signal.SIGINT, signal.SIG_DFL), os.login_tty(terminal)),
    ) as command:
        os.close(terminal)
        screen = b""
        while b"no suitable node" not in screen:
            screen += os.read(keyboard, 4096)
        (client,) = named(psutil.Process(command.pid).children(recursive=True), "docker")
        socket = Path(client.cmdline()[2].removeprefix("unix://"))
        assert socket.exists()
        os.write(keyboard, b"\x03")
        command.wait(PATIENCE_S)
    os.close(keyboard)
    assert b"\x1b[" in screen
    assert not client.is_running()
    assert not socket.exists()


def test_a_killed_leader_is_survived_and_a_lost_quorum_is_reported(api):
    words = (*PROCESS, "--name", "waits", "--constraint", "node.labels.no==node", "v1", "true")
    events = api.sdk.events(decode=True, filters={"type": "config"})
    with closing(events), started(api.cluster, *words) as attached:
        assert attached.stdout.readline()
        api.cluster.run("kill", api.cluster.leader())
        api.sdk.configs.create(name="after", data=b"1")
        assert next(events)["Actor"]["Attributes"] == {"name": "after"}
        assert "Unreachable" in api.docker("node", "ls")
        assert attached.poll() is None

        api.cluster.run("kill", api.cluster.leader())
        with pytest.raises(docker.errors.APIError, match=r"503.*no quorum: 1 of 3"):
            api.sdk.configs.create(name="refused", data=b"1")
        assert "no quorum" in api.sdk.info()["Swarm"]["Error"]
        assert "no quorum" in attached.communicate(timeout=PATIENCE_S)[1]
        assert attached.returncode == 1
    api.cluster.run("heal")
    wait_for(lambda: is_whole(api.cluster), "a whole cluster")
    assert [config.name for config in api.sdk.configs.list()] == ["after"]


def test_what_only_a_docker_swarm_refuses_is_accepted_with_one_warning(api):
    options = ("--detach", "--name", "a.b", "--reserve-memory", "1M", "--constraint", "NODE.HOSTNAME == N2")
    output = api.docker(*PROCESS, *options, "app:1", "sleep", "1000")
    assert "a Docker swarm would refuse this service: invalid service name 'a.b'" in output
    assert "the memory reservation is 1048576 bytes" in output
    api.cluster.wait_running("a.b", 1)
    assert api.docker("service", "ps", "a.b", "--format", "{{.Node}}") == "n2"
    output = api.docker("service", "update", "--detach", "--limit-cpu", "0.0001", "a.b")
    assert ("the CPU limit is 0.0001" in output, "invalid service name" in output) == (True, False)
    api.docker("service", "rm", "a.b")


def test_a_stack_deploy_shows_the_warning_that_the_docker_command_drops(api):
    service = {"image": "app:1", "command": "sleep 1000", "deploy": {"labels": ["swarmtui.runtime=process"]}}
    file = api.cluster.directory / "dotted.json"
    file.write_text(json.dumps({"version": "3.9", "services": {"a.b": service}}))
    done = api.cluster.run("docker", "stack", "deploy", "-c", str(file), "dotted")
    assert (done.stdout + done.stderr).count("would refuse this service: invalid service name 'dotted_a.b'") == 1
    api.docker("stack", "rm", "dotted")


def test_a_stack_deploy_does_not_change_a_secret_of_another_owner(api):
    api.docker("secret", "create", "by_hand", "-", stdin="one")
    before = api.docker("secret", "inspect", "by_hand")
    secrets = {"word": {"file": "word", "name": "by_hand"}}
    (api.cluster.directory / "guest.json").write_text(json.dumps({"version": "3.9", "secrets": secrets}))
    for value, code in (("one", 0), ("two", 1)):
        (api.cluster.directory / "word").write_text(value)
        output = api.docker("stack", "deploy", "-c", "guest.json", "guest", expect=code)
    assert "by_hand belongs to no stack" in output
    assert api.docker("secret", "inspect", "by_hand") == before
    api.docker("secret", "rm", "by_hand")


def test_the_task_history_limit_can_be_changed(api):
    def task_count():
        return len(api.docker("service", "ps", "--quiet", "history").split())

    api.docker(*PROCESS, "--name", "history", "--update-monitor", "100ms", "app:1", "sleep", "1000")
    api.docker("service", "update", "--force", "history")
    assert task_count() == 2
    api.docker("swarm", "update", "--task-history-limit", "1")
    assert "Task History Retention Limit: 1" in api.docker("info")
    wait_for(lambda: task_count() == 1, "the old task to be deleted")
    api.sdk.api.update_swarm(api.sdk.swarm.version, api.sdk.api.create_swarm_spec(task_history_retention_limit=5))
    assert api.sdk.swarm.attrs["Spec"]["Orchestration"] == {"TaskHistoryRetentionLimit": 5}
    api.docker("service", "rm", "history")


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("update --autolock --task-history-limit 2", "autolock is not supported"),
        ("update --dispatcher-heartbeat 9s", "changing Dispatcher.HeartbeatPeriod is not supported"),
        ("init --autolock", "autolock is not supported"),
        ("init", "already a swarm"),
        ("init --force-new-cluster", "use swarmtui swarm init --force-new-cluster"),
        ("ca --rotate", "cannot rotate or configure a cluster's certificate authority"),
        ("join-token --rotate worker", "has no join tokens"),
    ],
)
def test_the_other_settings_of_the_swarm_are_refused_with_their_own_reason(api, words, reason):
    assert reason in api.docker("swarm", *words.split(), expect=1)
    assert api.sdk.swarm.attrs["Spec"]["Orchestration"] == {"TaskHistoryRetentionLimit": 5}


def test_a_join_token_is_refused_instead_of_printing_a_command_that_cannot_run(api):
    assert "has no join tokens" in api.cluster.run("docker", "swarm", "join-token", "worker", expect=1).stderr


def test_system_prune_is_refused_before_its_first_step(api):
    assert "nothing was deleted" in api.cluster.run("docker", "system", "prune", "--force", expect=1).stderr


def test_info_has_the_lifetime_of_a_certificate(api):
    assert "Expiry Duration: 3 months" in api.docker("info")


def test_a_udp_port_is_listed_and_can_be_removed(api):
    port = f"{free_port()}:53/udp"
    api.docker("service", "create", "--detach", "--name", "dns", "--replicas", "0", "--publish", port, "app:1")
    listed = api.docker("service", "ls", "--filter", "name=dns", "--format", "{{.Ports}}")
    assert listed == f"*:{port.replace(':', '->')}"
    api.docker("service", "update", "--detach", "--publish-rm", port, "dns")
    assert api.stored("dns").spec.endpoint_spec.ports == ()
    api.docker("service", "rm", "dns")


def test_the_user_is_told_that_a_network_is_not_encrypted(api):
    done = api.cluster.run("docker", "network", "create", "--driver", "overlay", "--opt", "encrypted", "plain")
    assert "network plain is not encrypted" in done.stderr
    api.docker("network", "rm", "plain")
