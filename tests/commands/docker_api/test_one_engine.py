"""`swarmtui docker`, swarmtui's own commands and plain `docker` share one set of networks, volumes and containers."""

import json
import os

import attrs
import pytest

from swarmtui.objects.specs import ContainerSpec, Mount, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType, Runtime
from tests.commands.docker_api.served import Served, served_cluster
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, OwnEngine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import BARE

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

CREATE = ("service", "create", "--detach", "--stop-signal", "SIGKILL")
BOX = f'image: "{IMAGE}", command: httpd -f -h /bin, stop_signal: SIGKILL'
GET = ("wget", "-Y", "off", "--spider")


@pytest.fixture(scope="module")
def api(tmp_path_factory, engine: OwnEngine):
    file = BARE.format(name="one", managers=1, workers=0)
    with served_cluster(tmp_path_factory.mktemp("one"), file, engine.address) as served:
        yield served


def write_stack(api: Served, text: str) -> tuple[str, ...]:
    (api.cluster.directory / "stack.yml").write_text(text)
    return ("stack", "deploy", "-c", "stack.yml")


def container_of(api: Served, service: str) -> str:
    api.cluster.wait_running(service, 1)
    return api.docker("ps", "-q", "--filter", f"label=com.docker.swarm.service.name={service}")


def volumes(engine: OwnEngine) -> list[str]:
    return engine.docker("volume", "ls", "-q").stdout.decode().split()


def test_a_task_is_found_by_its_labels_and_entered(api: Served) -> None:
    port = free_port()
    api.docker(*CREATE, "--name", "web", "--publish", f"{port}:80", IMAGE, "sleep", "999")
    container = container_of(api, "web")
    labels = json.loads(api.docker("inspect", "--format", "{{json .Config.Labels}}", container))
    (task,) = api.sdk.services.get("web").tasks()
    ids = [labels[f"com.docker.swarm.{kind}.id"] for kind in ("task", "service", "node")]
    assert ids == [task["ID"], task["ServiceID"], task["NodeID"]]
    assert api.docker("exec", "-i", container, "sh", "-c", "cat; exit 3", stdin="typed", expect=3) == "typed"
    assert api.sdk.containers.get(container).exec_run("echo hello").output == b"hello\n"
    assert api.docker("inspect", "web", "--format", "{{.Endpoint.Spec.Mode}}") == "dnsrr"

    (api.cluster.directory / "large").write_bytes(data := os.urandom(3_000_000))  # above the limit for a request
    api.docker("cp", "large", f"{container}:/tmp/")
    api.docker("cp", f"{container}:/tmp/large", "copy")
    assert (api.cluster.directory / "copy").read_bytes() == data

    (ingress,) = json.loads(api.docker("network", "inspect", "--verbose", "ingress"))
    assert ingress["Services"]["web"]["Ports"] == [f"Target: 80, Publish: {port}"]
    assert [one["Name"] for one in ingress["Containers"].values()] == [f"web.1.{task['ID']}"]
    api.docker("service", "rm", "web")


def test_a_created_network_serves_both_deploys_and_docker_run(api: Served, engine: OwnEngine) -> None:
    api.docker("network", "create", "--driver", "overlay", "--attachable", "proxy")
    text = f"services: {{web: {{{BOX}, networks: [proxy]}}}}\nnetworks: {{proxy: {{external: true}}}}"
    api.cluster.run(*write_stack(api, text), "ours")
    api.docker(*write_stack(api, text), "theirs")
    api.docker("exec", container_of(api, "theirs_web"), *GET, "http://ours_web/sh")
    api.docker("run", "--rm", "--network", "proxy", IMAGE, *GET, "http://tasks.ours_web/sh")
    (network,) = json.loads(api.docker("network", "inspect", "--verbose", "proxy"))
    addresses = {task["EndpointIP"] for one in network["Services"].values() for task in one["Tasks"]}
    assert len(addresses) == len(network["Containers"]) == 2

    guest = "visitor"
    api.docker("run", "--detach", "--name", guest, "--stop-signal", "SIGKILL", IMAGE, "sleep", "999")
    api.docker("network", "connect", "proxy", guest)
    api.docker("exec", guest, *GET, "http://ours_web/sh")
    assert not api.cluster.run("stack", "rm", "ours", "theirs").stderr
    assert "in use by container" in api.docker("network", "rm", "proxy", expect=1)
    api.docker("rm", "--force", guest)
    api.docker("network", "rm", "proxy")
    assert b"proxy" not in engine.docker("network", "ls").stdout

    api.docker("network", "create", "--driver", "overlay", "closed")
    assert "not manually attachable" in api.docker("run", "--network", "closed", IMAGE, "true", expect=125)


def test_a_task_has_logs_and_its_network_can_be_made_again_at_once(api: Served, engine: OwnEngine) -> None:
    api.docker("network", "create", "--driver", "overlay", "again")
    options = ("--name", "talker", "--network", "again", "--label", "a=hello", "--stop-grace-period", "2s")
    options += ("--env", 'A={{index .Service.Labels "a"}}')
    line = "echo $A {{.Names}}; sleep 999"
    api.docker("service", "create", "--detach", *options, IMAGE, "sh", "-c", line)
    container = container_of(api, "talker")
    wait_for(lambda: api.docker("logs", container) == "hello {{.Names}}", "its output")
    assert "--until" in api.docker("logs", "--until", "1s", container, expect=1)
    assert "No such container" in api.docker("logs", "nobody", expect=1)
    api.sdk.services.get("talker").remove()
    api.docker("network", "rm", "again")
    assert b"again" not in engine.docker("network", "ls").stdout

    api.docker("network", "create", "--driver", "overlay", "--attachable", "again")
    api.docker("run", "--name", "guest", "--network", "again", IMAGE, "echo", "hi")
    assert api.docker("logs", "guest") == "hi"
    api.docker("rm", "guest")
    api.cluster.run("kv", "delete", "swarmtui/networks/again")  # leaves the bridge, as `network rm` of 0.7.0 could
    api.docker("network", "create", "--driver", "overlay", "--attachable", "--internal", "again")
    api.docker("run", "--rm", "--network", "again", IMAGE, "true")


