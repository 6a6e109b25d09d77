"""No task outlives its node, however the node, the launcher or the task ends, and however its processes detach.

The tests use real processes with a token among their arguments, by which survivors are found.
"""

import json
import os
import secrets
import shlex
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.agent.launcher.bundle import launcher_program
from swarmtui.agent.launcher.client import LauncherRefused, ProcessExit
from swarmtui.agent.launcher.frames import FRAME_BYTES_MAX, LauncherFrameReader, pack
from swarmtui.agent.launcher.trees import kill, send_signal
from swarmtui.agent.task.sweep import find_marked, kill_marked, kill_marked_blocking
from swarmtui.platforms.processes import read_process
from tests.agent.helpers import ROOT, Sleepers, is_gone, running_launcher
from tests.agent.launcher.spawning import spawn
from tests.support.shell import PYTHON
from tests.support.tiers import linux_only
from tests.support.waiting import PATIENCE_S, until, wait_for

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


def detached_sleepers(sleepers: Sleepers) -> str:
    """Return a script that starts five sleepers: as a child, in a new session, by double fork and without
    environment.
    """
    sleeper = sleepers.sleeper()
    if sys.platform != "linux":  # There is no setsid command, and an orphan is found only by session or environment.
        daemon = sleeper.replace("import time;", "import os, time; os.setsid();")
        return f"{sleeper} & {daemon} & ({daemon} &) ; (env -i {sleeper} &) ; ( ({sleeper} &) &) ; "
    return f"{sleeper} & setsid {sleeper} & (setsid {sleeper} &) ; (env -i setsid {sleeper} &) ; (({sleeper} &) &) ; "


DETACHED_COUNT = 5


@pytest.mark.any_user
async def test_an_exit_reports_the_status_and_the_last_line_of_stderr(tmp_path: Path) -> None:
    async with running_launcher() as link:
        child = await spawn(link, tmp_path, "echo out; echo first >&2; echo '  why ' >&2; echo >&2; exit 7")
        assert await child.wait() == ProcessExit(7, "why")
    lines = [json.loads(line) for line in (tmp_path / "output.jsonl").read_text().splitlines()]
    assert [line["text"] for line in lines if line["stream"] == "stdout"] == ["out"]
    assert [line["text"] for line in lines if line["stream"] == "stderr"] == ["first", "  why ", ""]


@pytest.mark.any_user
async def test_death_by_signal_is_reported_as_a_negative_status(tmp_path: Path) -> None:
    async with running_launcher() as link:
        child = await spawn(link, tmp_path, "kill -KILL $$")
        assert (await child.wait()).status == -signal.SIGKILL


@pytest.mark.any_user
async def test_tasks_start_with_default_signals_and_their_own_session(tmp_path: Path) -> None:
    program = "import signal, os; print(signal.getsignal(15) == signal.SIG_DFL, os.getsid(0) == os.getpid())"
    async with running_launcher() as link:
        await (await spawn(link, tmp_path, f"exec {PYTHON} -S -E -c '{program}'")).wait()
    # The launcher ignores SIGTERM; a task that inherited that could not be stopped.
    assert json.loads((tmp_path / "output.jsonl").read_text())["text"] == "True True"


@pytest.mark.any_user
async def test_a_task_does_not_inherit_the_output_pipes_of_a_container(tmp_path: Path) -> None:
    program = "import os; print([n for n in range(3, 64) if os.path.exists(f'/dev/fd/{n}')])"
    ends = (*os.pipe(), *os.pipe())
    async with running_launcher() as link:
        await link.record("container", str(tmp_path), (ends[0], ends[2]))
        await (await spawn(link, tmp_path, f"exec {PYTHON} -S -E -c {shlex.quote(program)}")).wait()
    for descriptor in ends:
        os.close(descriptor)
    assert json.loads((tmp_path / "output.jsonl").read_text())["text"] == "[]"


