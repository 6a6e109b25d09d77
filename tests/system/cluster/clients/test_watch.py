"""A watch delivers every change in order, even if its manager is cut off and comes back."""

import pytest
import trio

import swarmtui

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]

KEYS = 100


def test_a_watch_misses_no_change_when_its_leader_is_cut_off(cluster):
    cluster.up(managers=3)

    async def watch(client: swarmtui.Cluster) -> None:
        told: list[tuple[str, int, bool]] = []

        async def hear() -> None:
            async for change in client.kv.watch("q/"):
                told.append((change.key, change.version, change.missed))  # noqa: PERF401 - what was told by now is looked at

        async def until_told(last: tuple[str, int, bool]) -> None:
            with trio.fail_after(30):
                while told[-1] != last:
                    await trio.sleep(0.02)

        async def write(begin: int, end: int) -> list[tuple[str, int, bool]]:
            return [(f"q/{number}", await client.kv.put(f"q/{number}", ""), False) for number in range(begin, end)]

        async with trio.open_nursery() as nursery:
            nursery.start_soon(hear)
            while not told:  # until the watch has started
                await client.kv.put("q/begin", "")
                await trio.sleep(0.05)
            expected = await write(0, 3)
            leader = (await client.status()).leader
            assert leader is not None
            await client.host.partition([[leader]])
            expected += await write(3, KEYS)
            await until_told(expected[-1])
            await client.host.heal()
            expected += await write(KEYS, KEYS + 3)
            await until_told(expected[-1])
            nursery.cancel_scope.cancel()
        assert [change for change in told if change[0] != "q/begin"] == expected

    cluster.ask(watch)
