"""A stack that both swarmtui and Docker deploy, for comparing the results."""

import json
import os
import re
import shutil
from pathlib import Path

import pytest

from swarmtui.commands.docker_swarm.deploy.secrets import DIGEST_LABEL
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.volume_pins import without_pins
from tests.commands.docker_swarm.shell import Shell
from tests.docker_swarm.real_swarm import wait_until

STACKS = Path(__file__).with_name("stacks")
KINDS = ("service", "network", "secret", "config")
NETWORK_FIELDS = ("Name", "Driver", "Options", "Labels", "Internal", "Attachable", "IPAM")


class Stack:
    """A copy of one directory of `stacks/`, reached through a symbolic link, as the stack `app`."""

    def __init__(self, swarm, directory, monkeypatch):
        self.swarm, self.directory, self._monkeypatch = swarm, directory, monkeypatch
        self.shell = Shell(swarm.context, monkeypatch, machine=ThisMachine())
        self.command = "stack deploy"
        self.files = ["--compose-file=stack.yml"]

    def use(self, name=None):
        (self.directory / "release").mkdir()
        if name:
            shutil.copytree(STACKS / name, self.directory / "release", dirs_exist_ok=True)
        link = self.directory / "current"
        link.symlink_to("release")
        self._monkeypatch.chdir(link)
        for variable, value in {"PWD": str(link), "FROM_SHELL": "a $shell", "ALSO_FROM_SHELL": "1"}.items():
            self._monkeypatch.setenv(variable, value)
        if Path("dot.env").exists():
            os.rename("dot.env", ".env")
            self.command = "--env-file=.env stack deploy"
        if Path("stack.later.yml").exists():
            self.files.append("--compose-file=stack.later.yml")

    def deploy_with_docker(self):
        self.swarm.docker("stack", "deploy", "--resolve-image=never", *self.files, "app")
        return self.stored()

    def deploy(self, *words, expect=0, detach=True):
        options = ["-d"] if detach else []
        line = [f"--write {self.command} --resolve-image=never", *options, *self.files, *words, "app"]
        return "".join(self.shell(" ".join(line), expect))

    def objects(self, kind):
        listing = self.swarm.get(f"/{kind}s")
        return [one for one in listing if (one.get("Spec", one)["Labels"] or {}).get(STACK_LABEL) == "app"]

    def stored(self):
        """Return each spec by `KIND NAME`, with names in place of IDs, and without pins and the digest of a value."""
        specs, names = {}, {}
        for kind in KINDS:
            for one in self.objects(kind):
                spec = one.get("Spec") or _network_spec(one)
                specs[f"{kind} {spec['Name']}"], names[one.get("ID") or one["Id"]] = spec, spec["Name"]
                spec["Labels"].pop(DIGEST_LABEL, None)
                placement = spec.get("TaskTemplate", {}).get("Placement", {})
                if constraints := without_pins(placement.pop("Constraints", ())):
                    placement["Constraints"] = constraints
        return json.loads(re.sub(r"\b[a-z0-9]{25}\b", lambda id: names.get(id[0], id[0]), json.dumps(specs)))

    def remove(self):
        self.swarm.nodes[0].run("stack", "rm", "app")
        wait_until(lambda: not self.objects("network"), "the networks to be removed")


def _network_spec(network):
    """Reconstruct a network's spec, which Docker does not return, by removing the numbers that Docker allocates."""
    spec = {field: network[field] for field in NETWORK_FIELDS}
    spec["Options"] = {key: value for key, value in (spec["Options"] or {}).items() if "vxlanid" not in key}
    spec["IPAM"]["Config"] = [pool for pool in spec["IPAM"]["Config"] or () if not pool["Subnet"].startswith("10.0.")]
    return spec


@pytest.fixture
def external(one_node_swarm):
    one_node_swarm.docker("network", "create", "--driver=overlay", "shared")
    for kind in ("secret", "config"):
        for name in ("shared", "older"):
            one_node_swarm.docker(kind, "create", name, "-", stdin=b"value")
    yield
    one_node_swarm.clear()
    one_node_swarm.docker("network", "rm", "shared")
