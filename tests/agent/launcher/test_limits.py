"""Running out of processes or descriptors kills only the task responsible, and never the launcher.

The tests run a node as a dedicated user with a low process limit, or patch system calls to fail.
"""

import errno
import json
import os
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest
import trio

from swarmtui.agent.launcher import client as launcher_module
from swarmtui.agent.launcher import spawn as launcher_spawn
from swarmtui.agent.launcher import trees
from swarmtui.agent.launcher.shortage import RETRY_INTERVAL_S, SUSPECT_THREADS_MIN, Shortage, is_fork_bomb
from swarmtui.util.descriptors import PREFERRED_LIMIT
from tests.agent.helpers import ROOT, running_launcher
from tests.agent.launcher.spawning import spawn
from tests.support.waiting import PATIENCE_S

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

PROCESSES_MAX = 500
OWN_USER = 200_000  # plus the test's PID, so that no other process counts against the limit

NODE = """
import json, os, sys, time, trio
sys.path.insert(0, sys.argv[1])
from swarmtui.agent.launcher.client import LauncherRefused, start_launcher
link = start_launcher("few")
async def nothing(): ...
def start(task, *argv):
    os.makedirs(task, exist_ok=True)
    return link.spawn(task, list(argv), {"SWARMTUI_TASK": "c/n/" + task}, "/", os.path.abspath(task))
BOMB = '''
import os, sys, threading, time
end = time.monotonic() + 60  # whatever becomes of the test
more = os.fork if sys.argv[1] == "processes" else lambda: threading.Thread(target=time.sleep, args=(60,)).start()
while time.monotonic() < end:
    try:
        more()
    except (OSError, RuntimeError):
        time.sleep(0.05)
'''
async def main():
    async with trio.open_nursery() as nursery:
        await nursery.start(link.run, nothing)
        await start("quiet", "/bin/sleep", "600")
        bomb = await start("bomb", sys.executable, "-S", "-E", "-c", BOMB, sys.argv[2])
        refused = ""
        while not refused:
            try:
                await (await start("probe", "/usr/bin/true")).wait()
            except LauncherRefused as error:
                refused = error.step, error.number
        how = await bomb.wait()
        after = await (await start("after", "/usr/bin/true")).wait()
        said = {"refused": refused, "reason": how.reason, "status": how.status, "after": after.status}
        print(json.dumps({**said, "running": sorted(link.running)}), flush=True)
        nursery.cancel_scope.cancel()
trio.run(main)
"""


@pytest.fixture
def own_directory() -> Iterator[Path]:
    """A directory that another user can access, unlike pytest's `tmp_path`."""
    directory = Path(tempfile.mkdtemp(prefix="swarmtui-test-"))
    os.chmod(directory, 0o755)
    yield directory
    shutil.rmtree(directory, ignore_errors=True)


def as_own_user(directory: Path, *rights: str) -> list[str]:
    """Return a command prefix that switches to a dedicated user, who is made the owner of `directory`.

    The user can read everything, because the interpreter may be in root's home, and also has the capabilities `rights`.
    """
    user = str(OWN_USER + os.getpid())
    os.chown(directory, int(user), int(user))
    capabilities = ",".join(f"+{right}" for right in ("dac_override", "dac_read_search", *rights))
    return [
        *("setpriv", "--reuid", user, "--regid", user, "--clear-groups"),
        *("--inh-caps", capabilities, "--ambient-caps", capabilities),
    ]


only_root = pytest.mark.skipif(
    sys.platform != "linux" or os.getuid() != 0 or not shutil.which("setpriv"), reason="only root can be another user"
)


@only_root
@pytest.mark.parametrize("what", ["processes", "threads"])
def test_a_fork_bomb_is_killed_and_other_tasks_survive(what: str, own_directory: Path) -> None:
    process = subprocess.run(
        [*as_own_user(own_directory), sys.executable, "-c", NODE, str(ROOT), what],
        cwd=own_directory,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NPROC, (PROCESSES_MAX, PROCESSES_MAX)),
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert process.stdout, process.stderr
    result = json.loads(process.stdout)
    assert result["refused"] == ["fork", errno.EAGAIN]
    assert (result["status"], result["after"], result["running"]) == (-9, 0, ["quiet"])
    assert "processes and threads in a minute and reached the system limit" in result["reason"]


def refuse(number: int) -> Callable[..., int]:
    def refused(*_: object) -> int:
        raise OSError(number, os.strerror(number))

    return refused


