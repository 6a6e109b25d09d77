"""A port that has been chosen is not chosen again before its program listens, whichever command chose it."""

import random
import resource
import socket
import subprocess
import sys
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
import trio

from swarmtui.commands.framework.output import CollectedOutput, Note
from swarmtui.commands.local.ports.moved import reservations as reservations_module
from swarmtui.commands.local.ports.moved.reservations import Reservations, open_reservations
from swarmtui.platforms import ports
from swarmtui.platforms.free_ports import free_port
from swarmtui.project.compose.ports import RANGE_PORTS_MAX
from tests.support import ports as test_ports
from tests.support.tiers import linux_only
from tests.support.waiting import until

pytestmark = linux_only("reservations that all users see")


class Commands:
    """Chooses ports as different users do, each with a state directory of their own."""

    def __init__(self, directory: Path, monkeypatch: pytest.MonkeyPatch, running: ExitStack) -> None:
        self._directory = directory
        self._monkeypatch = monkeypatch
        self.running = running

    def open_reservations(self, user: str) -> Reservations:
        self._monkeypatch.setenv("XDG_STATE_HOME", str(self._directory / user))
        return self.running.enter_context(open_reservations())

    def choose(self, kind: str, user: str, *, first_draw: int) -> range:
        """Return the ports that the command gets if its first random number is `first_draw`."""
        draws, draw = [first_draw], random.choice
        self._monkeypatch.setattr(random, "choice", lambda ports: draws.pop() if draws else draw(ports))
        if kind == "a node or a lesson":
            port = free_port(lambda _: False)
            return range(port, port + 1)
        count = 1 if kind == "a moved port" else 3
        first = self.open_reservations(user).reserve_range(count)
        return range(first, first + count)


@pytest.fixture
def commands(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    with ExitStack() as running:
        yield Commands(tmp_path, monkeypatch, running)


KINDS = ["a node or a lesson", "a moved port", "a range"]


@pytest.mark.parametrize("earlier", KINDS)
@pytest.mark.parametrize("later", KINDS)
def test_two_commands_never_choose_the_same_port(commands: Commands, earlier: str, later: str) -> None:
    draw = test_ports.free_ports(5) + 2
    taken = commands.choose(earlier, "ann", first_draw=draw)
    overlapping = taken[0] - 2 if later == "a range" else taken[-1]
    assert set(taken).isdisjoint(commands.choose(later, "bob", first_draw=overlapping))


@pytest.mark.parametrize("later", KINDS)
def test_a_program_can_bind_its_reserved_port_without_reuseaddr(commands: Commands, later: str) -> None:
    (port,) = commands.choose("a moved port", "ann", first_draw=test_ports.free_ports(3))
    commands.choose(later, "bob", first_draw=port)
    with socket.socket() as server:
        server.bind(("127.0.0.1", port))


def test_a_port_is_free_again_when_its_command_has_ended(commands: Commands) -> None:
    (port,) = commands.choose("a moved port", "ann", first_draw=test_ports.free_port())
    commands.running.close()
    assert port in commands.choose("a moved port", "bob", first_draw=port)


def test_the_largest_range_of_a_compose_file_does_not_use_up_the_descriptors(commands: Commands) -> None:
    before = psutil.Process().num_fds()
    reservations = commands.open_reservations("ann")
    assert len({reservations.reserve_range(1) for _ in range(RANGE_PORTS_MAX)}) == RANGE_PORTS_MAX
    assert psutil.Process().num_fds() - before < 512


def test_a_long_procfile_leaves_most_of_256_descriptors_free(commands: Commands, monkeypatch) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (256, resource.RLIM_INFINITY))
    before = psutil.Process().num_fds()
    reservations = commands.open_reservations("ann")
    assert len({reservations.reserve_range(10) for _ in range(26)}) == 26
    assert psutil.Process().num_fds() - before < 128


def test_no_socket_is_opened_where_it_would_lock_nothing(monkeypatch) -> None:
    monkeypatch.setattr(ports, "sys", SimpleNamespace(platform="darwin"))
    before = psutil.Process().num_fds()
    with ports.try_lock_port(10_000):
        assert psutil.Process().num_fds() == before


OTHER_COMMAND = """
import fcntl, sys
file = open(sys.argv[1], "ab")
fcntl.lockf(file, fcntl.LOCK_EX)
print(flush=True)
sys.stdin.read()
"""


async def test_a_command_says_that_it_waits_for_another_in_its_project(commands: Commands, tmp_path, monkeypatch):
    monkeypatch.setattr(reservations_module, "SILENT_WAIT_S", 0)
    reservations = commands.open_reservations("ann")
    (lock_file,) = tmp_path.rglob(reservations_module.LOCK_NAME)
    out = CollectedOutput()
    async with trio.open_nursery() as nursery:
        argv = [sys.executable, "-c", OTHER_COMMAND, str(lock_file)]
        other = await nursery.start(partial(trio.run_process, argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        await other.stdout.receive_some()
        nursery.start_soon(reservations.reserve_project, tmp_path, out)
        await until(lambda: out.items, "the note")
        await other.stdin.aclose()
    await reservations.reserve_project(tmp_path / "alone", out)
    assert out.items == [Note("waiting for another command that starts this project")]
