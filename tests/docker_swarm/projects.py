"""A project to deploy on a real swarm, and a private registry for its images."""

import json
import shutil
import subprocess
from contextlib import contextmanager

import pytest

from tests.docker_swarm.real_swarm import BRIDGE_ADDRESS, wait_until
from tests.support.real_engine.container_engine import IMAGE
from tests.system.cluster.real_cluster import RealCluster

REGISTRY = f"{BRIDGE_ADDRESS}:5000"
PASSWORD, PASSWORD_HASH = "test-password", "$2b$04$prSReMR.SrMhgSLtpHafjeApQQfioDHoA94a6bXUDlezZDSV73ykC"
QUICK = {"update_config": {"monitor": "1s"}, "restart_policy": {"delay": "100ms"}}


def box(command="exec sleep 1000", deploy=None, **keys):
    common = {"image": IMAGE, "stop_grace_period": "0s", "networks": ["host"]}
    return common | {"command": ["sh", "-c", command], "deploy": QUICK | (deploy or {})} | keys


class Project(RealCluster):
    def __init__(self, directory, swarm, context="n1"):
        super().__init__(directory)
        self.swarm, self.options = swarm, ("--docker", context, "--write")
        self.environment |= swarm.environment

    def write(self, services, **tables):
        file = {"name": "app", "services": services, "networks": {"host": {"external": True}}} | tables
        (self.directory / "compose.yaml").write_text(json.dumps(file))

    def deploy(self, *words, expect=0):
        done = self.run(*self.options, "stack", "deploy", *words, expect=expect)
        return done.stdout + done.stderr

    @contextmanager
    def deploying(self, *words, **streams):
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT} | streams
        command = [*self.command, *self.options, "stack", "deploy", *words]
        with subprocess.Popen(command, cwd=self.directory, env=self.environment, text=True, **streams) as process:
            try:
                yield process
            finally:
                process.kill()

    def names(self, kind):
        return sorted(self.swarm.docker(kind, "ls", "--format", "{{.Name}}").split())


@contextmanager
def private_registry(swarm):
    """Run a registry that requires a login, in the swarm's own network."""
    if not shutil.which("docker-registry"):
        pytest.skip("docker-registry is not installed")
    config, users, log = (swarm.directory / f"registry.{suffix}" for suffix in ("yml", "users", "log"))
    users.write_text(f"tester:{PASSWORD_HASH}\n")
    settings = {"version": "0.1", "storage": {"inmemory": {}}, "http": {"addr": REGISTRY}}
    config.write_text(json.dumps(settings | {"auth": {"htpasswd": {"realm": "test", "path": str(users)}}}))
    inside = ("nsenter", "--net", f"--target={swarm.bridge_pid}", "setpriv", "--pdeathsig=KILL")
    with (
        log.open("w") as out,
        subprocess.Popen([*inside, "docker-registry", "serve", config], stdout=out, stderr=out) as server,
    ):
        try:
            wait_until(lambda: "listening on" in log.read_text(), "the registry")
            yield
        finally:
            server.kill()