def test_a_task_whose_container_was_stopped_says_so_until_it_is_started(api: Served) -> None:
    api.docker(*CREATE, "--name", "halted", IMAGE, "sleep", "999")
    container, service = container_of(api, "halted"), api.sdk.services.get("halted")

    def errors() -> list[str]:
        return [task["Status"].get("Err", "") for task in service.tasks()]

    api.docker("stop", container)
    wait_for(lambda: any("its container was stopped" in text for text in errors()), "the task's error")
    api.sdk.api.start(container)
    wait_for(lambda: errors() == [""], "the same task without an error")
    service.remove()


def test_a_network_of_plain_docker_can_be_joined_and_is_never_removed(api: Served, engine: OwnEngine) -> None:
    engine.docker("network", "create", "--label", "com.docker.stack.namespace=guest", "outside")
    text = f"services: {{web: {{{BOX}, networks: [outside, own]}}}}\nnetworks: {{outside: {{external: true}}, own: }}"
    api.docker(*write_stack(api, text), "guest")
    api.cluster.wait_running("guest_web", 1)
    engine.docker("run", "--rm", "--network", "outside", IMAGE, *GET, "http://guest_web/sh")
    assert "removed network guest_own" in api.cluster.run("stack", "rm", "guest").stdout
    listed = api.docker("network", "ls", "--format", "{{.Name}}").split()
    assert ("outside" in listed, "guest_own" in listed) == (True, False)
    assert "plain docker" in api.docker("network", "rm", "outside", expect=1)


def test_a_template_gives_each_slot_its_volume(api: Served) -> None:
    mount = "src={{.Service.Name}}-{{.Task.Slot}},dst=/data"
    api.docker(*CREATE, "--name", "slots", "--replicas", "2", "--mount", mount, IMAGE, "sleep", "999")
    api.cluster.wait_running("slots", 2)
    api.docker("service", "rm", "slots")
    wait_for(lambda: not api.docker("ps", "-aq", "--filter", "name=slots"), "no container")
    api.docker("volume", "rm", "slots-1", "slots-2")
    assert "docker volume rm NAME" in api.docker("volume", "prune", "--force", expect=1)


def test_a_stack_uses_existing_volumes_and_only_its_own_are_deleted(api: Served, engine: OwnEngine) -> None:
    """This test deletes the cluster, so it is the last."""
    for name in ("rows", "old"):
        engine.docker("run", "--rm", "--volume", f"{name}:/data", IMAGE, "touch", "/data/of-the-engine")
    # The spec that 0.7.0 stored for an external volume.
    container = ContainerSpec(IMAGE, args=("touch", "/old/of-0.7.0"), mounts=(Mount(MountType.VOLUME, "old", "/old"),))
    spec = ServiceSpec("shop_db", task_template=TaskSpec(container, runtime=Runtime.CONTAINER))
    spec = attrs.evolve(spec, labels={"com.docker.stack.namespace": "shop"})
    api.cluster.ask(lambda cluster: cluster.services.create("shop_db", spec=spec))
    wait_for(lambda: "Complete" in api.docker("service", "ps", "shop_db"), "its run")
    (old,) = (name for name in volumes(engine) if name.endswith("_old"))

    text = f"""
services: {{db: {{{BOX}, volumes: ["rows:/rows", "old:/old", "own:/own", "new:/new"]}}}}
volumes: {{rows: {{external: true}}, old: {{external: true}}, own: , new: {{name: new}}}}
"""
    assert f"volume {old}, not the engine's volume old" in api.docker(*write_stack(api, text), "shop")
    find = ("exec", container_of(api, "shop_db"), "busybox", "find", "/rows", "/old", "-type", "f")
    assert api.docker(*find).split() == ["/rows/of-the-engine", "/old/of-0.7.0"]
    before = api.stored("shop_db")
    api.docker(*write_stack(api, text), "shop")
    assert api.stored("shop_db") == before

    (own,) = (name for name in volumes(engine) if name.endswith("_shop_own"))
    api.docker("exec", container_of(api, "shop_db"), "touch", "/own/kept")
    both = ("--volume", "shop_own:/a:ro", "--mount", "src=shop_own,dst=/b")
    assert api.docker("run", "--rm", *both, IMAGE, "ls", "/a/kept", "/b/kept").endswith("/a/kept\n/b/kept")
    assert own in api.docker("volume", "rm", "--force", "shop_own", expect=1)
    engine.docker("volume", "create", "shop_own")
    assert own in api.cluster.run("docker", "run", "--rm", "--volume", "shop_own:/a", IMAGE, "true").stderr
    assert f"{own}, not the engine's" in api.docker(*write_stack(api, text.replace(":/own", ":/moved")), "shop")
    api.docker("volume", "rm", "shop_own", "old")
    assert old in api.docker("run", "--volume", "old:/a", IMAGE, "true", expect=125)
    engine.docker("volume", "create", "old")
    api.cluster.run("down", "--volumes", "--yes")
    assert set(volumes(engine)) == {"rows", "old", "new", old}