@pytest.mark.any_user
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells when threads began")
def test_only_recently_started_processes_and_threads_are_counted(monkeypatch: pytest.MonkeyPatch) -> None:
    """An old server with many processes or threads is not blamed for what a new task started."""
    now, old, done = 10**15, 10**14, threading.Event()
    for _ in range(60):
        threading.Thread(target=done.wait, daemon=True).start()
    me = trees.read_process(os.getpid())
    assert me is not None
    row = trees.Process
    table = trees.ProcessTable()
    table.update({10 + n: row(10 + n, 1, 10, 10, old, False) for n in range(200)})
    table.update({500 + n: row(500 + n, 1, 500, 500, now - n, False, 2) for n in range(150)})
    table[700] = row(700, 1, 700, 700, old, False, 300)
    monkeypatch.setattr(trees, "scan", lambda: table)
    roots = [trees.RootProcess(pid, str(pid), 0) for pid in (10, 500, 700)]
    assert trees.count_new_threads(roots, 1, 60) == {10: 0, 500: 300, 700: 0}
    newest = me.start + 100 * 3600 * 24  # a day later, when these threads are old
    assert trees._count_threads_since(row(me.pid, 1, 1, 1, 0, False, 61), newest) == 0
    assert trees._count_threads_since(row(me.pid, 1, 1, 1, 0, False, 61), me.start) >= 61
    done.set()


@pytest.mark.any_user
def test_a_larger_task_is_killed_sooner_in_a_process_shortage(monkeypatch: pytest.MonkeyPatch) -> None:
    shortage = Shortage()
    assert shortage.check(10.0) == 0
    monkeypatch.setattr(os, "fork", refuse(errno.EAGAIN))
    assert [shortage.check(now) for now in (20.0, 21.0, 25.0)] == [0, 1.0, 5.0]
    assert shortage.check_at == 25.0 + RETRY_INTERVAL_S
    monkeypatch.setattr(os, "fork", refuse(errno.ENOMEM))  # ENOMEM is not a process shortage.
    assert shortage.check(26.0) == 0
    assert not is_fork_bomb(SUSPECT_THREADS_MIN - 1, 1e9)
    assert [is_fork_bomb(5000, 0.1), is_fork_bomb(200, 4), is_fork_bomb(200, 6)] == [False, False, True]


@pytest.mark.any_user
@pytest.mark.parametrize("call", ["fork", "pipe"])
def test_a_failed_spawn_leaks_no_descriptor(call: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, call, refuse(errno.EAGAIN))
    before = os.listdir("/dev/fd")
    for _ in range(3):
        with pytest.raises((launcher_spawn.SpawnFailed, OSError)) as refused:
            launcher_spawn.spawn(["/usr/bin/true"], {}, "/", 1, 2)
        if call == "fork":
            assert (refused.value.step, refused.value.number) == ("fork", errno.EAGAIN)
    assert os.listdir("/dev/fd") == before


@pytest.mark.any_user
async def test_tasks_have_the_users_own_limit_of_open_files(tmp_path: Path) -> None:
    """Only the launcher raises its limit, because it needs three descriptors per task."""
    given, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (600, most))
    try:
        async with running_launcher() as link:
            await (await spawn(link, tmp_path, "ulimit -Sn; ulimit -Hn")).wait()
            if sys.platform == "linux":
                assert psutil.Process(link.pid).rlimit(psutil.RLIMIT_NOFILE) == (min(most, PREFERRED_LIMIT), most)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (given, most))
    result = [json.loads(line)["text"] for line in (tmp_path / "output.jsonl").read_text().splitlines()]
    assert result == ["600", str(most)]


SUDO = """
import os, sys, time
os.setresgid(0, 0, 0)
os.setresuid(0, 0, 0)
print("root now", flush=True)
time.sleep(60)
"""


@only_root
async def test_a_task_that_became_root_is_reported_as_unkillable(own_directory: Path) -> None:
    """The launcher runs as an ordinary user, and cannot signal a task that became root, as with sudo."""
    node = [*as_own_user(own_directory, "setuid", "setgid"), sys.executable, "-c", BEYOND, str(ROOT), SUDO]
    process = await trio.run_process(node, cwd=own_directory, capture_stdout=True, capture_stderr=True, check=False)
    assert process.stdout, process.stderr.decode()
    result = json.loads(process.stdout)
    pid = result["pid"]
    try:
        assert result["reason"] == (
            f"process {pid} runs as another user now (sudo?) and cannot be killed by swarmtui; run: sudo kill {pid}"
        )
        assert result["next"] == [0, ""]  # The next task is not blamed for the survivor.
        assert f"launcher: process {pid} runs as another user" in process.stderr.decode()
    finally:
        os.kill(pid, 9)


