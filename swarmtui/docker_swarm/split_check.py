"""Asks the named managers for their leader and their managers, to find out whether the swarm has split.

A swarm that has not split costs each manager one listing of the nodes. Only if their answers conflict are they asked
again, and `health.managers.split` decides. A context that fails or is late gives no evidence.
"""

import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

import trio

from swarmtui.docker_swarm.engine import SwarmEngine
from swarmtui.docker_swarm.errors import SwarmError
from swarmtui.docker_swarm.snapshot import RAW_LISTING, SnapshotBuilder
from swarmtui.health.managers.split import SwarmSide, find_lasting_sides, find_sides
from swarmtui.util.exception_groups import open_unwrapping_nursery

SPLIT_CHECK_LIMIT_S = 2.0  # for both readings together
LOGIN_INTERVAL_S = 180.0  # by default, fail2ban bans a client after five failed logins in ten minutes


class SplitCheck:
    """Has the `sides` that the last check found, which are () unless the swarm has split."""

    def __init__(self, engines: Sequence[SwarmEngine]) -> None:
        self.sides: tuple[SwarmSide, ...] = ()
        self._engines = engines
        self._logged_in_at = time.monotonic()

    def choose_for_routine(self) -> Sequence[SwarmEngine]:
        """Return the engines for a check that no user has asked for.

        One that needs an ssh login is rarely asked, unless it is on a side: leaving that out would hide the split.
        """
        if time.monotonic() < self._logged_in_at + LOGIN_INTERVAL_S:
            on_a_side = {*side.contexts for side in self.sides}
            return [engine for engine in self._engines if engine.context in on_a_side or not engine.dialer.needs_login]
        self._logged_in_at = time.monotonic()
        return self._engines

    async def run(
        self, engines: Sequence[SwarmEngine], verify: Callable[[SwarmEngine], Awaitable[object]] | None = None
    ) -> None:
        """Check these engines. Without `verify`, they must have just proved to be managers of the same swarm."""
        first: dict[SwarmEngine, SwarmSide] = {}
        second: dict[SwarmEngine, SwarmSide] = {}
        unfinished = set(engines)  # those whose first reading has not ended
        has_conflict = trio.Event()

        async def read_twice(engine: SwarmEngine) -> None:
            with suppress(SwarmError):
                if verify:
                    await verify(engine)
                if answer := await _read_side(engine):
                    first[engine] = answer
            unfinished.remove(engine)
            if find_sides(list(first.values())):
                has_conflict.set()
            elif not unfinished:
                nursery.cancel_scope.cancel()
            if engine not in first:
                return
            await has_conflict.wait()
            with suppress(SwarmError):
                if answer := await _read_side(engine):
                    second[engine] = answer

        if len(engines) > 1:
            with trio.move_on_after(SPLIT_CHECK_LIMIT_S):
                async with open_unwrapping_nursery() as nursery:
                    for engine in engines:
                        nursery.start_soon(read_twice, engine)
        self.sides = find_lasting_sides(_in_order(first, engines), _in_order(second, engines))


async def _read_side(engine: SwarmEngine) -> SwarmSide | None:
    """Return the managers that the engine lists, or None if it names no leader."""
    builder = SnapshotBuilder()
    builder.set_nodes(await engine.request_json("GET", "/nodes", shape=RAW_LISTING) or [])
    quorum = builder.quorum
    if quorum.leader is None:
        return None
    names = {manager.node_id: manager.name for manager in quorum.managers}
    return SwarmSide((engine.context,), quorum.leader.node_id, names)


def _in_order(answers: dict[SwarmEngine, SwarmSide], engines: Sequence[SwarmEngine]) -> list[SwarmSide]:
    return [answers[engine] for engine in engines if engine in answers]
