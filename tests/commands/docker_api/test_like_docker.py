"""The same steps against a real swarm and against swarmtui give the same results. Both run real containers."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from urllib.request import urlopen

import docker
import pytest
from docker.types import RestartPolicy, UpdateConfig

from swarmtui.docker_swarm.changes import OUT_OF_SEQUENCE
from tests.commands.docker_api.served import served_cluster
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, own_engine, why_unavailable
from tests.support.waiting import PATIENCE_S, wait_for
from tests.system.cluster.real_cluster import BARE

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


@pytest.fixture(scope="module")
def ours(tmp_path_factory):
    with own_engine() as engine:
        engine.docker("tag", IMAGE, "box:2")
        file = BARE.format(name="tutorial", managers=1, workers=1)
        with served_cluster(tmp_path_factory.mktemp("tutorial"), file, engine.address) as served:
            yield served


@pytest.fixture(scope="module")
def real():
    with real_swarm(managers=1, workers=1) as swarm:
        for node in swarm.nodes:
            node.docker("tag", IMAGE, "box:2")
        wait_for(lambda: swarm.docker("node", "ls").count("Ready") == 2, "two ready nodes")
        yield swarm.nodes[0]


def same(steps, ours, theirs):
    with ThreadPoolExecutor() as pool:
        our_results, their_results = pool.map(steps, (ours, theirs))
    assert our_results == their_results
    return our_results


def same_with_sdk(steps, ours, real):
    with closing(docker.DockerClient(real.address)) as client:
        return same(steps, ours.sdk, client)


def change(collection, name, update):
    """Read a service or node and call `update` with it, again if Docker itself wrote to it in between."""

    def is_accepted():
        try:
            update(collection.get(name))
        except docker.errors.APIError as error:
            if OUT_OF_SEQUENCE in error.explanation:
                return False
            raise
        return True

    wait_for(is_accepted, f"the update of {name}")


def set_node(client, name, role, availability):
    change(client.nodes, name, lambda node: node.update({"Role": role, "Availability": availability}))


@pytest.mark.release
def test_the_tutorial_prints_the_same_output_as_on_docker(ours, real):
    def run(client):
        script = ["bash", Path(__file__).with_name("tutorial.sh"), *client]
        where = {"cwd": ours.cluster.directory, "env": ours.cluster.environment}
        done = subprocess.run(script, **where, capture_output=True, text=True, timeout=360, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    output = same(run, [*ours.cluster.command, "docker"], ["docker", "--host", real.address])
    assert "redis.1 n1\nredis.2 n1\n" in output


def test_the_sdk_gets_the_same_results_as_on_docker(ours, real):
    def steps(client):
        names = {node.id: node.attrs["Description"]["Hostname"] for node in client.nodes.list()}

        def until_running(image, *nodes):
            def running():
                tasks = service.tasks({"desired-state": "running"})
                started = (task for task in tasks if task["Status"]["State"] == "running")
                return sorted((task["Spec"]["ContainerSpec"]["Image"], names[task["NodeID"]]) for task in started)

            wait_for(lambda: running() == [(image, node) for node in nodes], f"{image} on {nodes}")

        events = client.events(decode=True, filters={"type": "service", "service": "sdk"})
        service = client.services.create(
            IMAGE,
            ["sh", "-c", "echo out; echo error >&2; exec sleep 1000"],
            name="sdk",
            mode={"replicated": {"Replicas": 0}},
            networks=["host"],
            stop_grace_period=0,
            restart_policy=RestartPolicy("any"),
            update_config=UpdateConfig(monitor=10**8),
        )
        change(client.services, "sdk", lambda latest: latest.scale(2))
        until_running(IMAGE, "n1", "n2")
        wait_for(lambda: list(service.logs(stderr=True)) == [b"error\n"] * 2, "both lines")
        results = [list(service.logs(stdout=True)), client.services.list(status=True)[0].attrs["ServiceStatus"]]
        change(client.services, "sdk", lambda latest: latest.update(image="box:2"))
        until_running("box:2", "n1", "n2")
        set_node(client, "n2", "worker", "drain")
        until_running("box:2", "n1", "n1")
        set_node(client, "n2", "worker", "active")
        service.remove()
        with closing(events):
            for event in events:
                attributes = event["Actor"]["Attributes"]
                if event["Action"] != "update" or attributes.keys() & {"replicas.new", "image.new"}:
                    results.append({key: value for key, value in attributes.items() if "updatestate" not in key})
                if event["Action"] == "remove":
                    break
        return results

    assert {"name": "sdk", "replicas.old": "0", "replicas.new": "2"} in same_with_sdk(steps, ours, real)


def test_errors_and_filters_are_the_same_as_on_docker(ours, real):
    def steps(client):
        api, task, idle = client.api, {"ContainerSpec": {"Image": IMAGE}}, {"Replicated": {"Replicas": 0}}
        secret = client.secrets.create(name="key", data=b"1")
        uses = [docker.types.SecretReference(secret.id, "key")]
        one = client.services.create(IMAGE, name="one", mode=idle, labels={"a": "1", "b": "2"}, secrets=uses)
        other = client.services.create(IMAGE, name="other", mode=idle, labels={"a": "1"})

        def update(name="one", mode=idle):
            change(
                client.services, "one", lambda latest: api.update_service("one", latest.version, task, name, mode=mode)
            )

        failing = {
            "taken name": lambda: api.create_service(task, "one"),
            "invalid name": lambda: api.create_service(task, "a b"),
            "stale": lambda: api.update_service("one", 1, task, "one", mode=idle),
            "rename": lambda: update(name="two"),
            "mode": lambda: update(mode={"Global": {}}),
            "no service": lambda: api.remove_service("nothing"),
            "no task": lambda: api.inspect_task("nothing"),
            "no node": lambda: api.inspect_node("nothing"),
            "no config": lambda: api.inspect_config("nothing"),
            "tasks of nothing": lambda: api.tasks({"service": "nothing"}),
            "filter": lambda: api.services({"bogus": "1"}),
            "taken secret": lambda: api.create_secret("key", b"2"),
            "empty secret": lambda: api.create_secret("empty", b""),
            "secret in use": secret.remove,
            "remove manager": lambda: api.remove_node("n1"),
            "last manager": lambda: set_node(client, "n1", "worker", "active"),
            "availability": lambda: set_node(client, "n1", "manager", "nope"),
        }
        results = {}
        for name, call in failing.items():
            with pytest.raises(docker.errors.APIError) as error:
                call()
            results[name] = error.value.status_code
        for filters in ({"label": ["a=1", "b"]}, {"name": ["on", "ot"]}, {"name": "ne"}, {"mode": "global"}):
            results[str(filters)] = sorted(found.name for found in client.services.list(filters=filters))
        results["workers"] = len(api.nodes({"role": "worker"}))
        for created in (one, other, secret):
            created.remove()
        return results

    assert same_with_sdk(steps, ours, real)["no service"] == 404


STACK = f"""
version: "3.8"
services:
  web:
    image: {IMAGE}
    command:
      - sh
      - -c
      - "(busybox hostname; cat /run/secrets/word; touch /x || echo read-only) > /data/page; httpd -f -h /data"
    hostname: "web-{{{{.Task.Slot}}}}"
    read_only: true
    volumes: ["data:/data"]
    secrets: [word]
    ports: ["80"]
    networks: [default, back]
    stop_grace_period: 0s
  reader:
    image: {IMAGE}
    command: [sh, -c, "until wget -q -O- http://web/page; do sleep 0.2; done; sleep 1000"]
    networks: [back]
    stop_grace_period: 0s
