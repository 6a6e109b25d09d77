"""Real managers split if the old ones return after a recovery, but not by any ordinary change of their membership."""

import json
import shlex
from functools import partial

import pytest

from tests.docker_swarm.projects import Project
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable
from tests.support.waiting import wait_for

pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

eventually = partial(wait_for, timeout_s=180, interval_max_s=1)


def roles(node):
    return sorted(node.run("node", "ls", "--format={{.ManagerStatus}}").stdout.decode().split())


def has_managers(node, count):
    return roles(node) == ["Leader", *["Reachable"] * (count - 1)]


def status(project, contexts="n1,n2,n3"):
    return json.loads(project.run("--docker", contexts, "status", "--format=json").stdout)


def set_release(project, contexts, expect=0):
    words = ("service", "update", "--detach", "--label-add=release=2", "web")
    return project.run("--docker", contexts, "--write", *words, expect=expect)


def test_returned_managers_stop_changes_until_they_have_left(tmp_path):
    with real_swarm(managers=3) as swarm:
        n1, n2, n3 = swarm.nodes
        project = Project(tmp_path, swarm)
        swarm.create_service("web", "--replicas=0", "--label=release=1")
        eventually(lambda: has_managers(n3, 3), "the swarm to form")
        n1.kill()
        n2.kill()
        n3.docker("swarm", "init", "--force-new-cluster", "--advertise-addr", n3.ip)
        eventually(lambda: has_managers(n3, 1), "the recovery")
        for name in ("n1", "n2"):  # otherwise Docker may take them back
            eventually(lambda name=name: not n3.run("node", "rm", "--force", name).returncode, "the removal")
        assert status(project)["headline"] == "HEALTHY"
        n1.start()
        n2.start()
        eventually(lambda: "Leader" in roles(n1) and "Leader" in roles(n2), "the old managers to elect a leader")

        split = status(project)["problems"][0]
        assert "but at n3 the leader is n3 (managers: n3)" in split["cause"]
        assert split["cause"] in set_release(project, "n1,n2,n3", expect=1).stderr
        assert [node.inspect("service", "web")["Spec"]["Labels"]["release"] for node in (n1, n3)] == ["1", "1"]
        commands = split["next_step"].partition("with: ")[2].split(" && ")
        old_side, new_side = (project.run(*shlex.split(command)[1:]).stdout for command in commands)
        assert "of 3 managers reachable" in old_side
        assert "1 of 1 managers reachable" in new_side
        set_release(project, "n3")
        assert [node.inspect("service", "web")["Spec"]["Labels"]["release"] for node in (n1, n3)] == ["1", "2"]

        for node in (n1, n2):
            node.docker("swarm", "leave", "--force")
        set_release(project, "n1,n2,n3")


def test_ordinary_changes_of_the_managers_are_no_split(tmp_path):
    with real_swarm(managers=2, workers=1) as swarm:
        n1, n2, n3 = swarm.nodes
        project = Project(tmp_path, swarm)

        def watch_until(condition):
            def is_done():
                assert status(project)["headline"] != "SPLIT"
                return condition()

            eventually(is_done, "Docker to finish")

        n1.docker("node", "promote", "n3")
        watch_until(lambda: has_managers(n3, 3))
        n1.kill()
        watch_until(lambda: roles(n2) == ["Leader", "Reachable", "Unreachable"])
        n1.start()
        watch_until(lambda: has_managers(n1, 3))
        n1.docker("swarm", "leave", "--force")
        n1.docker("swarm", "join", "--token", n2.docker("swarm", "join-token", "--quiet", "manager"), n2.ip)
        watch_until(lambda: len(roles(n1)) == 4)
