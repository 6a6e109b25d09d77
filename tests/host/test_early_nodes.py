"""Node interpreters that start before the host has loaded its modules."""

import os
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from swarmtui.commands.machine.start_host import ensure_host
from swarmtui.host.forking.early_nodes import EarlyNodes, Interpreter, open_log
from tests.host.helpers import Machine, alive, fresh_host_command
from tests.support.waiting import until, wait_for


def waiting_command(directory: Path) -> list[str]:
    return ["sh", "-c", 'echo $$ > "$0/pid"; exec cat', str(directory)]


def pid_of(machine: Machine, name: str) -> int:
    file = machine.layout.node(name).directory / "pid"
    return int(wait_for(lambda: file.exists() and file.read_text(), "the node's pid"))


def take(nodes: EarlyNodes, machine: Machine, name: str) -> Interpreter | None:
    node = machine.layout.node(name)
    with open(open_log(node.log), "ab") as log:
        return nodes.take(node.directory, log.fileno())


@pytest.fixture
def nodes(machine: Machine) -> Iterator[EarlyNodes]:
    early = EarlyNodes()
    machine.layout.node("n3").node_json.unlink()
    early.start(machine.layout.directory, waiting_command)
    yield early
    early.discard()


def test_an_interpreter_is_used_once_and_the_unused_ones_are_killed(machine: Machine, nodes: EarlyNodes) -> None:
    first, second = pid_of(machine, "n1"), pid_of(machine, "n2")
    taken = take(nodes, machine, "n1")
    assert taken is not None
    assert taken.process.pid == first
    assert take(nodes, machine, "n1") is None
    nodes.discard()
    assert (alive(first), alive(second)) == (True, False)
    os.close(taken.pipe)
    assert taken.process.wait() == 0


def test_a_damaged_directory_is_left_alone(machine: Machine, nodes: EarlyNodes) -> None:
    assert not machine.layout.node("n3").log.exists()
    assert take(nodes, machine, "n3") is None


def test_an_interpreter_that_has_exited_is_not_used(machine: Machine, nodes: EarlyNodes) -> None:
    pid = pid_of(machine, "n1")
    psutil.Process(pid).kill()
    wait_for(lambda: not alive(pid), "its exit")
    assert take(nodes, machine, "n1") is None


def test_an_interpreter_whose_log_was_replaced_is_not_used(machine: Machine, nodes: EarlyNodes) -> None:
    pid = pid_of(machine, "n1")
    machine.layout.node("n1").log.unlink()
    assert take(nodes, machine, "n1") is None
    assert not alive(pid)


@pytest.mark.cluster
@pytest.mark.slow
async def test_the_host_discards_the_interpreter_of_a_directory_that_is_not_a_node(machine: Machine) -> None:
    stray = machine.layout.node("stray")
    stray.directory.mkdir()
    stray.node_json.write_bytes(machine.layout.node("n3").node_json.read_bytes())
    host = psutil.Process((await ensure_host(machine.layout.directory, command=fresh_host_command)).pid)
    await machine.until_power("running")
    assert stray.log.exists()
    pids = {node.pid for node in (await machine.report()).nodes}
    await until(lambda: {child.pid for child in host.children()} == pids)
