"""Each docker command that we hand work to ends in the same way through the relay as directly."""

import json
import os
import re
import shlex
import shutil
import tempfile
from pathlib import Path

import pytest
import trio

from swarmtui.docker_swarm.client import connect
from tests.commands.docker_swarm.shell import Shell, writes
from tests.docker_swarm.fake_engine import write_context
from tests.docker_swarm.projects import box
from tests.docker_swarm.real_swarm import real_swarm, wait_until
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = pytest.mark.slow

LARGE = "head -c 8000000 /dev/zero"
STACK = shlex.quote(
    json.dumps({"services": {"a": box(deploy={"replicas": 0})}, "networks": {"host": {"external": True}}})
)
LINES = {
    f"{LARGE} | $DOCKER exec -i $TASK sh -c 'head -c 1 >/dev/null; sleep 0.3; exit 7'": 7,
    "yes | $DOCKER exec -i $TASK sleep 0.3": 0,
    f"{LARGE} | $DOCKER exec -i $TASK sh -c 'exec <&-; echo closed; sleep 0.3'": 0,
    f"{LARGE} | $DOCKER exec -i $TASK cat | cksum": 0,
    "$DOCKER exec -i $TASK sh -c 'cat; sleep 0.3; echo out; echo err >&2; exit 3'": 3,
    "$DOCKER exec -i $TASK seq 200000 | head -1": 0,
    "$DOCKER exec --detach $TASK true": 0,
    "head -c 400000 /dev/zero | $DOCKER secret create value - && $DOCKER secret rm value": 0,
    f"{LARGE} | $DOCKER secret create value -": 1,
    "head -c 1500000 /dev/zero | $DOCKER config create value -": 1,
    "$DOCKER config create value -": 1,
    "yes | $DOCKER service update --detach --label-add a=b web": 0,
    "$DOCKER service update --detach --env-add A=1 missing": 1,
    f"echo {STACK} | $DOCKER stack deploy --resolve-image never -c - app && $DOCKER service rm app_a": 0,
    f"echo {STACK} | head -c 20 | $DOCKER stack deploy -c - app": 1,
}
"""Shell lines, with their exit codes."""


async def outcome(line, docker, container):
    environment = os.environ | {"DOCKER": " ".join(docker), "TASK": container}
    done = await trio.run_process(
        ["sh", "-c", line], env=environment, capture_stdout=True, capture_stderr=True, check=False
    )
    return done.returncode, re.sub(rb"\b[a-z0-9]{25}\b", b"ID", done.stdout), done.stderr


@pytest.mark.release
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
async def test_output_and_exit_code_are_dockers_with_input_that_is_unread_large_or_closed(monkeypatch):
    with real_swarm(ssh=True) as real:
        for name, value in real.environment.items():
            monkeypatch.setenv(name, value)
        # Docker logs in for each connection, which the firewall would refuse, so it gets a shared login.
        sharing = (f"ControlPath {real.directory}/direct", "ControlMaster auto", "ControlPersist 60")
        real.ssh.configure("Host direct", f"HostName {real.nodes[0].ip}", *sharing)
        write_context(real.config, "direct", "ssh://direct")
        real.create_service("web")
        container = wait_until(lambda: real.docker("ps", "--quiet"), "its container")
        await trio.run_process(["ssh", "direct", "true"])
        async with connect("n1", write=True) as swarm:
            for line, code in LINES.items():
                direct = await outcome(line, ["docker", "--context", "direct"], container)
                async with swarm.docker_command() as relay:
                    assert await outcome(line, relay.argv, container) == direct, line
                assert direct[0] == code, line
                assert relay.failure is None, line


@pytest.fixture
def home(monkeypatch):
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        monkeypatch.setenv("HOME", directory)
        yield Path(directory)


async def test_the_socket_stays_in_tmp_if_docker_can_reach_it(fake_swarm, home):
    async with connect("prod", write=True) as swarm, swarm.docker_command() as relay:
        assert relay.argv[-1].startswith("unix:///tmp/")


def test_a_docker_without_our_tmp_and_hidden_directories_makes_its_change_once(fake_swarm, home, monkeypatch):
    docker = home / "docker"
    confinement = f'case "$2" in unix:///tmp/*|unix://{home}/.*) exit 1;; esac'
    docker.write_text(f'#!/bin/sh\n{confinement}\nexec {shlex.quote(shutil.which("docker"))} "$@"\n')
    docker.chmod(0o755)
    monkeypatch.setenv("PATH", str(home), prepend=os.pathsep)
    fake_swarm.add_service("web")
    Shell("prod", monkeypatch)("--write service update --detach --env-add A=1 web")
    assert len(writes(fake_swarm)) == 1
    assert list(home.iterdir()) == [docker]
