"""A write that has to wait for a leader shows a notification immediately."""

import asyncio

import pytest

from swarmtui.interpreter.answer import Answer

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("killed", "line", "waits"), [(3, "kv put a b", True), (0, "kv put a b", False), (3, "heal", False)]
)
def test_only_a_write_without_a_leader_shows_the_waiting_notification(ui, killed, line, waits):
    async def scene(app, cluster, pilot):
        sent, answered = asyncio.Event(), asyncio.Event()

        async def run(words):
            sent.set()
            await answered.wait()
            return Answer(0)

        def notices():
            return [notice.message for notice in app._notifications]

        for number in range(1, killed + 1):
            cluster.apply_command("kill", f"n{number}")
        cluster.step(2)
        cluster.run = run
        await pilot.press(":")
        app.focused.value = line
        await pilot.press("enter")
        await asyncio.wait_for(sent.wait(), 30)
        await pilot.pause()
        assert notices() == (["waiting for a leader…"] if waits else [])
        answered.set()
        await pilot.pause()
        assert notices() == []

    ui(scene, toasts=True)
