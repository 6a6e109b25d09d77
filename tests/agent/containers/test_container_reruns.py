"""A container that has finished is not started again, whatever happens to the connection to its real engine."""

import time
from pathlib import Path

import pytest
import trio

from swarmtui.agent.task.executor import ignore_progress
from swarmtui.engine.api import Engine, EngineAway
from swarmtui.objects.specs import Mount
from swarmtui.objects.states import MountType
from tests.agent.containers.helpers import container, executor
from tests.support.real_engine.container_engine import OwnEngine, why_unavailable

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
]


@pytest.mark.parametrize("lost", ["start", "wait", "received_signals"])
async def test_a_migration_runs_once_with_a_late_engine_clock_and_a_lost_answer(
    tmp_path: Path,
    engine: OwnEngine,
    monkeypatch: pytest.MonkeyPatch,
    lost: str,
) -> None:
    request, now = getattr(Engine, lost), time.time

    async def lose_answer(self: Engine, id: str, *more: str) -> None:
        monkeypatch.setattr(Engine, lost, request)
        await request(self, id, *more)
        await self.wait(id)
        raise EngineAway("connection reset")

    monkeypatch.setattr(Engine, lost, lose_answer)
    monkeypatch.setattr(time, "time", lambda: now() + 300)
    task = container("echo ran >> /out/log", mounts=(Mount(MountType.BIND, "out", "/out"),))
    async with executor(tmp_path, engine) as runner:
        workload = await runner.prepare(task, {}, ignore_progress)
        with trio.fail_after(50):
            await workload.start()
            assert (await workload.wait()).code == 0
    assert (tmp_path / "out" / "log").read_text() == "ran\n"