INHERITED = """
import os, signal, sys, tempfile, trio
sys.path.insert(0, sys.argv[1])
for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGUSR1):
    signal.signal(number, signal.SIG_IGN)
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM, signal.SIGCHLD})
from swarmtui.agent.launcher.client import start_launcher
link = start_launcher("test")
async def lost():
    pass
async def main():
    async with trio.open_nursery() as nursery:
        await nursery.start(link.run, lost)
        env = {"EURO": chr(0x20AC), "BYTE": chr(0xDCFF)}
        child = await link.spawn("t", ["/bin/sh", "-c", sys.argv[3], chr(0x20AC)], env, sys.argv[2], sys.argv[2])
        with trio.fail_after(10):
            await child.wait()
        nursery.cancel_scope.cancel()
trio.run(main)
"""


def run_inherited(directory: Path, program: str, **environment: str) -> None:
    """Run a task under a node that inherited ignored and blocked signals."""
    command = [sys.executable, "-c", INHERITED, str(ROOT), str(directory), program]
    subprocess.run(command, env={**os.environ, **environment}, check=True, timeout=30)


@linux_only("/proc")
def test_a_task_ignores_and_blocks_no_signal_whatever_its_node_inherited(tmp_path: Path) -> None:
    run_inherited(tmp_path, "exec grep -E '^Sig(Blk|Ign)' /proc/self/status")
    output = [json.loads(line)["text"].split() for line in (tmp_path / "output.jsonl").read_text().splitlines()]
    assert [(name, int(signals, 16)) for name, signals in output] == [("SigBlk:", 0), ("SigIgn:", 0)]


@pytest.mark.parametrize(
    "locale", [{"PYTHONUTF8": "0", "LC_ALL": "POSIX", "PYTHONCOERCECLOCALE": "0"}, {"PYTHONUTF8": "1", "LC_ALL": "C"}]
)
def test_a_task_is_given_the_same_bytes_in_every_locale(tmp_path: Path, locale: dict[str, str]) -> None:
    directory = tmp_path / "straße"
    directory.mkdir()
    run_inherited(directory, 'printf "%s|%s|%s" "$0" "$EURO" "$BYTE" > bytes', **locale)
    assert (directory / "bytes").read_bytes() == "€|€|".encode() + b"\xff"


@pytest.mark.any_user
async def test_leftover_processes_are_killed_before_the_exit_is_reported(tmp_path: Path, sleepers: Sleepers) -> None:
    async with running_launcher() as link:
        child = await spawn(
            link, tmp_path, detached_sleepers(sleepers) + f"while [ ! -e {tmp_path}/go ]; do sleep 0.01; done; exit 0"
        )
        await until(lambda: len(sleepers.pids()) == DETACHED_COUNT, "all of them to run")
        (tmp_path / "go").touch()
        assert (await child.wait()).status == 0
        assert sleepers.pids() == []


@pytest.mark.any_user
@linux_only("the setsid command")
async def test_a_program_that_daemonizes_gets_a_hint_in_its_exit_reason(tmp_path: Path, sleepers: Sleepers) -> None:
    daemon = f"setsid {sleepers.sleeper()} </dev/null >/dev/null 2>&1 & "
    async with running_launcher() as link:
        child = await spawn(link, tmp_path, daemon + f"while [ ! -e {tmp_path}/go ]; do sleep 0.01; done; exit 0")
        await until(lambda: bool(sleepers.pids()), "the daemon to run")
        (pid,) = sleepers.pids()
        (tmp_path / "go").touch()
        assert (await child.wait()).reason == (
            f"process {pid} went into the background and stopped with the task; run the program in the foreground"
        )
        (tmp_path / "b").mkdir()
        child = await spawn(link, tmp_path / "b", "sleep 600 & exit 0", "task2")  # A background job is not a daemon.
        assert (await child.wait()).reason == ""


