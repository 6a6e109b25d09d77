"""Tests the console on a real cluster, both headless and on a terminal."""

import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import sys
import termios
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest

from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.model.cluster_snapshot import ConnectionState
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.start import open_console
from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.health.managers.quorum import QuorumHealth
from swarmtui.interpreter.typed_line import split_commands
from tests.console.support.live_console import PATIENCE_S, Console, run_console
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

FILE = """
[cluster]
name = "live"
managers = 3
workers = 1

[services.web]
command = ["python", "-c", "import time; print('up', flush=True); time.sleep(3600)"]
[services.web.deploy]
replicas = 4
restart_policy = { condition = "any", delay = "0s" }
"""


@pytest.fixture(scope="module")
def live(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    """Three managers, a worker and a service with four replicas. Each test must heal its own faults."""
    real = RealCluster(tmp_path_factory.mktemp("live"))
    real.up(FILE)
    yield real
    ended(real)


@pytest.mark.any_user
@pytest.mark.parametrize("fault", ["pause", "partition"])
def test_the_question_of_a_second_command_counts_the_fault_of_the_first(live: RealCluster, fault: str) -> None:
    async def scene(console: Console) -> None:
        first, second = (name for name in console.snapshot.voters if name != console.snapshot.leadership.name)
        console.app.run_typed_line(split_commands(f"{fault} {first}; kill {second}"))
        await console.until("the question", lambda _: isinstance(console.app.screen, Confirm))
        assert console.app.screen.question.title == f"Kill {second}?"

    try:
        run_console(live, scene)
    finally:
        live.run("heal")


async def check_replay_of_election(console: Console) -> None:
    """Check the step of the win, from the steps as real processes have stamped them."""
    leadership = console.snapshot.leadership
    await console.pilot.press("i")
    await console.until("the win", lambda _: f"leads term {leadership.term}, with " in screen_text(console.app))
    assert f"{leadership.name} leads term {leadership.term}" in screen_text(console.app).splitlines()[0]
    await console.pilot.press("escape")


@pytest.mark.any_user
def test_a_leader_is_killed_and_brought_back_by_two_keys(live: RealCluster) -> None:
    async def scene(console: Console) -> None:
        leader, term = console.snapshot.leadership.name, console.snapshot.leadership.term
        await console.until("the cursor on the leader", lambda _: console.app.main_screen.nodes.chosen == leader)
        await console.pilot.press("K")
        await console.until("the kill", lambda p: p.faults)
        told = await console.until("the whole story", lambda p: p.banner is not None and p.banner.settled and p.banner)
        what_happened = " · ".join(told.parts)
        assert re.match(rf"{leader} killed → n\d leads term \d+ after \d", what_happened), what_happened
        assert "writes stopped for" in what_happened
        assert re.search(r"\d tasks? replaced in", what_happened), what_happened
        assert "one more failure stops writes" in console.snapshot.quorum.description
        snapshot = console.snapshot
        assert snapshot.node(leader).condition is NodeCondition.KILLED
        assert snapshot.leadership.term > term
        assert snapshot.faults[0].text == f"{leader} killed"
        await check_replay_of_election(console)
        await console.pilot.press("R")
        await console.whole()
        await console.until(
            "the healing told", lambda p: p.banner and p.banner.parts[0].startswith(f"{leader} started → back")
        )

    run_console(live, scene)


@pytest.mark.any_user
def test_every_managers_log_is_fetched(live: RealCluster) -> None:
    async def scene(console: Console) -> None:
        def all_told(snapshot: Any) -> bool:
            book = console.app.state.model.log
            rows = book.rows(["n1", "n2", "n3"], ["n1", "n2", "n3"], snapshot.leadership.name, book.last_index, 5)
            return all(cell.term for row in rows for cell in row.cells) and all(row.holders == 3 for row in rows)

        await console.until("five rows of three columns", all_told)

    run_console(live, scene)


@pytest.mark.any_user
def test_task_output_is_followed(live: RealCluster) -> None:
    async def scene(console: Console) -> None:
        await console.pilot.press("2", "l")
        await console.until(
            "a line of each task",
            lambda _: (
                len({row.label.partition("@")[0] for row in console.app.state.model.output.rows if row.text == "up"})
                == 4
            ),
        )

    run_console(live, scene)


def test_typed_commands_run_on_the_cluster(live: RealCluster) -> None:
    async def scene(console: Console) -> None:
        for replicas in (3, 4):
            await console.pilot.press("colon", *f"service scale web={replicas}", "enter")
            await console.until(f"{replicas} replicas", lambda p, n=replicas: p.service("web").wanted == n)
            await console.whole()
        answer = await console.app.state.backend.run(("service", "ls"))
        assert answer.exit_code == 0
        assert any("web" in line for line in answer.lines)
        answer = await console.app.state.backend.run(("kill", "nobody"))
        assert answer.exit_code == 1
        assert "nobody" in answer.error
        answer = await console.app.state.backend.run(("servce", "ls"))
        assert answer.exit_code == 2

    run_console(live, scene)


@pytest.mark.any_user
def test_an_observer_sees_the_host_but_cannot_kill_a_node(live: RealCluster) -> None:
    async def scene(console: Console) -> None:
        await console.until("the host", lambda p: p.host_responds)
        answer = await console.app.state.backend.run(("kill", "n1"))
        assert answer.exit_code == 1
        assert console.snapshot.quorum.up == 3

    run_console(live, scene, watch=True)


def test_the_console_stays_live_while_the_host_is_stopped(live: RealCluster) -> None:
    async def scene(console: Console) -> None:
        os.kill(live.host_pid(), signal.SIGSTOP)
        try:
            await console.until("the host's silence said", lambda p: not p.host_responds)
            assert console.snapshot.connection is ConnectionState.LIVE
            assert console.snapshot.quorum.health is QuorumHealth.HEALTHY
        finally:
            os.kill(live.host_pid(), signal.SIGCONT)
        await console.until("the host again", lambda p: p.host_responds)

    run_console(live, scene)


class Terminal:
    """A console process on a pseudo-terminal, whose raw output is kept."""

    def __init__(self, live: RealCluster, *words: str) -> None:
        main, side = pty.openpty()
        fcntl.ioctl(side, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
        environment = {**live.environment, "TERM": "xterm-256color", "LANG": "C.UTF-8"}
        environment.pop("NO_COLOR", None)
        self.process = subprocess.Popen(
            [sys.executable, "-m", "swarmtui", "console", *words],
            stdin=side,
            stdout=side,
            stderr=side,
            cwd=live.directory,
            env=environment,
            start_new_session=True,
        )
        os.close(side)
        self.main = main
        self.output = b""

    def until(self, text: bytes) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while text not in self.output:
            assert time.monotonic() < deadline, f"{text!r} never came; the end was {self.output[-500:]!r}"
            if select.select([self.main], [], [], 0.1)[0]:
                try:
                    self.output += os.read(self.main, 65536)
                except OSError:  # the process has exited
                    assert text in self.output, self.output[-500:]

    def ends(self) -> int:
        code = self.process.wait(PATIENCE_S)
        os.close(self.main)
        return code


LEFT = b"\x1b[?1049l"  # the sequence that leaves the alternate screen


def test_leaving_says_that_the_cluster_keeps_running(live: RealCluster) -> None:
    terminal = Terminal(live)
    terminal.until(b"HEALTHY")
    os.write(terminal.main, b"q")
    terminal.until(b"live keeps running")
    assert LEFT in terminal.output
    assert terminal.ends() == 0
    assert live.status()["leader"]


def test_ctrl_z_gives_the_terminal_back_until_the_console_is_continued(live: RealCluster) -> None:
    terminal = Terminal(live)
    terminal.until(b"HEALTHY")
    os.write(terminal.main, b"\x1a")
    terminal.until(LEFT)
    wait_for(lambda: psutil.Process(terminal.process.pid).status() == psutil.STATUS_STOPPED, "the console to stop")
    terminal.output = b""
    terminal.process.send_signal(signal.SIGCONT)
    terminal.until(b"HEALTHY")
    os.write(terminal.main, b"q")
    terminal.until(b"live keeps running")
    assert terminal.ends() == 0


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_leaves_the_terminal_clean(live: RealCluster, number: signal.Signals) -> None:
    terminal = Terminal(live)
    terminal.until(b"HEALTHY")
    terminal.process.send_signal(number)
    terminal.until(LEFT)
    assert terminal.ends() == 128 + number
    assert b"Traceback" not in terminal.output


def test_a_terminal_that_is_closed_leaves_no_console_behind(live: RealCluster) -> None:
    """The process has its own session and gets no SIGHUP, so it must notice that its writes fail."""
    terminal = Terminal(live)
    terminal.until(b"HEALTHY")
    os.close(terminal.main)
    try:
        terminal.process.wait(PATIENCE_S)
    finally:
        terminal.process.kill()  # clean up if the test fails


@pytest.mark.any_user
def test_opening_without_a_cluster_exits_with_a_hint(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert open_console(tmp_path / ".swarmtui") == 4
    assert "create a cluster with swarmtui up" in capsys.readouterr().err