networks: {{back: {{internal: true}}}}
volumes: {{data: {{}}}}
secrets: {{word: {{file: word}}}}
"""


def test_a_stack_runs_and_deploying_it_again_changes_nothing(ours):
    (ours.cluster.directory / "stack.yaml").write_text(STACK)
    (ours.cluster.directory / "word").write_text("hello\n")
    assert "ignores" not in ours.docker("stack", "deploy", "-c", "stack.yaml", "shop")
    page = "web-1\nhello\nread-only"
    wait_for(lambda: page in ours.docker("service", "logs", "--raw", "shop_reader"), "the page")
    ours.cluster.wait_running("shop_web", 1)
    port = ours.sdk.services.get("shop_web").attrs["Endpoint"]["Ports"][0]["PublishedPort"]
    with urlopen(f"http://127.0.0.1:{port}/page", timeout=PATIENCE_S) as answer:
        assert answer.read().decode().strip() == page
    assert ours.stored("shop_reader").spec.task_template.container_spec.networks[0].network.internal

    before = ours.stored("shop_web")
    ours.docker("stack", "deploy", "-c", "stack.yaml", "shop")
    assert ours.stored("shop_web") == before
    assert ours.docker("stack", "ls", "--format", "{{.Name}} {{.Services}}") == "shop 2"
    assert ours.docker("stack", "ps", "--format", "{{.Name}}", "shop") == "shop_reader.1\nshop_web.1"
    assert "in use" in ours.docker("network", "rm", "shop_back", expect=1)

    ours.docker("stack", "rm", "shop")
    for kind in ("service", "secret", "network"):
        assert "shop" not in ours.docker(kind, "ls", "--format", "{{.Name}}")


def test_our_own_service_create_runs_an_image_in_a_container(ours):
    run, notes, ports = ours.cluster.run, ours.cluster.directory / "notes.txt", (free_port(), free_port())
    notes.write_text("keep")
    script = "rm -f notes.txt; echo $GREETING > /tmp/index.html; exec httpd -f -p 80 -h /tmp"
    options = ("--name", "own", "-e", "GREETING=hello", "--stop-grace-period", "0s", "--update-monitor", "100ms")
    run("service", "create", *options, "-p", f"{ports[0]}:80", "-p", "target=81", IMAGE, "sh", "-c", script)

    def is_served(port):
        with suppress(OSError), urlopen(f"http://127.0.0.1:{port}", timeout=PATIENCE_S) as response:
            return response.read() == b"hello\n"

    wait_for(lambda: is_served(ports[0]), "the first port")
    assert ours.stored("own").spec.endpoint_spec.ports[1].published_port >= 30_000
    run("service", "update", "--image", "box:2", "--publish-add", f"{ports[1]}:80", "own")
    wait_for(lambda: is_served(ports[1]), "the added port")
    assert notes.read_text() == "keep"
    run("service", "rm", "own")
