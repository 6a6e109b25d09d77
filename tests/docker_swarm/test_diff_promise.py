"""Compares the diff of a deploy with what a real Docker then stores, and with the tasks that it replaces."""

import json

import pytest

from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.docker_swarm.spec_diff import changed_fields
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.compared_stack import Stack as ComparedStack
from tests.docker_swarm.compared_stack import external as external
from tests.docker_swarm.projects import PASSWORD, REGISTRY, box, private_registry
from tests.docker_swarm.real_swarm import wait_until
from tests.support.real_engine.container_engine import busybox_archive, why_unavailable

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

IMAGE = f"{REGISTRY}/promised"
EMPTY = (None, 0, "", [])
RICH = {
    "entrypoint": ["sh"],
    "environment": {"A": "", "B": "2"},
    "labels": {"empty": ""},
    "hostname": "rich",
    "user": "nobody",
    "init": False,
    "read_only": True,
    "cap_add": ["NET_ADMIN"],
    "dns": ["192.0.2.1"],
    "extra_hosts": ["db:192.0.2.2"],
    "sysctls": {"net.core.somaxconn": "99"},
    "ulimits": {"nofile": {"soft": 0, "hard": 9}},
    "logging": {"driver": "local", "options": {"max-size": "1m"}},
    "healthcheck": {"test": "true", "interval": "1s", "retries": 0, "start_interval": "1s"},
    "networks": {"back": {"aliases": ["other"]}},
    "ports": ["8053:53/udp", {"target": 80, "published": 8080, "mode": "host"}],
    "secrets": [{"source": "token", "target": "key", "mode": 256}],
    "configs": ["motd"],
    "volumes": [
        "data:/data:nocopy",
        "/etc:/host:ro,rslave",
        {"type": "bind", "source": "/tmp", "target": "/t", "consistency": "cached", "bind": {}},
        {"type": "tmpfs", "target": "/run", "tmpfs": {"size": 4096}},
    ],
    "deploy": {
        "replicas": 0,
        "labels": {"tier": "1"},
        "resources": {"limits": {"cpus": "0.1", "pids": 9}, "reservations": {"memory": "8M"}},
        "restart_policy": {"condition": "on-failure", "delay": "0s", "max_attempts": 0, "window": "0s"},
        "update_config": {"parallelism": 0, "max_failure_ratio": 0.3},
        "rollback_config": {"order": "start-first"},
        "placement": {"preferences": [{"spread": "node.id"}], "max_replicas_per_node": 2},
    },
}


class Stack:
    """The stack `app`, deployed in this process so that the tags of hidden values can be compared."""

    def __init__(self, swarm, directory, monkeypatch):
        monkeypatch.chdir(directory)
        self.swarm, self.file = swarm, directory / "compose.yaml"
        self.shell = Shell(swarm.context, monkeypatch, machine=ThisMachine())

    def write(self, services, **tables):
        networks = {"host": {"external": True}, "back": {}}
        self.file.write_text(json.dumps({"version": "3.9", "services": services, "networks": networks} | tables))

    def services(self):
        return {one["Spec"]["Name"]: one for one in self.swarm.get("/services")}

    def running(self):
        tasks = self.swarm.get("/tasks")
        return {
            name: {
                task["ID"]
                for task in tasks
                if task["ServiceID"] == service["ID"] and task["DesiredState"] == task["Status"]["State"] == "running"
            }
            for name, service in self.services().items()
        }

    def deploy(self, *words):
        """Assert that a deploy does what its dry run predicted. Return which tasks of each service it replaced."""
        line, before, tasks = " ".join(("stack deploy", *words, "app")), self.services(), self.running()
        (diff,) = self.shell(f"{line} --dry-run --format json").json
        assert {name: one["Spec"] for name, one in self.services().items()} == {
            name: one["Spec"] for name, one in before.items()
        }
        self.shell(f"--write {line}")
        after, kept = self.services(), self.running()
        assert {service["Name"] for service in diff["Services"]} == after.keys()
        for service in diff["Services"]:
            name = service["Name"]
            promised = {one["Field"]: (one["Old"], one["New"]) for one in service["Fields"]}
            old = self.named(before[name]["Spec"]) if name in before else {"Name": name}
            stored = {one.name: (one.old, one.new) for one in changed_fields(old, self.named(after[name]["Spec"]))}
            assert significant(promised, name in before) == significant(stored, name in before), name
            if name in before and service["Replaces"] != "job":
                replaced = "none" if tasks[name] <= kept[name] else "some" if tasks[name] & kept[name] else "all"
                if service["Replaces"] == "maybe":  # only a renewed login replaces such a task, and no test renews one
                    service["Replaces"] = "none"
                assert service["Replaces"] == replaced, name
        return {service["Name"].removeprefix("app_"): service["Replaces"] for service in diff["Services"]}

    def named(self, spec):
        """Normalize a stored spec as the diff does: names instead of IDs, and no fields that every service has."""
        template = (spec := json.loads(json.dumps(spec)))["TaskTemplate"]
        for network in template.get("Networks", ()):
            network["Target"] = self.swarm.get(f"/networks/{network['Target']}")["Name"]
        if (credential := template["ContainerSpec"]["Privileges"]["CredentialSpec"] or {}).get("Config"):
            credential["Config"] = self.swarm.get(f"/configs/{credential['Config']}")["Spec"]["Name"]
        for kind in ("Secret", "Config"):
            for reference in template["ContainerSpec"].get(f"{kind}s", ()):
                del reference[f"{kind}ID"]
        assert (template.pop("Runtime"), template["ContainerSpec"].pop("Isolation")) == ("container", "default")
        return spec


