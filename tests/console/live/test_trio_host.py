"""Tests trio as a guest on asyncio: calls, errors and shutdown."""

import asyncio
from typing import Any

import pytest
import trio
import trio.lowlevel

from swarmtui.console.live import trio_host
from swarmtui.console.live.trio_host import TrioHost, TrioStopped


def run_with_host(scene: Any) -> list[BaseException | None]:
    """Run `scene(host)` in asyncio with a new host, and return the arguments of its `ended` callback."""
    endings: list[BaseException | None] = []

    async def main() -> None:
        host = TrioHost(endings.append)
        try:
            await scene(host)
        finally:
            await host.stop()

    asyncio.run(main())
    return endings


def test_trio_runs_beside_asyncio_and_cleans_up_when_stopped() -> None:
    said: list[str] = []

    async def scene(host: TrioHost) -> None:
        begun = asyncio.Event()

        async def main() -> None:
            try:
                begun.set()
                await trio.sleep_forever()
            finally:
                with trio.CancelScope(shield=True):
                    await trio.sleep(0.01)
                said.append("cleaned up")

        host.start(main)
        await begun.wait()
        await host.stop()
        said.append("stopped")

    assert run_with_host(scene) == [None]
    assert said == ["cleaned up", "stopped"]


def test_a_call_returns_values_and_raises_errors() -> None:
    async def scene(host: TrioHost) -> None:
        host.start(trio.sleep_forever)

        async def seven() -> int:
            await trio.lowlevel.checkpoint()
            return 7

        async def fail() -> int:
            await trio.lowlevel.checkpoint()
            raise ValueError("no")

        assert await host.call(seven) == 7
        with pytest.raises(ValueError, match="no"):
            await host.call(fail)
        assert await host.call(seven) == 7  # a failed call does not end the run

    assert run_with_host(scene) == [None]


def test_calls_run_concurrently() -> None:
    async def scene(host: TrioHost) -> None:
        host.start(trio.sleep_forever)
        opened = trio.Event()

        async def wait() -> str:
            await opened.wait()
            return "waited"

        async def open_it() -> str:
            opened.set()
            return "opened"

        assert await asyncio.gather(host.call(wait), host.call(open_it)) == ["waited", "opened"]

    run_with_host(scene)


def test_a_crash_in_trio_is_reported_and_later_calls_are_refused() -> None:
    async def scene(host: TrioHost) -> None:
        async def main() -> None:
            raise ConnectionError("gone")

        host.start(main)
        assert host._done is not None
        await host._done
        with pytest.raises(TrioStopped):
            await host.call(trio.sleep_forever)

    (error,) = run_with_host(scene)
    assert isinstance(error, BaseExceptionGroup)
    assert error.subgroup(ConnectionError) is not None


def has_ended(host: TrioHost) -> bool:
    return host._done is not None and host._done.done()


def test_a_pending_call_fails_when_the_host_stops() -> None:
    async def scene(host: TrioHost) -> None:
        host.start(trio.sleep_forever)
        question = asyncio.ensure_future(host.call(trio.sleep_forever))
        await asyncio.sleep(0)
        await host.stop()
        with pytest.raises(TrioStopped):
            await question

    assert run_with_host(scene) == [None]


def test_a_stuck_shielded_task_does_not_block_stop(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trio_host, "STOP_SECONDS", 0.05)

    async def scene(host: TrioHost) -> None:
        release = trio.Event()
        begun = asyncio.Event()

        async def main() -> None:
            begun.set()
            with trio.CancelScope(shield=True):
                await release.wait()

        host.start(main)
        await begun.wait()
        await host.stop()  # returns although trio still runs
        assert not has_ended(host)
        release.set()
        assert host._done is not None
        await host._done

    run_with_host(scene)
