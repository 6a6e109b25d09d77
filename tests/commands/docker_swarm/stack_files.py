"""Writes stack files, and deploys them to a fake swarm."""

import json
import re
import subprocess

import pytest

from swarmtui.commands.machine.machine import ThisMachine
from tests.commands.docker_swarm.shell import Shell, writes

DRY_RUN = "stack deploy --dry-run --resolve-image never"
WEB = {"image": "box:1", "command": ["sleep", "100000"], "deploy": {"replicas": 3}}


@pytest.fixture
def shell(fake_swarm, monkeypatch, tmp_path):
    """The stack shop has the service web, with a task on each of n1 to n3."""
    (tmp_path / "shop").mkdir()
    monkeypatch.chdir(tmp_path / "shop")
    fake_swarm.add_service("shop_web", 3, stack="shop")
    as_deployed_from_file(fake_swarm, "shop_web")
    write({"web": WEB})
    return Shell(fake_swarm.context, monkeypatch, machine=ThisMachine())


def as_deployed_from_file(swarm, name):
    """Give a service of the stack shop, and its tasks, what the docker command adds to a spec."""
    service = swarm.find("services", name)
    service["Spec"]["Labels"]["com.docker.stack.image"] = "box:1"
    networks = [{"Target": "shop_default", "Aliases": [name.removeprefix("shop_")]}]
    for template in (service["Spec"]["TaskTemplate"], *(task["Spec"] for task in swarm.tasks_of(name))):
        template["ContainerSpec"]["Privileges"] = {"CredentialSpec": None, "SELinuxContext": None}
        template |= {"Resources": {}, "Networks": networks}


def require_docker(major_version, feature):
    version = subprocess.check_output(["docker", "--version"], text=True)
    if int(re.search(r"\d+", version)[0]) < major_version:
        pytest.skip(f"not installed: docker {major_version} or later, which reads {feature}")


def templates(swarm):
    services = (service["Spec"]["TaskTemplate"] for service in swarm.services.values())
    return [*services, *(task["Spec"] for task in swarm.tasks.values())]


def updates(swarm):
    return [request.body["Name"] for request in writes(swarm) if request.path.endswith("/update")]


def accept_network(request):
    return (201, {"Id": "n"}) if request.path == "/networks/create" else None


def write(services, name="compose.yaml", **tables):
    with open(name, "w") as file:
        json.dump({"services": services} | tables, file)


def write_text(name, text):
    with open(name, "w") as file:
        file.write(text)
