"""Health checks and shared networks, with a fake engine whose objects hang or vanish at the worst moment."""

from typing import Any

import trio
import trio.testing

from swarmtui.agent.containers.networks import _wait_for_peer
from swarmtui.agent.containers.probe import HUNG_CHECKS_MAX, _ContainerProbe
from swarmtui.engine.api import EngineRefused
from swarmtui.engine.labels import NODE


class HangingEngine:
    """Its health checks hang, and cannot be killed, until `is_restarted`. It has then forgotten them."""

    def __init__(self) -> None:
        self.started: list[str] = []
        self.is_restarted = False

    async def create_exec(self, container: str, argv: list[str], settings: Any = None) -> str:
        return "new" if self.is_restarted else f"old{len(self.started)}"

    async def start_exec(self, id: str) -> None:
        raise EngineRefused(500, "no shell")

    async def run_exec(self, id: str) -> str:
        self.started.append(id)
        if not self.is_restarted:
            await trio.sleep_forever()
        return ""

    async def exec_exit_code(self, id: str) -> int | None:
        if self.is_restarted and id != "new":
            raise EngineRefused(404, "no such exec instance")
        return 0 if self.is_restarted else None


async def test_hung_checks_are_limited_and_forgotten_with_the_engine(autojump_clock: trio.testing.MockClock) -> None:
    engine: Any = HangingEngine()
    probe = _ContainerProbe(engine, lambda: "db", ("check",))
    for _ in range(HUNG_CHECKS_MAX):
        with trio.move_on_after(1):
            await probe.run()
    assert "earlier health checks still hang" in await probe.run()
    assert len(engine.started) == HUNG_CHECKS_MAX
    engine.is_restarted = True
    assert await probe.run() == ""


class ReplacingEngine:
    async def list_containers(self, labels: Any, **filters: Any) -> list[Any]:
        return [{"Id": id, "Labels": {NODE: "n1"}} for id in ("new", "removed")]

    async def inspect(self, id: str) -> Any:
        if id == "removed":
            raise EngineRefused(404, "No such container")
        return {"State": {"StartedAt": "1"}}


async def test_a_peer_that_is_removed_after_the_listing_is_skipped() -> None:
    engine: Any = ReplacingEngine()
    assert (await _wait_for_peer(engine, "vpn", "cluster")).id == "new"
