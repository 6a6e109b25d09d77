"""A real swarm as the guide sets it up: ssh contexts, here behind the rule of `ufw limit ssh`."""

import os
import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests.docker_swarm.real_swarm import real_swarm, wait_until
from tests.support.real_engine.container_engine import IMAGE, why_unavailable

pytestmark = pytest.mark.release

SWARMTUI = (sys.executable, "-m", "swarmtui", "--docker", "n2,n1,n3,n4", "--write")
COMPOSE = f"""
name: shop
services:
  a: &app
    image: {IMAGE}
    command: [sh, -c, "touch /said; tail -f /said"]
    stop_grace_period: 0s
    secrets: [s1, s2, s3, s4, s5]
    deploy: {{placement: {{constraints: [node.hostname==n1]}}}}
  b: *app
  c: *app
  d: *app
  e: *app
secrets: {{s1: &secret {{environment: HOME}}, s2: *secret, s3: *secret, s4: *secret, s5: *secret}}
"""


@contextmanager
def following(output):
    with output.open("w") as file, subprocess.Popen([*SWARMTUI, "logs", "-f", "shop"], stdout=file) as process:
        try:
            yield
        finally:
            process.terminate()


def test_each_command_logs_in_once_although_a_manager_is_lost(tmp_path, monkeypatch):
    if reason := why_unavailable():
        pytest.skip(reason)
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    output = tmp_path / "output"
    with real_swarm(managers=3, workers=1, ssh=True) as swarm:
        for name, value in swarm.environment.items():
            monkeypatch.setenv(name, value)
        n1, n2, n3, n4 = swarm.nodes

        def say_and_see(word):
            for container in n1.docker("ps", "--quiet").split():
                n1.docker("exec", container, "sh", "-c", f"echo {word} >> /said")
            wait_until(lambda: output.read_text().count(word) == 5, "a line of each service")

        subprocess.run([*SWARMTUI, "stack", "deploy", "--resolve-image=never"], cwd=tmp_path, check=True)
        with following(output):
            say_and_see("before")
            n2.unplug()
            say_and_see("after")
        data = os.urandom(5_000_000)
        command = [*SWARMTUI, "exec", "shop_a", "sh", "-c", "cat; exit 7"]
        done = subprocess.run(command, input=data, stdout=subprocess.PIPE, check=False)
        assert done.returncode == 7
        assert done.stdout == data
        assert [node.logins for node in swarm.nodes] == [3, 2, 3, 3]
        for node in (n1, n3, n4):
            subprocess.run(["ssh", node.name, "true"], check=True)
