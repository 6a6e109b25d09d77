"""Runs the `docker` commands of each lesson's last page on a real swarm, and checks what that page says."""

import shlex
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.lessons.lesson import Lesson
from swarmtui.lessons.syllabus import ORDER
from tests.docker_swarm.real_swarm import RealSwarm, SwarmNode, real_swarm
from tests.support.real_engine.container_engine import why_unavailable
from tests.support.waiting import wait_for

SETTLE_TIMEOUT_S = 180  # one election takes Docker 10 to 20 s
SERVER = "echo hello > /tmp/index.html; exec busybox httpd -f -p 8080 -h /tmp"
# Docker's routing mesh needs IPVS, which not every kernel has. This visitor tries each node, like a load balancer.
VISITOR = """
until [ -e "$0" ]; do
    result=failed
    for address; do
        busybox wget -q -Y off -O /dev/null "http://$address:8080/" 2>/dev/null && result=served && break
    done
    echo $result
    sleep 0.05
done
"""


def eventually(condition, what: str) -> None:
    wait_for(condition, what, timeout_s=SETTLE_TIMEOUT_S, interval_max_s=1)


def type_line(node: SwarmNode, line: str) -> str:
    """Run a line of a page, in which every command must succeed, and return the output."""
    output = []
    for command in line.partition("#")[0].split(";"):
        program, *words = shlex.split(command)
        assert program == "docker"
        output.append(node.docker(*words))
    return "\n".join(output)


def can_write(node: SwarmNode) -> bool:
    return node.run("node", "update", "--label-add", "written=yes", node.name).returncode == 0


def node_column(node: SwarmNode, column: str) -> dict[str, str]:
    """Return the cells of a column of `docker node ls` that are not empty, by the node's name."""
    listing = node.run("node", "ls", "--format", "{{.Hostname}} {{." + column + "}}").stdout.decode()
    rows = [line.split() for line in listing.splitlines()]
    return dict(row for row in rows if len(row) == 2)


def wait_for_managers(node: SwarmNode, names: str) -> None:
    def are_the_managers() -> bool:
        managers = node_column(node, "ManagerStatus")
        return sorted(managers) == names.split() and "Unreachable" not in managers.values()

    eventually(are_the_managers, f"the managers {names}")


def nodes_of_web(node: SwarmNode) -> list[str]:
    listing = node.run("service", "ps", "--format", "{{.Node}} {{.DesiredState}} {{.CurrentState}}", "web")
    return sorted(line.split()[0] for line in listing.stdout.decode().splitlines() if " Running Running " in line)


def wait_for_web(node: SwarmNode, names: list[str]) -> None:
    eventually(lambda: nodes_of_web(node) == names, f"web to run on {names}")


@contextmanager
def visiting(swarm: RealSwarm) -> Iterator[set[str]]:
    """Request web's page throughout the block. Afterwards, the set has `served`, `failed` or both."""
    stop = swarm.directory / "stop-visiting"
    stop.unlink(missing_ok=True)
    enter = ["nsenter", "--net", "--target", str(swarm.bridge_pid)]
    command = [*enter, "sh", "-c", VISITOR, stop, *(node.ip for node in swarm.nodes)]
    results = set()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as visitor:
        try:
            eventually(lambda: visitor.stdout.readline() == "served\n", "the first page")
            yield results
        finally:
            stop.touch()
            results.update(visitor.stdout.read().split())


def spare_managers(swarm: RealSwarm, lesson: Lesson) -> None:
    (list_nodes,) = lesson.docker
    n1, _, n3, n4, n5 = swarm.nodes
    n4.kill()
    n5.kill()
    eventually(lambda: can_write(n1), "a write with three of five")
    eventually(lambda: type_line(n1, list_nodes).count("Unreachable") == 2, "two unreachable managers")

    n1.docker("node", "demote", "n5")
    eventually(lambda: len(node_column(n1, "ManagerStatus")) == 4, "four managers")
    eventually(lambda: can_write(n1), "a write with three of four")
    n3.kill()
    assert not can_write(n1)


