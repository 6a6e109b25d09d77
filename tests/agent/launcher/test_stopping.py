"""Stopping real processes. As in Docker, only the main process gets the stop signal, unless it dies of it."""

import shlex
import signal
from pathlib import Path

import pytest
import trio

from swarmtui.agent.launcher.client import LauncherLink
from tests.agent.helpers import Sleepers
from tests.agent.processes.helpers import executor, shell, stored_output
from tests.support.waiting import FOREVER_S, PATIENCE_S, until

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]

WORKER = "trap 'echo worker told; exit' TERM; echo up; while :; do sleep 0.01; done"


async def test_only_the_main_process_gets_the_stop_signal(tmp_path: Path) -> None:
    """A server must be able to let its workers finish their requests before it stops them itself."""
    master = f"trap 'sleep 0.2; echo master done; exit 0' TERM; ({WORKER}) & while :; do sleep 0.01; done"
    async with executor(tmp_path) as runner:
        workload = await runner.prepare(shell(master), {})
        await workload.start()
        await until(lambda: "up" in stored_output(tmp_path), "the worker to run")
        await workload.stop()
        assert (await workload.wait()).code == 0
    assert "master done" in stored_output(tmp_path)
    assert "worker told" not in stored_output(tmp_path)


@pytest.mark.parametrize("program", ["{}; echo never", "({}) & wait", "({}); true"])
async def test_a_shells_command_is_stopped_gracefully(program: str, tmp_path: Path) -> None:
    """The shell dies of the signal at once. Its command then gets the signal and the grace period."""
    async with executor(tmp_path) as runner:
        worker = "sh -c \"trap 'sleep 0.2; echo saved; exit' TERM; echo up; while :; do sleep 0.01; done\""
        workload = await runner.prepare(shell(program.format(worker), grace_s=FOREVER_S), {})
        await workload.start()
        await until(lambda: "up" in stored_output(tmp_path), "it to run")
        with trio.fail_after(PATIENCE_S):
            await workload.stop()
        assert (await workload.wait()).code == 128 + signal.SIGTERM
    assert "saved" in stored_output(tmp_path)
    assert "never" not in stored_output(tmp_path)


async def test_a_shells_orphans_are_killed_after_the_grace_period(
    tmp_path: Path, sleepers: Sleepers, monkeypatch
) -> None:
    signals = []
    send_signal = LauncherLink.signal

    async def record_signal(link: LauncherLink, task_id: str, number: int, grace_s: float = 0.0) -> None:
        signals.append((number, grace_s))
        await send_signal(link, task_id, number, grace_s)

    monkeypatch.setattr(LauncherLink, "signal", record_signal)
    async with executor(tmp_path) as runner:
        script = f"trap '' TERM; echo up; {sleepers.sleeper()}"
        deaf = f"sh -c {shlex.quote(script)}; true"
        workload = await runner.prepare(shell(deaf, grace_s=0.3), {})
        await workload.start()
        await until(lambda: "up" in stored_output(tmp_path) and sleepers.pids(), "it to run")
        with trio.fail_after(PATIENCE_S):
            await workload.stop()
        await workload.wait()
        assert sleepers.pids() == []
    assert (signal.SIGTERM, 0.3) in signals, "the task's own grace period applied, not the default"