async def test_the_end_of_one_task_leaves_the_children_of_another_alone(tmp_path: Path, sleepers: Sleepers) -> None:
    other = Sleepers()
    (tmp_path / "a").mkdir()
    (tmp_path / "b").mkdir()
    try:
        async with running_launcher() as link:
            # The other task starts first, so that an unmarked orphan could belong to it.
            await spawn(link, tmp_path / "b", detached_sleepers(other) + "wait; sleep 600", "task2")
            await until(lambda: len(other.pids()) == DETACHED_COUNT, "the other's processes to run")
            go = tmp_path / "go"
            child = await spawn(
                link, tmp_path / "a", detached_sleepers(sleepers) + f"while [ ! -e {go} ]; do sleep 0.01; done", "task1"
            )
            await until(lambda: len(sleepers.pids()) == DETACHED_COUNT, "its processes to run")
            go.touch()
            await child.wait()
            assert len(other.pids()) == DETACHED_COUNT
            assert len(sleepers.pids()) <= 1  # The orphan without an environment may be attributed to either task.
        wait_for(lambda: not sleepers.pids() + other.pids(), "the launcher's end to take all of them")
    finally:
        other.kill()


@pytest.mark.any_user
async def test_kill_reaches_the_whole_tree(tmp_path: Path, sleepers: Sleepers) -> None:
    async with running_launcher() as link:
        child = await spawn(link, tmp_path, detached_sleepers(sleepers) + "wait")
        await until(lambda: len(sleepers.pids()) == DETACHED_COUNT, "all of them to run")
        await link.kill("task1")
        assert (await child.wait()).status == -signal.SIGKILL
        assert sleepers.pids() == []


@pytest.mark.any_user
async def test_freeze_and_thaw_reach_the_whole_tree(tmp_path: Path, sleepers: Sleepers) -> None:
    def states() -> set[str]:
        return {psutil.Process(pid).status() for pid in sleepers.pids()}

    async with running_launcher() as link:
        child = await spawn(link, tmp_path, detached_sleepers(sleepers) + "wait")
        await until(lambda: len(sleepers.pids()) == DETACHED_COUNT, "all of them to run")
        await link.freeze("task1")
        await until(lambda: states() == {psutil.STATUS_STOPPED}, "all of them to stop")
        await link.thaw("task1")
        await until(lambda: states() == {psutil.STATUS_SLEEPING}, "all of them to go on")
        await link.freeze("task1")
        await link.kill("task1")
        await child.wait()
        assert sleepers.pids() == []


HOP = """
import os, sys, time
for _ in range(int(sys.argv[1])):
    os.fork()
end = time.monotonic() + 60  # whatever becomes of the test
while time.monotonic() < end:  # each keeps replacing itself by a child, so that no pid is ever old
    if os.fork():
        os._exit(0)
    if sys.argv[2] == "setsid":
        os.setsid()
    with open(sys.argv[3], "a") as trace:
        trace.write(".")
    time.sleep(0.003)
"""


class Hoppers:
    """Processes too short-lived for a scan to see. Each appends a dot to a file."""

    def __init__(self, directory: Path) -> None:
        self.trace = directory / "trace"
        self.program = directory / "hop.py"
        self.program.write_text(HOP)

    def argv(self, doublings: int, setsid: bool) -> list[str]:
        how = "setsid" if setsid else "stay"
        return [sys.executable, "-S", "-E", str(self.program), str(doublings), how, str(self.trace)]

    def count(self) -> int:
        return self.trace.stat().st_size if self.trace.exists() else 0

    def are_gone(self) -> bool:
        """Whether no dot is written for 0.2 s."""
        before = self.count()
        time.sleep(0.2)
        return self.count() == before