def significant(fields, is_update):
    """Drop empty values: Docker stores some absent fields as 0 or null, and a new service's diff omits empty
    objects.
    """

    def plain(value):
        if isinstance(value, dict):
            return {key: plain(item) for key, item in value.items() if item not in EMPTY} if is_update else None
        return None if value in EMPTY else value

    pairs = {name: (plain(old), plain(new)) for name, (old, new) in fields.items()}
    return {name: pair for name, pair in pairs.items() if pair[0] != pair[1]}


@pytest.fixture
def stack(one_node_swarm, tmp_path, monkeypatch):
    yield Stack(one_node_swarm, tmp_path, monkeypatch)
    ComparedStack(one_node_swarm, tmp_path, monkeypatch).remove()


def push(swarm, version):
    swarm.docker("import", f"--change=ENV VERSION={version}", "-", IMAGE, stdin=busybox_archive())
    swarm.docker("push", IMAGE)


@pytest.mark.parametrize("mode", ["always", "changed", "never"])
def test_the_diff_predicts_the_deploy_of_a_stack_that_docker_deployed(stack, mode):
    swarm, same = stack.swarm, box(image=IMAGE)
    edits = {
        "same": {},
        "variable": {"environment": {"A": "1"}},
        "scaled": {"deploy": same["deploy"] | {"replicas": 2, "labels": {"tier": "1"}}},
        "placed": {"deploy": same["deploy"] | {"placement": {"constraints": ["node.role==manager"]}}},
        "renamed": {"image": f"{IMAGE}:latest"},
    }
    with private_registry(swarm):
        swarm.docker("login", "--username=tester", "--password-stdin", REGISTRY, stdin=PASSWORD.encode())
        try:
            push(swarm, 1)
            stack.write(dict.fromkeys(edits, same))
            swarm.docker("stack", "deploy", "--with-registry-auth", "-c", str(stack.file), "app")
            wait_until(lambda: all(stack.running().values()), "the tasks")
            push(swarm, 2)
            stack.write({name: same | edit for name, edit in edits.items()})
            replaced = {name for name, output in stack.deploy(f"--resolve-image={mode}").items() if output == "all"}
        finally:
            swarm.docker("logout", REGISTRY)
    assert replaced == (edits.keys() if mode == "always" else {"variable", "renamed"})


@pytest.mark.release
def test_the_diff_predicts_the_deploy_of_fields_that_docker_rewrites(stack, monkeypatch):
    tables = {
        "volumes": {"data": {"driver_opts": {"type": "tmpfs", "device": "tmpfs"}}},
        "secrets": {"token": {"environment": "TOKEN"}},
        "configs": {"motd": {"content": "hello"}},
    }
    idle, job = box(deploy={"replicas": 0}), box("true") | {"deploy": {"mode": "replicated-job"}}
    port = box(ports=[{"target": 80, "published": 8081, "mode": "host"}])
    monkeypatch.setenv("TOKEN", "1")
    first = {"gains": idle, "loses": idle | RICH | {"ports": []}, "job": job, "port": box()}
    stack.write(first | {"secret": box(secrets=["token"])}, **tables)
    stack.deploy("--resolve-image=never")

    stack.swarm.docker("service", "update", "--detach", "--env-add=Z=1", "--env-add=A=1", "app_gains")
    monkeypatch.setenv("TOKEN", "2")
    second = {"gains": idle | RICH, "loses": idle, "job": job, "port": port}
    stack.write(second | {"secret": box(secrets=["token"])}, **tables)
    output = stack.deploy("--resolve-image=never")
    assert output == {"gains": "none", "loses": "none", "job": "job", "port": "all", "secret": "all"}


@pytest.mark.usefixtures("external")
def test_the_diff_predicts_the_deploy_of_every_key_of_dockers_schema(stack, tmp_path, monkeypatch):
    ComparedStack(stack.swarm, tmp_path, monkeypatch).use("every_key")
    words = ("--detach", "--resolve-image=never", "-c", "stack.yml")
    assert stack.deploy(*words)
    (again,) = stack.shell(f"stack deploy --dry-run --format json {' '.join(words)} app").json
    assert [service["Fields"] for service in again["Services"] if service["Fields"]] == []


def test_the_diff_predicts_a_deploy_in_the_middle_of_an_update_of_ports(stack):
    def write(delay, **keys):
        stack.write({"web": box(deploy={"replicas": 2, "update_config": {"monitor": "1s", "delay": delay}}, **keys)})

    write("1h")
    stack.deploy("--resolve-image=never")
    old, ports = stack.running()["app_web"], [{"target": 80, "mode": "host"}]
    write("1h", ports=ports)
    stack.shell("--write stack deploy --detach --resolve-image=never app")
    wait_until(lambda: stack.running()["app_web"] - old, "the first new task")
    write("0s", ports=ports)
    assert stack.deploy("--resolve-image=never") == {"web": "some"}


@pytest.mark.release
def test_ports_that_change_with_the_placement_reach_the_tasks(stack):
    def published():
        (task,) = stack.running()["app_web"]
        container = stack.swarm.get(f"/tasks/{task}")["Status"]["ContainerStatus"]["ContainerID"]
        bindings = stack.swarm.inspect("container", container)["HostConfig"]["PortBindings"]
        return [int(one["HostPort"]) for one in bindings["80/tcp"]]

    def deploy(port, *constraints):
        ports = [{"target": 80, "published": port, "mode": "host"}]
        placed = {"placement": {"constraints": constraints}}
        stack.write({"web": box(deploy=placed, ports=ports, labels=["tier=1"])})
        return stack.deploy("--resolve-image=never")["web"]

    deploy(8081)
    assert (deploy(8082, "node.role==manager"), published()) == ("all", [8082])
    assert deploy(8082) == "none"
    assert (deploy(8083), published()) == ("all", [8083])  # the task still had the constraint
