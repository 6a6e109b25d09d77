"""`run_program` passes on the program's exit code and leaves none of its processes behind."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.commands.framework.errors import FailedWith
from swarmtui.commands.machine.child import run_program
from tests.tiers import linux_only

ENVIRONMENT = {"PATH": os.environ["PATH"]}
PATIENCE_S = 10.0
LOOK_S = 0.01


async def shell(script: str, grace_s: float = 5.0, **environment: str) -> int:
    return await run_program(["sh", "-c", script], ENVIRONMENT | environment, grace_s)


async def read_when_there(path: Path) -> str:
    with trio.fail_after(PATIENCE_S):
        while not is_said(path):
            await trio.sleep(LOOK_S)
    return await trio.Path(path).read_text()


def is_said(path: Path) -> bool:
    return path.exists() and path.read_text().endswith("\n")


async def wait_gone(pid: int) -> None:
    with trio.fail_after(PATIENCE_S):
        while not is_gone(pid):
            await trio.sleep(LOOK_S)


def is_gone(pid: int) -> bool:
    """Whether the process has exited. A zombie counts as exited."""
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


async def test_the_exit_code_is_passed_on():
    assert await shell("exit 7") == 7
    assert await shell("kill -9 $$") == 128 + 9
    assert await shell('test "$NAME" = value', NAME="value") == 0


@pytest.mark.parametrize(("name", "code"), [("no-such-program", 127), ("/etc/passwd", 127)])
async def test_what_cannot_be_started_is_said(name: str, code: int):
    with pytest.raises(FailedWith, match=name) as caught:
        await run_program([name], ENVIRONMENT, 1.0)
    assert caught.value.exit_code == code


async def test_a_cancelled_program_is_asked_to_end_first(tmp_path: Path):
    said = tmp_path / "said"
    script = f"trap 'echo ended > {said}; exit 0' TERM; echo begun > {said}; while :; do sleep 0.05; done"
    async with trio.open_nursery() as nursery:
        nursery.start_soon(shell, script)
        await read_when_there(said)
        nursery.cancel_scope.cancel()
    assert said.read_text() == "ended\n"


async def test_a_program_that_does_not_end_is_killed_with_its_group(tmp_path: Path):
    said = tmp_path / "said"
    script = f"trap '' TERM; sleep 60 & echo $$ $! > {said}; wait"
    async with trio.open_nursery() as nursery:
        nursery.start_soon(partial(shell, script, grace_s=0.1))
        pids = [int(word) for word in (await read_when_there(said)).split()]
        nursery.cancel_scope.cancel()
    for pid in pids:
        await wait_gone(pid)


async def test_nothing_of_it_goes_on_in_the_background(tmp_path: Path):
    said = tmp_path / "said"
    assert await shell(f"sleep 60 & echo $! > {said}") == 0
    await wait_gone(int(said.read_text()))


async def test_a_signal_is_handed_on(tmp_path: Path):
    said = tmp_path / "said"
    codes: list[int] = []

    async def run() -> None:
        codes.append(await shell(f"trap 'exit 9' HUP; echo begun > {said}; while :; do sleep 0.05; done"))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(run)
        await read_when_there(said)
        os.kill(os.getpid(), signal.SIGHUP)
    assert codes == [9]


def parent_of(script: str, before: str = "pass", left_s: str = "None") -> subprocess.Popen[bytes]:
    """Start a Python process that runs the shell script with `run_program`."""
    program = (
        f"import signal, sys, trio; from swarmtui.commands.machine.child import run_program; {before}; "
        f"sys.exit(trio.run(run_program, ['sh', '-c', {script!r}], {ENVIRONMENT!r}, 1.0, {left_s}))"
    )
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[3])}
    return subprocess.Popen([sys.executable, "-c", program], env=environment, stdin=subprocess.DEVNULL)


def test_the_exit_code_is_the_programs_where_nobody_wants_to_hear_of_children():
    assert parent_of("exit 7", before="signal.signal(signal.SIGCHLD, signal.SIG_IGN)").wait(PATIENCE_S) == 7


def test_a_program_runs_however_many_descriptors_are_open():
    """select() handles only descriptors below 1,024."""
    many = (
        "import os, resource; resource.setrlimit(resource.RLIMIT_NOFILE, (2048, resource.getrlimit(resource.RLIMIT_NOFILE)[1])); "
        "held = [os.dup(0) for _ in range(1100)]"
    )
    assert parent_of("exit 7", before=many).wait(PATIENCE_S) == 7


def test_the_end_of_a_program_is_heard_where_signals_are_blocked():
    before = "signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD, signal.SIGTERM})"
    assert parent_of("exit 7", before=before).wait(PATIENCE_S) == 7


async def test_a_program_blocks_the_signals_that_we_block():
    program = "import signal, sys; sys.exit({signal.SIGUSR1, signal.SIGCHLD} != signal.pthread_sigmask(0, []))"
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1, signal.SIGCHLD})
    try:
        assert await run_program([sys.executable, "-S", "-E", "-c", program], ENVIRONMENT, 1.0) == 0
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


STEPS = """
sh -c 'echo $$ > {0}/step; exec sleep 60' &
setsid sh -c 'echo $$ > {0}/daemon; exec sleep 60' &
echo $$ > {0}/script
wait
"""


async def steps(directory: Path) -> list[int]:
    return [int(await read_when_there(directory / name)) for name in ("script", "step", "daemon")]


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells of a parent's death")
async def test_all_that_it_started_ends_when_we_are_killed(tmp_path: Path):
    parent = parent_of(STEPS.format(tmp_path))
    pids = await steps(tmp_path)
    parent.kill()
    parent.wait()
    for pid in pids:
        await wait_gone(pid)


@linux_only("the setsid command")
async def test_all_that_it_started_ends_when_its_time_is_over_even_if_we_are_stopped(tmp_path: Path):
    """This happens after Ctrl-Z on a command that holds a lock."""
    parent = parent_of(STEPS.format(tmp_path), left_s="lambda: 1.0")
    pids = await steps(tmp_path)
    parent.send_signal(signal.SIGSTOP)
    os.kill(pids[0], signal.SIGSTOP)
    try:
        for pid in pids:
            await wait_gone(pid)
    finally:
        parent.send_signal(signal.SIGCONT)
    assert parent.wait(PATIENCE_S) == 128 + signal.SIGKILL


@linux_only("the setsid command")
async def test_a_daemon_that_it_started_outlives_it(tmp_path: Path):
    """An example is `pg_ctl start` in a deployment script."""
    assert await shell(f"setsid sh -c 'echo $$ > {tmp_path}/daemon; exec sleep 60' & sleep 0.2") == 0
    daemon = psutil.Process(int(await read_when_there(tmp_path / "daemon")))
    assert daemon.is_running()
    daemon.kill()


async def test_a_step_on_a_terminal_ends_with_the_order_to_end(tmp_path: Path):
    """On a terminal the program has no process group of its own, so its children must be found another way."""
    said = tmp_path / "said"
    script = f"sh -c 'echo $$ > {said}; exec sleep 60'; echo never"
    parent = parent_of(script, before="import os; os.isatty = lambda descriptor: True")
    pid = int(await read_when_there(said))
    assert os.getpgid(pid) == os.getpgid(parent.pid)
    parent.terminate()
    assert parent.wait(PATIENCE_S) == 128 + signal.SIGTERM
    await wait_gone(pid)
