"""The advice for dead machines and a lost quorum repairs a swarm whose machines have two addresses.

The tests share one swarm, and each leaves it with the managers n1 to n3, the worker n4 and the service web.
"""

import json
import re

import pytest

from tests.docker_swarm.advice.following import Operator, command_after, eventually
from tests.docker_swarm.projects import box
from tests.docker_swarm.real_swarm import real_swarm
from tests.support.real_engine.container_engine import why_unavailable

pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]

RECOVERY = "gone for good, use:"
REMOVAL = "remove it with:"
JOIN = "whose context is NEW, join with:"


@pytest.fixture(scope="module")
def swarm():
    with real_swarm(managers=3, workers=1, two_addresses=True) as swarm:
        swarm.create_service("web", "--constraint=node.hostname==n1")
        yield swarm


@pytest.fixture
def operator(swarm, tmp_path):
    operator = Operator(tmp_path, swarm, "n1,n2,n3")
    wait_until_whole(operator)
    yield operator
    wait_until_whole(operator)


def wait_until_whole(operator):
    def is_whole():
        status = operator.status()
        states = sorted((node["role"], node["status"], node["availability"]) for node in status["nodes"])
        expected = [("manager", "ready", "active")] * 3 + [("worker", "ready", "active")]
        return status["headline"] == "HEALTHY" and status["quorum"]["reachable"] == 3 and states == expected

    eventually(is_whole, "three managers and a worker")
    assert "web 1/1" in operator.type("status")


def note_on(text, name):
    return next(line for line in text.splitlines() if line.startswith(f"NOTE: {name} "))


def replace(operator, node, note):
    """Follow the note about a manager that is gone. The new machine has the old one's name and address."""
    operator.follow(note, REMOVAL)
    node.reinstall()
    assert "joined a swarm as a manager" in operator.follow(note, JOIN, NEW=node.name)


def test_a_dead_worker_is_drained_and_removed(operator, swarm):
    worker = swarm.nodes[3]
    worker.kill()
    operator.follow(operator.wait_for_status("n4 is down"), "if it is not needed, use:")
    assert operator.status()["headline"] == "HEALTHY"
    operator.follow(operator.type("--write node rm n4", expect=1), "use:")
    assert len(operator.status()["nodes"]) == 3
    worker.reinstall()
    worker.docker("swarm", "join", "--token", swarm.docker("swarm", "join-token", "-q", "worker"), swarm.nodes[0].ip)


def test_a_promotion_that_does_not_end_leads_to_the_nodes(operator, swarm):
    worker = swarm.nodes[3]
    worker.kill()
    said = operator.type("--write node promote --timeout 1s n4", expect=3)
    (row,) = (line for line in operator.follow(said, "check with:").splitlines() if " n4 " in line)
    assert "Reachable" not in row
    worker.start()
    operator.wait_for_status("4 of 4 managers")
    operator.type("--write node demote n4")


def test_a_task_is_entered_through_the_context_that_is_asked_for(operator, swarm):
    swarm.create_service("job", "--constraint=node.hostname==n4")
    eventually(lambda: swarm.running_tasks("job"), "the task")
    options = command_after(operator.type("--write exec job true", expect=1), "as in:").replace("CONTEXT", "n4")
    assert "entered" in operator.paste(f"swarmtui {options} --write exec job echo entered")
    swarm.docker("service", "rm", "job")


def test_a_dead_leader_is_replaced(operator, swarm):
    leader = next(node for node in swarm.nodes if node.name == operator.status()["leader"])
    leader.kill()
    replace(operator, leader, note_on(operator.wait_for_status(f"{leader.name} is down"), leader.name))


def test_without_a_leader_a_container_is_found_and_the_managers_are_started(operator, swarm):
    for node in swarm.nodes[1:3]:
        node.kill()
    assert "start the managers that are down" in operator.wait_for_status("n1: NO LEADER")
    said = operator.type("--write exec web sh", expect=4)
    container = operator.follow(said, "find this one on its node:").splitlines()[1].split()[0]
    entry = command_after(said, "and enter it with:").replace("CONTAINER", container).replace("CONTEXT", "n1")
    assert "42" in operator.enter_shell(entry, "echo $((6 * 7))")
    for node in swarm.nodes[1:3]:
        node.start()


def test_a_lost_quorum_is_recovered_on_a_manager_that_joined_and_its_managers_are_replaced(operator, swarm):
    n1, n2, n3, _ = swarm.nodes
    n1.kill()
    n2.kill()
    operator.wait_for_status(RECOVERY)
    said = operator.follow(operator.type("--write swarm init --force-new-cluster", expect=1), "see:")
    operator.follow(said, RECOVERY)
    assert n3.inspect("service", "web")
    assert REMOVAL in note_on(operator.wait_for_status("1 of 1 managers"), "n1")  # before Docker calls it down
    said = operator.wait_for_status("NOTE: n2")
    assert "drain" not in said
    for node in (n1, n2):
        replace(operator, node, note_on(said, node.name))


def test_a_recovery_without_the_address_is_repeated_after_a_restart_of_docker(operator, swarm):
    n1, n2, n3, _ = swarm.nodes
    n2.kill()
    n3.kill()
    recovery = command_after(operator.wait_for_status(RECOVERY), RECOVERY)
    assert "multiple addresses" in operator.paste(re.sub(" --advertise-addr.*", "", recovery), expect=1)
    assert "This node is not a swarm manager" in operator.paste(recovery, expect=1)
    assert "restart Docker" in operator.type("status", expect=None)
    n1.kill()
    n1.start()
    operator.follow(operator.wait_for_status(RECOVERY), RECOVERY)
    eventually(lambda: [problem["word"] for problem in operator.status()["problems"]].count("DOWN") == 2, "two nodes")
    said = operator.type("status")
    for node in (n2, n3):
        replace(operator, node, note_on(said, node.name))


def test_a_deploy_that_loses_the_swarm_leads_to_status(operator, swarm):
    operator.write({"db": box(healthcheck={"test": ["CMD", "true"], "interval": "1h"})})
    with operator.deploying("--timeout=60s", "--resolve-image=never", "--format=json") as deploy:
        assert any("app_db: " in line for line in deploy.stdout)
        for node in swarm.nodes[1:3]:
            node.kill()
        result = json.loads(next(line for line in deploy.stdout if '"Problems"' in line))
    assert "start the managers that are down" in operator.follow(result["Problems"][0]["next_step"], "see:")
    for node in swarm.nodes[1:3]:
        node.start()
    eventually(lambda: not swarm.nodes[0].run("service", "rm", "app_db").returncode, "the removal")


def test_a_swarm_is_created_and_unlocked(tmp_path):
    with real_swarm(managers=0, spares=1) as swarm:
        (node,) = swarm.nodes
        operator = Operator(tmp_path, swarm)
        operator.follow(operator.type("status", expect=1), "create one with:")
        operator.wait_for_status("HEALTHY")
        node.docker("swarm", "update", "--autolock")
        key = node.docker("swarm", "unlock-key", "--quiet")
        node.kill()
        node.start()
        operator.follow(operator.wait_for_status("is locked"), "unlock it with:", stdin=key)
        operator.wait_for_status("HEALTHY")