def power_cuts(swarm: RealSwarm, lesson: Lesson) -> None:
    scale, drain, activate = lesson.docker
    n1 = swarm.nodes[0]
    swarm.create_service("web", "--restart-delay", "0s", command=SERVER)
    eventually(lambda: nodes_of_web(n1), "web")
    (first,) = nodes_of_web(n1)
    with visiting(swarm) as results:
        type_line(n1, drain.replace("n1", first))
        eventually(lambda: nodes_of_web(n1) not in ([], [first]), "the only task to move")
    assert "failed" in results
    type_line(n1, activate.replace("n1", first))

    with visiting(swarm) as results:
        type_line(n1, scale)
        for node in swarm.nodes:
            others = [other for other in swarm.nodes if other is not node]
            type_line(node, drain.replace("n1", node.name))
            wait_for_web(node, [other.name for other in others])
            cut_power(node, others[0])
            type_line(others[0], activate.replace("n1", node.name))
    assert results == {"served"}


def cut_power(node: SwarmNode, witness: SwarmNode) -> None:
    node.kill()
    eventually(lambda: node_column(witness, "Status").get(node.name) == "Down", f"{node.name} to be down")
    node.start()
    eventually(lambda: set(node_column(node, "Status").values()) == {"Ready"}, "all nodes to be ready")


def missing_task(swarm: RealSwarm, lesson: Lesson) -> None:
    look, add_label, activate, roll_back = lesson.docker
    n1 = swarm.nodes[0]
    everywhere = ["n1", "n2", "n3"]
    for name in everywhere:
        n1.docker("node", "update", "--label-add", "disk=ssd", name)
    placement = ("--replicas", "3", "--constraint", "node.labels.disk==ssd", "--replicas-max-per-node", "1")
    swarm.create_service("web", *placement, "--env", "MODE=live", command="[ $MODE = live ] && exec sleep 86400")
    wait_for_web(n1, everywhere)

    n1.docker("node", "update", "--label-rm", "disk", "n2")
    eventually(lambda: "scheduling constraints not satisfied" in type_line(n1, look), "the reason")
    assert "Pending" in type_line(n1, look)
    assert type_line(n1, look).count("disk=ssd") == 1
    type_line(n1, add_label)
    wait_for_web(n1, everywhere)

    n1.docker("node", "update", "--availability", "drain", "n3")
    eventually(lambda: "1 node not available for new tasks" in type_line(n1, look), "the reason")
    assert "Drain" in type_line(n1, look)
    type_line(n1, activate)
    wait_for_web(n1, everywhere)

    n1.docker("service", "update", "--detach", "--no-resolve-image", "--env-add", "MODE=lvie", "web")
    eventually(lambda: "non-zero exit (1)" in type_line(n1, look), "the reason")
    eventually(lambda: n1.inspect("service", "web")["UpdateStatus"]["State"] == "paused", "the update to pause")
    type_line(n1, roll_back)
    wait_for_web(n1, everywhere)


def dead_manager(swarm: RealSwarm, lesson: Lesson) -> None:
    n1, n2, n3, _ = swarm.nodes
    n3.kill()
    eventually(lambda: node_column(n1, "Status").get("n3") == "Down", "n3 to be down")
    assert node_column(n1, "ManagerStatus")["n3"] == "Unreachable"
    for line in lesson.docker:
        type_line(n1, line)
    wait_for_managers(swarm.nodes[3], "n1 n2 n4")
    n1.kill()
    eventually(lambda: can_write(n2), "a write with two of three")