@pytest.mark.any_user
async def test_a_small_fork_bomb_is_killed_to_the_last_process(tmp_path: Path) -> None:
    hoppers = Hoppers(tmp_path)
    async with running_launcher() as link:
        env = {"SWARMTUI_TASK": "c/n/bomb"}
        child = await link.spawn("bomb", hoppers.argv(4, setsid=False), env, "/", str(tmp_path))
        with trio.fail_after(20):
            await child.wait()
        assert hoppers.are_gone()


@pytest.mark.any_user
async def test_a_failed_spawn_reports_the_step_that_failed(tmp_path: Path) -> None:
    async with running_launcher() as link:
        for argv, cwd, step in [
            (["/no/such/program"], "/", "exec"),
            (["/usr/bin/true"], "/no/such/directory", "chdir"),
            (["/bin/echo", "a\0b"], "/", "exec"),
        ]:
            with pytest.raises(LauncherRefused) as refused:
                await link.spawn("task1", argv, {}, cwd, str(tmp_path))
            assert refused.value.step == step
        with pytest.raises(LauncherRefused, match="is not running"):
            await link.signal("task1", 15)


@pytest.mark.any_user
def test_a_node_that_dies_with_an_unread_answer_is_no_error() -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs, launcher_program() as (command, descriptors):
        process = subprocess.Popen([*command, "test"], stdin=theirs, stderr=subprocess.PIPE, pass_fds=descriptors)
        ours.sendall(pack({"do": "nothing"}))
        assert ours.recv(1, socket.MSG_PEEK)
    assert process.communicate(timeout=30)[1] == b""


@pytest.mark.any_user
def test_bad_requests_are_answered_and_do_no_harm() -> None:
    ours, theirs = socket.socketpair()
    with ours:
        with theirs, launcher_program() as (command, descriptors):
            process = subprocess.Popen([*command, "test"], stdin=theirs.fileno(), pass_fds=descriptors)
        reader = LauncherFrameReader()

        def send_request(data: bytes) -> dict:
            ours.sendall(data)
            while True:
                for frame in reader.feed(ours.recv(65536)):
                    assert frame is not None
                    return frame

        def raw(data: bytes) -> bytes:
            return len(data).to_bytes(4, "big") + data

        assert "error" in send_request(raw(b"no json"))
        assert "error" in send_request(raw(b"[1]"))
        assert "error" in send_request(raw(b"[" * 100_000))
        whole = {"n": 1, "do": "spawn", "task": "t", "argv": ["/usr/bin/true"], "env": {}, "cwd": "/", "output": "/"}
        for request in [
            {"n": 1},
            {"n": 1, "do": ["spawn"]},
            {"n": 1, "do": "spawn"},
            {**whole, "argv": [1]},
            {**whole, "argv": []},
            {**whole, "env": {"a=b": "\0"}},
            {"n": 1, "do": "signal", "task": "t", "signal": "15"},
            {"n": 1, "do": "kill", "task": 5},
        ]:
            response = send_request(pack(request))
            assert response["n"] == 1, response
            assert response["error"], response
        ours.sendall((FRAME_BYTES_MAX + 1).to_bytes(4, "big"))
        assert ours.recv(100) == b""  # An oversized frame ends the connection and the launcher.
        assert process.wait(PATIENCE_S) == 0


@pytest.mark.any_user
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
async def test_a_launcher_ignores_sigterm_sigint_and_sighup(tmp_path: Path, number: signal.Signals) -> None:
    async with running_launcher() as link:
        await (await spawn(link, tmp_path, "exit 4")).wait()
        os.kill(link.pid, number)
        assert (await (await spawn(link, tmp_path, "exit 4")).wait()).status == 4


def test_killing_a_node_kills_all_its_processes(sleepers: Sleepers, start_node) -> None:
    node = start_node("c", detached_sleepers(sleepers) + "wait", detached_sleepers(sleepers) + "wait")
    wait_for(lambda: len(sleepers.pids()) == 2 * DETACHED_COUNT, "all of them to run")
    os.kill(node.pid, signal.SIGKILL)
    wait_for(lambda: not sleepers.pids(), "all of them to be gone")