BEYOND = """
import json, os, sys, trio
sys.path.insert(0, sys.argv[1])
from swarmtui.agent.launcher.client import start_launcher
link = start_launcher("beyond")
async def nothing(): ...
async def main():
    async with trio.open_nursery() as nursery:
        await nursery.start(link.run, nothing)
        start = lambda task, *argv: link.spawn(task, list(argv), {"SWARMTUI_TASK": "c/n/" + task}, "/", os.getcwd())
        child = await start("sudo", sys.executable, "-S", "-E", "-c", sys.argv[2])
        while not os.path.exists("output.jsonl"):
            await trio.sleep(0.01)
        await link.kill("sudo")
        with trio.fail_after(10):
            how = await child.wait()
            after = await (await start("next", "/usr/bin/true")).wait()
        print(json.dumps({"reason": how.reason, "pid": child.pid, "next": [after.status, after.reason]}), flush=True)
        nursery.cancel_scope.cancel()

trio.run(main)
"""


async def test_a_failed_launcher_restart_is_retried(tmp_path: Path, monkeypatch) -> None:
    """The launcher dies while the system is out of processes, and the node survives that."""
    start, refusals = launcher_module._start, [1, 2, 3]

    def flaky_start(node_name: str) -> tuple[subprocess.Popen[bytes], socket.socket]:
        if refusals:
            refusals.pop()
            raise BlockingIOError(errno.EAGAIN, "Resource temporarily unavailable")
        return start(node_name)

    async with running_launcher() as link:
        child = await spawn(link, tmp_path, "exec sleep 600")
        monkeypatch.setattr(launcher_module, "_start", flaky_start)
        os.kill(link.pid, signal.SIGKILL)
        assert (await child.wait()).lost
        with trio.fail_after(PATIENCE_S):
            assert (await (await spawn(link, tmp_path, "exit 4")).wait()).status == 4
        assert not refusals


async def test_a_launcher_works_and_restarts_after_its_package_is_removed(own_directory: Path) -> None:
    """Upgrading the package does not affect a running cluster, because the launcher's code was read at the start."""
    copy = own_directory / "swarmtui"
    shutil.copytree(ROOT / "swarmtui", copy, ignore=shutil.ignore_patterns("__pycache__", "console"))
    process = await trio.run_process(
        [sys.executable, "-c", REPLACED, str(own_directory)],
        cwd="/",
        capture_stdout=True,
        capture_stderr=True,
        check=False,
    )
    assert process.stdout.split() == [b"first", b"0", b"chdir", b"-15", b"3", b"oops", b"True", b"7"], (
        process.stderr.decode()
    )


REPLACED = """
import os, shutil, sys, tempfile, trio
sys.path.insert(0, sys.argv[1])
from swarmtui.agent.launcher.client import LauncherRefused, start_launcher
link = start_launcher("replaced")
async def nothing(): ...
async def main():
    async with trio.open_nursery() as nursery:
        await nursery.start(link.run, nothing)
        def start(task, program, cwd="/"):
            return link.spawn(task, ["/bin/sh", "-c", program], {}, cwd, tempfile.mkdtemp(dir=sys.argv[1]))
        print("first", (await (await start("first", "true")).wait()).status)
        shutil.rmtree(sys.argv[1] + "/swarmtui")
        try:
            await start("wrong", "true", "/no/such")
        except LauncherRefused as error:
            print(error.step)
        child = await start("stopped", "exec sleep 600")
        await link.freeze("stopped")
        await link.signal("stopped", 15, 1.0)
        await link.thaw("stopped")
        print((await child.wait()).status)
        how = await (await start("failed", "(sleep 600 &); printf '\\033[31moops' >&2; exit 3")).wait()
        print(how.status, how.last_line)
        child = await start("lost", "exec sleep 600")
        os.kill(link.pid, 9)
        print((await child.wait()).lost, (await (await start("again", "exit 7")).wait()).status)
        nursery.cancel_scope.cancel()
trio.run(main)
"""
