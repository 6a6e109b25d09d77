"""`run_program` passes on the program's exit code and leaves none of its processes behind."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.commands.framework.errors import FailedWith
from swarmtui.commands.machine.child import run_program
from tests.agent.helpers import is_gone
from tests.support.shell import PYTHON
from tests.support.tiers import linux_only
from tests.support.waiting import PATIENCE_S, until

ENVIRONMENT = {"PATH": os.environ["PATH"]}


async def shell(script: str, grace_s: float = 5.0, **environment: str) -> int:
    return await run_program(["sh", "-c", script], ENVIRONMENT | environment, grace_s)


async def read_when_written(path: Path) -> str:
    await until(lambda: has_full_line(path))
    return await trio.Path(path).read_text()


def has_full_line(path: Path) -> bool:
    return path.exists() and path.read_text().endswith("\n")


async def wait_for_host_exit(pid: int) -> None:
    await until(lambda: is_gone(pid))


async def test_the_exit_code_is_passed_on():
    assert await shell("exit 7") == 7
    assert await shell("kill -9 $$") == 128 + 9
    assert await shell('test "$NAME" = value', NAME="value") == 0


@pytest.mark.parametrize(("name", "code"), [("no-such-program", 127), ("/no/such/program", 127)])
async def test_a_missing_program_fails_with_127(name: str, code: int):
    with pytest.raises(FailedWith, match=name) as caught:
        await run_program([name], ENVIRONMENT, 1.0)
    assert caught.value.exit_code == code


@pytest.mark.parametrize("name", ["./script", "script", "./folder"])
async def test_a_file_that_is_not_executable_fails_with_126(tmp_path: Path, name: str):
    (tmp_path / "script").touch()
    (tmp_path / "folder").mkdir()
    with pytest.raises(FailedWith, match=f"^{name}: Permission denied$") as caught:
        await run_program([name], {"PATH": str(tmp_path)}, 1.0, directory=str(tmp_path))
    assert caught.value.exit_code == 126


async def test_a_cancelled_program_gets_sigterm_first(tmp_path: Path):
    marker = tmp_path / "said"
    script = f"trap 'echo ended > {marker}; exit 0' TERM; echo begun > {marker}; while :; do sleep 0.05; done"
    async with trio.open_nursery() as nursery:
        nursery.start_soon(shell, script)
        await read_when_written(marker)
        nursery.cancel_scope.cancel()
    assert marker.read_text() == "ended\n"


async def test_a_program_that_does_not_end_is_killed_with_its_group(tmp_path: Path):
    marker = tmp_path / "said"
    script = f"trap '' TERM; sleep 60 & echo $$ $! > {marker}; wait"
    async with trio.open_nursery() as nursery:
        nursery.start_soon(partial(shell, script, grace_s=0.1))
        pids = [int(word) for word in (await read_when_written(marker)).split()]
        nursery.cancel_scope.cancel()
    for pid in pids:
        await wait_for_host_exit(pid)


async def test_background_children_are_killed_when_the_program_exits(tmp_path: Path):
    marker = tmp_path / "said"
    assert await shell(f"sleep 60 & echo $! > {marker}") == 0
    await wait_for_host_exit(int(marker.read_text()))


async def test_a_signal_is_forwarded(tmp_path: Path):
    marker = tmp_path / "said"
    codes: list[int] = []

    async def run() -> None:
        codes.append(await shell(f"trap 'exit 9' HUP; echo begun > {marker}; while :; do sleep 0.05; done"))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(run)
        await read_when_written(marker)
        os.kill(os.getpid(), signal.SIGHUP)
    assert codes == [9]


def start_parent(script: str, before: str = "pass", left_s: str = "None", **options) -> subprocess.Popen[bytes]:
    """Start a Python process that runs the shell script with `run_program`."""
    program = (
        f"import signal, sys, trio; from swarmtui.commands.machine.child import run_program; {before}; "
        f"sys.exit(trio.run(run_program, ['sh', '-c', {script!r}], {ENVIRONMENT!r}, 1.0, {left_s}))"
    )
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[3])}
    return subprocess.Popen([sys.executable, "-c", program], env=environment, stdin=subprocess.DEVNULL, **options)


@pytest.mark.slow
@pytest.mark.any_user
def test_the_exit_code_is_passed_on_if_sigchld_is_ignored():
    assert start_parent("exit 7", before="signal.signal(signal.SIGCHLD, signal.SIG_IGN)").wait(PATIENCE_S) == 7


@pytest.mark.slow
def test_a_program_runs_however_many_descriptors_are_open():
    """select() handles only descriptors below 1,024."""
    many = (
        "import os, resource; "
        "resource.setrlimit(resource.RLIMIT_NOFILE, (2048, resource.getrlimit(resource.RLIMIT_NOFILE)[1])); "
        "held = [os.dup(0) for _ in range(1100)]"
    )
    assert start_parent("exit 7", before=many).wait(PATIENCE_S) == 7


@pytest.mark.slow
def test_a_program_gets_the_callers_descriptors_and_none_of_ours(tmp_path: Path):
    program = "import os; print(*(n for n in range(3, 999) if os.path.exists(f'/dev/fd/{n}')))"
    with (tmp_path / "out").open("w") as out:
        parent = start_parent(f'exec {PYTHON} -S -c "{program}"', stdout=out, pass_fds=[out.fileno()])
        assert parent.wait(PATIENCE_S) == 0
        assert (tmp_path / "out").read_text() == f"{out.fileno()}\n"


@pytest.mark.slow
def test_the_exit_is_noticed_if_signals_are_blocked():
    before = "signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD, signal.SIGTERM})"
    assert start_parent("exit 7", before=before).wait(PATIENCE_S) == 7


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
    return [int(await read_when_written(directory / name)) for name in ("script", "step", "daemon")]


@pytest.mark.slow
@pytest.mark.any_user
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells of a parent's death")
async def test_all_descendants_are_killed_when_the_parent_is_killed(tmp_path: Path):
    parent = start_parent(STEPS.format(tmp_path))
    pids = await steps(tmp_path)
    parent.kill()
    parent.wait()
    for pid in pids:
        await wait_for_host_exit(pid)


@pytest.mark.slow
@linux_only("the setsid command")
async def test_all_descendants_are_killed_at_the_deadline_even_if_the_parent_is_stopped(tmp_path: Path):
    """This happens after Ctrl-Z on a command that holds a lock."""
    parent = start_parent(STEPS.format(tmp_path), left_s="lambda: 1.0")
    pids = await steps(tmp_path)
    parent.send_signal(signal.SIGSTOP)
    os.kill(pids[0], signal.SIGSTOP)
    try:
        for pid in pids:
            await wait_for_host_exit(pid)
    finally:
        parent.send_signal(signal.SIGCONT)
    assert parent.wait(PATIENCE_S) == 128 + signal.SIGKILL


@linux_only("the setsid command")
async def test_a_daemon_outlives_the_program(tmp_path: Path):
    """An example is `pg_ctl start` in a deployment script."""
    wait = f"until [ -s {tmp_path}/daemon ]; do sleep 0.01; done"
    assert await shell(f"setsid sh -c 'echo $$ > {tmp_path}/daemon; exec sleep 60' & {wait}") == 0
    daemon = psutil.Process(int(await read_when_written(tmp_path / "daemon")))
    assert daemon.is_running()
    daemon.kill()


@pytest.fixture
def terminal() -> Iterator[tuple[int, str]]:
    """Yield the keyboard of a new terminal, and the code that makes it a process's controlling terminal."""
    keyboard, device = os.openpty()
    opened = f"os.open({os.ttyname(device)!r}, os.O_RDWR)"
    yield keyboard, f"import fcntl, os, termios; os.setsid(); fcntl.ioctl({opened}, termios.TIOCSCTTY, 0)"
    os.close(device)
    os.close(keyboard)