@pytest.mark.any_user
def test_killing_a_node_kills_processes_that_are_stopped_or_ignore_signals(sleepers: Sleepers, start_node) -> None:
    node = start_node("c", f"trap '' TERM HUP INT; {detached_sleepers(sleepers)} wait")
    wait_for(lambda: len(sleepers.pids()) == DETACHED_COUNT, "all of them to run")
    for pid in sleepers.pids():
        os.kill(pid, signal.SIGSTOP)
    os.kill(node.pid, signal.SIGKILL)
    wait_for(lambda: not sleepers.pids(), "all of them to be gone")


@linux_only("a subreaper")
def test_killing_a_node_kills_processes_that_keep_changing_sessions(tmp_path: Path, start_node) -> None:
    hoppers = Hoppers(tmp_path)
    node = start_node("c", f"env -i {shlex.join(hoppers.argv(0, setsid=True))} & sleep 600")
    wait_for(lambda: hoppers.count() > 10, "it to hop")
    os.kill(node.pid, signal.SIGKILL)
    wait_for(lambda: is_gone(node.launcher), "the launcher to find nothing any more")
    assert hoppers.are_gone()


@pytest.mark.any_user
@linux_only("a subreaper")
def test_killing_a_paused_node_with_a_paused_launcher_kills_all_its_processes(sleepers: Sleepers, start_node) -> None:
    node = start_node("c", detached_sleepers(sleepers) + "wait")
    wait_for(lambda: len(sleepers.pids()) == DETACHED_COUNT, "all of them to run")
    for pid in (node.pid, node.launcher, *sleepers.pids()):
        os.kill(pid, signal.SIGSTOP)
    os.kill(node.pid, signal.SIGKILL)
    wait_for(lambda: not sleepers.pids(), "all of them to be gone")


@linux_only("the setsid command")
def test_when_launcher_and_node_are_killed_at_once_the_sweep_finds_the_rest(sleepers: Sleepers, start_node) -> None:
    cluster = "cluster" + secrets.token_hex(4)
    sleeper = sleepers.sleeper()
    node = start_node(cluster, f"setsid {sleeper} & (setsid {sleeper} &) ; exec {sleeper}")
    wait_for(lambda: len(sleepers.pids()) == 3, "all of them to run")
    os.kill(node.pid, signal.SIGSTOP)  # Keep the node from cleaning up in between.
    os.kill(node.launcher, signal.SIGKILL)
    os.kill(node.pid, signal.SIGKILL)
    wait_for(lambda: len(sleepers.pids()) == 2, "the kernel to kill the first process")
    assert find_marked(cluster, "another node") == []
    assert find_marked("another cluster") == []
    assert sorted(process.pid for process in find_marked(cluster, "node")) == sorted(sleepers.pids())
    assert len(kill_marked_blocking(cluster)) == 2
    assert sleepers.pids() == []


WIPED = """
import ctypes, os, sys, time
start = int(open("/proc/self/stat").read().rpartition(")")[2].split()[47])
end = int(open("/proc/self/stat").read().rpartition(")")[2].split()[48])
ctypes.memset(start, 0, end - start)
if os.fork():
    os._exit(0)
time.sleep(600)
"""


def environment_of(pid: int) -> bytes | None:
    try:
        return Path(f"/proc/{pid}/environ").read_bytes().strip(b"\0")
    except OSError:
        return None


