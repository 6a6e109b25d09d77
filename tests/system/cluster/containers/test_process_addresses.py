"""A service that one line moves to this machine reaches a container that publishes no port."""

import json
import shutil
import subprocess
import sys
from functools import partial

import pytest

from tests.support.ports import free_port
from tests.support.real_engine.container_engine import why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.containers.projects import box, compose
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

ASK = """
import os, urllib.request
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
for url in (os.environ["DB_URL"], "http://{DB_HOST}:{DB_PORT}/".format(**os.environ)):
    print(opener.open(url).read().decode().strip())
"""
TEST = """
import subprocess, sys

def test_it_has_its_own_database(swarmtui_cluster):
    command = [sys.executable, "-m", "swarmtui", "--cluster", str(swarmtui_cluster.directory)]
    own = subprocess.check_output([*command, "exec", "db", "busybox", "hostname"])
    assert subprocess.check_output([*command, "exec", "web", sys.executable, "ask.py"]) == own * 2
"""


def write_project(project: RealCluster) -> None:
    check = {"test": "wget -qO- 127.0.0.1:5432", "interval": "200ms"}
    db = box("busybox hostname > /tmp/index.html; exec httpd -f -p 5432 -h /tmp", healthcheck=check)
    web = box(
        environment={"DB_URL": "http://db:5432/", "DB_HOST": "db", "DB_PORT": 5432},
        depends_on={"db": {"condition": "service_healthy"}},
    )
    web["x-swarmtui"] = {"command": f"sh -c '{sys.executable} ask.py > next && mv next seen && exec sleep 300'"}
    compose(project, {"db": db, "web": web})
    (project.directory / "ask.py").write_text(ASK)


def test_moving_a_service_and_back_keeps_the_container_that_it_calls(project: RealCluster) -> None:
    def up(*, is_moved: bool, ports: list[str], expect: int = 0) -> str:
        write_project(project)
        services = json.loads((project.directory / "compose.yaml").read_text())["services"]
        services["db"]["ports"] = ports
        if not is_moved:
            del services["web"]["x-swarmtui"]
        compose(project, services)
        return project.run("up", "-d", expect=expect).stderr

    def container() -> str:
        return project.run("exec", "db", "busybox", "hostname").stdout

    published = [f"{free_port()}:5432"]
    up(is_moved=False, ports=published)
    first = container()
    up(is_moved=True, ports=published)
    assert project.run("run", "web", sys.executable, "ask.py").stdout == first * 2

    up(is_moved=False, ports=[])
    second = container()
    refusal = up(is_moved=True, ports=[], expect=1)
    assert container() == second
    project.run(*refusal.strip().rpartition(": swarmtui ")[2].split())
    third = container()
    for is_moved in (True, False, True):
        up(is_moved=is_moved, ports=[])
        assert container() == third != second
    assert project.run("run", "web", sys.executable, "ask.py").stdout == third * 2


def test_the_task_and_run_reach_their_own_checkouts_container(project: RealCluster) -> None:
    write_project(project)
    assert "web reaches db through local addresses in DB_URL and DB_HOST" in project.run("up", "-d").stderr
    own = project.run("exec", "db", "busybox", "hostname").stdout
    wait_for((project.directory / "seen").exists, "the answer")
    assert (project.directory / "seen").read_text() == own * 2
    assert project.run("run", "web", sys.executable, "ask.py").stdout == own * 2
    assert " is at " not in project.run("status").stdout

    (project.directory / "test_web.py").write_text(TEST)
    tests = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "test_web.py"]
    subprocess.run(tests, cwd=project.directory, env=project.environment, check=True, timeout=90)

    second = project.directory.with_name("second")
    second.mkdir()
    for name in ("compose.yaml", "ask.py"):
        shutil.copy(project.directory / name, second)
    in_second = partial(subprocess.check_output, cwd=second, env=project.environment, text=True, timeout=90)
    try:
        (answer,) = set(in_second([*project.command, "run", "web", sys.executable, "ask.py"]).split())
        assert answer != own.strip()
    finally:
        in_second([*project.command, "down", "-v", "--yes"])