def lost_majority(swarm: RealSwarm, lesson: Lesson) -> None:
    n1, n2, n3 = swarm.nodes
    n1.docker("config", "create", "order", "-", stdin=b"paid")
    # Docker drops the entries after the commit index on disk, and that index is saved only with the next entry.
    n1.docker("config", "create", "newest", "-", stdin=b"acknowledged")
    n1.kill()
    eventually(lambda: can_write(n2), "a leader other than n1")
    n2.docker("config", "create", "unknown-to-n1", "-", stdin=b"acknowledged")
    n2.kill()
    n3.kill()
    n1.start()
    assert not can_write(n1)

    outputs = [type_line(n1, line) for line in lesson.docker]
    wait_for_managers(n1, "n1")
    assert n1.docker("config", "ls", "--format", "{{.Name}}") == "order"

    (join,) = [line for line in outputs[-1].splitlines() if "docker swarm join" in line]
    for number in (4, 5):
        node = SwarmNode(swarm, number)
        swarm.nodes.append(node)
        node.start()
        type_line(node, join)
    wait_for_managers(n1, "n1 n4 n5")
    assert can_write(n1)


def three_zones(swarm: RealSwarm, lesson: Lesson) -> None:
    for line in lesson.docker:
        type_line(swarm.nodes[0], line)
    wait_for_managers(swarm.nodes[5], "n1 n2 n4 n5 n6")
    # A node that loses its power before it has a worker's certificate can come back as a manager.
    certificate = swarm.directory / "n3/swarm/certificates/swarm-node.crt"
    eventually(lambda: b"swarm-worker" in ssl.PEM_cert_to_DER_cert(certificate.read_text()), "n3 to be a worker")
    zones = {node.name: node.labels["zone"] for node in lesson.cluster.nodes}
    for zone in "abc":
        lost = [node for node in swarm.nodes if zones[node.name] == zone]
        survivor = next(node for node in swarm.nodes if node not in lost)
        for node in lost:
            node.kill()
        eventually(lambda survivor=survivor: can_write(survivor), f"a write without zone {zone}")
        for node in lost:
            node.start()
        wait_for_managers(survivor, "n1 n2 n4 n5 n6")


def lose_write(swarm: RealSwarm, lesson: Lesson) -> None:
    """A write fails twice in the same way. It takes effect only if its leader is part of the next majority."""
    for name in ("kept", "lost"):
        wait_for_managers(swarm.nodes[0], "n1 n2 n3")
        roles = node_column(swarm.nodes[0], "ManagerStatus")
        leader, second, third = sorted(swarm.nodes, key=lambda node: roles[node.name] != "Leader")
        second.kill()
        third.kill()
        assert leader.run("config", "create", name, "-", stdin=b"red").returncode
        if name == "lost":
            leader.kill()
            third.start()
        second.start()
        eventually(lambda second=second: can_write(second), "a leader")
        assert second.docker("config", "ls", "--format", "{{.Name}}") == "kept"
        if name == "kept":
            third.start()


def pick_leader(swarm: RealSwarm, lesson: Lesson) -> None:
    for command in ("node", "node update", "swarm", "swarm update"):
        assert "leader" not in swarm.docker(*command.split(), "--help").lower()


CHECKS = {
    "spare-managers": spare_managers,
    "pick-leader": pick_leader,
    "lose-write": lose_write,
    "power-cuts": power_cuts,
    "missing-task": missing_task,
    "dead-manager": dead_manager,
    "lost-majority": lost_majority,
    "three-zones": three_zones,
}


def test_every_last_page_that_speaks_of_docker_has_a_check():
    lessons = [find_lesson(name, Path()) for name in ORDER]
    assert [lesson.name for lesson in lessons if lesson.docker or "Docker" in lesson.closing] == list(CHECKS)


@pytest.mark.release
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
@pytest.mark.parametrize("name", CHECKS)
def test_the_last_page_is_true_on_docker(name):
    lesson = find_lesson(name, Path())
    size = len(lesson.cluster.nodes)
    managers = len(lesson.cluster.managers)
    with real_swarm(managers, size - managers) as swarm:
        eventually(lambda: list(node_column(swarm.nodes[0], "Status").values()) == ["Ready"] * size, "all nodes")
        CHECKS[name](swarm, lesson)