@pytest.mark.slow
def test_a_program_with_redirected_input_can_prompt_on_the_terminal(terminal: tuple[int, str]):
    keyboard, use_terminal = terminal
    os.write(keyboard, b"7\n")
    parent = start_parent("read code < /dev/tty; exit $code", before=use_terminal)
    try:
        assert parent.wait(PATIENCE_S) == 7
    finally:
        parent.kill()


@pytest.mark.slow
@pytest.mark.parametrize("is_typed", [True, False])
async def test_an_interrupt_reaches_a_program_on_a_terminal_once(tmp_path: Path, terminal, is_typed: bool):
    (keyboard, use_terminal), marker = terminal, tmp_path / "said"
    traps = f"n=0; trap 'n=$((n + 1)); echo > {marker}.2' INT; trap 'exit $n' TERM"
    parent = start_parent(f"{traps}; echo > {marker}; while :; do sleep 0.05; done", before=use_terminal)
    try:
        await read_when_written(marker)
        os.write(keyboard, b"\x03") if is_typed else parent.send_signal(signal.SIGINT)
        await read_when_written(tmp_path / "said.2")
    finally:
        parent.terminate()
    assert parent.wait(PATIENCE_S) == 1


@pytest.mark.slow
async def test_sigterm_also_ends_the_programs_children_on_a_terminal(tmp_path: Path, terminal: tuple[int, str]):
    """On a terminal the program has no process group of its own, so its children must be found another way."""
    marker = tmp_path / "said"
    script = f"sh -c 'echo $$ > {marker}; exec sleep 60'; echo never"
    parent = start_parent(script, before=terminal[1])
    pid = int(await read_when_written(marker))
    assert os.getpgid(pid) == os.getpgid(parent.pid)
    parent.terminate()
    assert parent.wait(PATIENCE_S) == 128 + signal.SIGTERM
    await wait_for_host_exit(pid)
