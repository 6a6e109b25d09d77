"""Helpers for the agent's tests: finding processes by a token, and a node to kill."""

import json
import secrets
import subprocess
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import psutil
import trio

from swarmtui.agent.launcher.client import LauncherLink, start_launcher
from tests.support.shell import PYTHON
from tests.support.waiting import wait_for

ROOT = Path(__file__).parents[2]


@asynccontextmanager
async def running_launcher(
    on_lost: Callable[[], Awaitable[None]] = trio.lowlevel.checkpoint,
) -> AsyncIterator[LauncherLink]:
    link = start_launcher("test")
    async with trio.open_nursery() as nursery:
        await nursery.start(link.run, on_lost)
        yield link
        nursery.cancel_scope.cancel()


class Sleepers:
    """All processes that have `token` among their arguments, whatever their parent or session."""

    def __init__(self) -> None:
        self.token = "herd" + secrets.token_hex(6)

    def sleeper(self) -> str:
        """Return a shell command that sleeps for a long time and has the token."""
        return f"{PYTHON} -S -E -c 'import time; time.sleep(600)' {self.token}"

    def pids(self) -> list[int]:
        found = []
        for process in psutil.process_iter():
            try:
                if self.token in process.cmdline() and process.status() != psutil.STATUS_ZOMBIE:
                    found.append(process.pid)
            except psutil.Error:
                continue
        return found

    def kill(self) -> None:
        for pid in self.pids():
            try:
                psutil.Process(pid).kill()
            except psutil.NoSuchProcess:
                continue


NODE = """
import sys, os, json, tempfile, trio
sys.path.insert(0, sys.argv[1])
from swarmtui.agent.launcher.client import start_launcher
link = start_launcher("victim")
async def main():
    async def lost():
        print("LOST", flush=True)
    async with trio.open_nursery() as nursery:
        await nursery.start(link.run, lost)
        for number, program in enumerate(sys.argv[3:]):
            env = {"PATH": os.environ["PATH"], "SWARMTUI_TASK": f"{sys.argv[2]}/node/task{number}"}
            await link.spawn(f"task{number}", ["/bin/sh", "-c", program], env, "/", tempfile.mkdtemp())
        print(json.dumps({"node": os.getpid(), "launcher": link.pid}), flush=True)
        await trio.sleep_forever()
trio.run(main)
"""


class NodeProcess:
    """A process that runs tasks through a launcher, as a node does, for a test to kill."""

    def __init__(self, cluster_id: str, programs: tuple[str, ...]) -> None:
        command = [sys.executable, "-c", NODE, str(ROOT), cluster_id, *programs]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        assert self.process.stdout is not None
        output = json.loads(self.process.stdout.readline())
        self.pid, self.launcher = int(output["node"]), int(output["launcher"])
        self._launcher = psutil.Process(self.launcher)

    def end(self) -> None:
        """Kill the node, and fail if its launcher does not exit. The launcher is killed in any case."""
        self.process.kill()
        self.process.wait()
        assert self.process.stdout is not None
        self.process.stdout.close()
        try:
            wait_for(lambda: is_gone(self.launcher), "the launcher to end")
        finally:
            with suppress(psutil.NoSuchProcess):
                self._launcher.kill()


def is_gone(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True