@pytest.mark.skipif(sys.platform != "linux", reason="labels are Linux's")
def test_the_sweep_finds_processes_that_overwrote_their_environment(sleepers: Sleepers, start_node) -> None:
    """nginx, PostgreSQL and other callers of setproctitle do this."""
    cluster = "cluster" + secrets.token_hex(4)
    wiped = f"{PYTHON} -S -E -c {shlex.quote(WIPED)} {sleepers.token}"
    node = start_node(cluster, f"{wiped}; setsid {wiped}; exec sleep 600")
    wait_for(lambda: [environment_of(pid) for pid in sleepers.pids()] == [b"", b""], "both to run and have none left")
    os.kill(node.pid, signal.SIGSTOP)
    os.kill(node.launcher, signal.SIGKILL)
    os.kill(node.pid, signal.SIGKILL)
    assert find_marked(cluster, "another node") == []
    assert find_marked("another cluster") == []
    wait_for(lambda: len(find_marked(cluster, "node")) == 2, "the first process to be gone")
    assert len(kill_marked_blocking(cluster)) == 2
    assert sleepers.pids() == []


@pytest.mark.any_user
def test_a_reused_pid_is_not_signalled() -> None:
    """A process with another start time is a different process, so neither it nor its group is signalled."""
    with subprocess.Popen(["/bin/sleep", "600"], process_group=0) as stranger:
        seen = read_process(stranger.pid)
        assert seen is not None
        seen.start -= 1
        kill([seen], os.getpgrp())
        send_signal([seen], signal.SIGKILL)
        with pytest.raises(subprocess.TimeoutExpired):
            stranger.wait(0.1)
        seen.start += 1
        kill([seen], os.getpgrp())
        assert stranger.wait(PATIENCE_S) == -signal.SIGKILL


@linux_only("a subreaper")
async def test_a_killed_launcher_loses_its_tasks_is_swept_and_replaced(tmp_path: Path, sleepers: Sleepers) -> None:
    cluster = "cluster" + secrets.token_hex(4)
    lost: list[list[int]] = []

    async def on_lost() -> None:
        assert sleepers.pids() == []  # The node had adopted and killed them.
        lost.append(await kill_marked(cluster))

    async with running_launcher(on_lost) as link:
        first = link.pid
        child = await spawn(link, tmp_path, detached_sleepers(sleepers) + "wait", cluster=cluster)
        await until(lambda: len(sleepers.pids()) == DETACHED_COUNT, "all of them to run")
        os.kill(first, signal.SIGKILL)
        ended = await child.wait()
        assert ended.lost
        assert sleepers.pids() == []
        assert lost == [[]]
        assert (await (await spawn(link, tmp_path, "exit 5", cluster=cluster)).wait()).status == 5
        assert link.pid != first


@pytest.mark.any_user
@linux_only("a launcher without psutil")
async def test_a_launcher_has_one_thread_and_uses_under_20_mb(tmp_path: Path) -> None:
    async with running_launcher() as link:
        await (await spawn(link, tmp_path, "true")).wait()
        assert psutil.Process(link.pid).memory_info().rss < 20 * 1024 * 1024
        assert psutil.Process(link.pid).num_threads() == 1


NO_SCAN = """
import os, sys, time
from swarmtui.agent.launcher import trees
from swarmtui.platforms.parenthood import become_subreaper
become_subreaper()
for number in range(3):
    if os.fork() == 0:
        os.setsid()
        if os.fork():
            os._exit(0)  # the sleeper is an orphan in a group of another's
        os.execv("/bin/sleep", ["sleep", "600"])
trees.scan = trees.pids = None  # a look at the whole table would fail
trees.KILL_CHILDREN_S = 15  # on a busy machine
trees.kill_all(os.getpid())
try:
    os.waitpid(-1, os.WNOHANG)
except ChildProcessError:
    print("no child is left")
"""


@pytest.mark.any_user
@pytest.mark.skipif(sys.platform != "linux", reason="the kernel lists children on Linux only")
def test_kill_all_does_not_scan_the_process_table() -> None:
    """A full scan would take CPU time from the election that the node's death causes."""
    output = subprocess.run([sys.executable, "-c", NO_SCAN], capture_output=True, text=True, timeout=20)
    assert output.stdout == "no child is left\n", output.stderr
