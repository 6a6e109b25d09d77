"""Chooses which of the named contexts gets the requests, and moves to another when that one fails.

A read that fails or is overdue starts a search, which probes every context. The first manager that has a leader wins,
and the current one is asked first, so a slow response alone causes no move. If none has a leader, a manager that
responds is preferred to one that does not. After a move, the unfinished reads start again, and the streams fail.

Only reads are ever repeated. No task runs between requests, and with one context there is no search.
"""

from __future__ import annotations

import itertools
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import TypeVar

import trio

from swarmtui.docker_swarm.engine import RESPONSE_LIMIT_S, SwarmEngine
from swarmtui.docker_swarm.engine_info import are_in_different_swarms
from swarmtui.docker_swarm.errors import (
    NoSuchContext,
    NoSwarmLeader,
    NotAManager,
    NotInSwarm,
    SwarmError,
    SwarmLocked,
    SwarmRefused,
    SwarmUnreachable,
    WrongSwarm,
)
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.records import read_cluster
from swarmtui.docker_swarm.split_check import SplitCheck
from swarmtui.objects.records import Cluster
from swarmtui.util.exception_groups import open_unwrapping_nursery

T = TypeVar("T")

OVERDUE_S = 0.75  # a read that takes this long starts a search
HEAD_START_S = 1.0  # how long a search waits for the current manager before it asks the others
LEADER_WAIT_S = 1.0  # how long a manager that responds has to show that it has a leader
PROBE_INTERVAL_S = 2.0  # between the probes of one context, while a search waits for a slower one
SEARCH_LIMIT_S = 20.0  # enough to connect on a slow link, and for a ping to find that an ssh login has died
OPEN_LEADERLESS_S = 8.0  # how long the other contexts have at the start, once a manager has answered without a leader
OPEN_GRACE_S = 2.0  # how long the other contexts have at the start, once a manager has answered


class Failover:
    """The engines of the named contexts, of which `current` is in use. `name` is the value of `--docker`."""

    def __init__(self, name: str, engines: Sequence[SwarmEngine]) -> None:
        self.engines = engines
        self.current = engines[0]
        self.cluster = Cluster(id="", name=name)
        self.open_errors: dict[SwarmEngine, SwarmError] = {}  # why `open` could not use an engine
        self.split_check = SplitCheck(engines)
        self._moved = trio.Event()  # set and replaced at each move
        self._verified_dials: int | None = None  # the current engine's `dials` when it was last verified
        self._search_ended: trio.Event | None = None  # None unless a search is running

    @property
    def is_verified(self) -> bool:
        """Whether `verify` has passed since the last new connection, which might lead to a different engine."""
        return self._verified_dials == self.current.dials

    @property
    def lock_errors(self) -> list[SwarmLocked]:
        """The errors of the managers that `open` found locked."""
        return [error for error in self.open_errors.values() if isinstance(error, SwarmLocked)]

    async def open(self) -> None:
        """Connect to all contexts, check that they lead to one swarm, and choose the first of the best."""
        clusters = await self._connect_all()
        for first, second in itertools.combinations(self.engines, 2):
            if are_in_different_swarms(first.info, second.info):
                raise WrongSwarm(
                    f"{first.context} and {second.context} lead to different swarms; name the contexts of one swarm"
                )
        with_leader = [engine for engine in self.engines if engine in clusters]
        leaderless = [engine for engine, error in self.open_errors.items() if isinstance(error, NoSwarmLeader)]
        leaderless.sort(key=lambda engine: not engine.info.has_swarm_data)
        if not with_leader and not leaderless:
            raise _no_manager_error(list(self.open_errors.values()))
        self.current = (with_leader or leaderless)[0]
        await self.split_check.run(with_leader)
        await self._close_unused_connections()
        if not with_leader:
            causes = [self.open_errors[self.current], *self.lock_errors]
            raise NoSwarmLeader("\n".join(map(str, causes)))
        self._accept_cluster(self.current, clusters[self.current])

    async def verify(self, engine: SwarmEngine) -> None:
        """Check that the engine is a manager of the same swarm as before, and that it has a leader."""
        await engine.ping()
        await self._verify_swarm(engine)

    async def check_for_split(self, *, is_routine: bool) -> None:
        """Repeat the check that `open` has made, with the contexts that have returned since."""
        engines = self.split_check.choose_for_routine() if is_routine else self.engines
        try:
            await self.split_check.run(engines, self._verify_swarm)
        finally:
            await self._close_unused_connections()

    async def read(self, request: Callable[[SwarmEngine], Awaitable[T]], *, verifies: bool = True) -> T:
        """Run a request that is safe to repeat. With `verifies`, a new manager or connection is verified first."""
        if len(self.engines) == 1:
            return await request(self.current)
        for _ in range(len(self.engines) + 1):
            engine = self.current
            error: SwarmError = SwarmUnreachable(f"{engine.context} does not respond")
            failed = trio.Event()
            async with open_unwrapping_nursery() as nursery:
                nursery.start_soon(_cancel_when_set, self._moved, nursery.cancel_scope)
                nursery.start_soon(self._supervise_read, failed, nursery.cancel_scope)
                try:
                    if verifies and not self.is_verified:
                        await self.verify(engine)
                    result = await request(engine)
                except SwarmError as failure:
                    if isinstance(failure, SwarmRefused) and failure.status < HTTPStatus.INTERNAL_SERVER_ERROR:
                        raise  # every manager would give this answer
                    error = failure
                    if engine is self.current:
                        self._verified_dials = None
                    failed.set()
                else:
                    nursery.cancel_scope.cancel()
                    return result
            has_leader_again = isinstance(error, NoSwarmLeader) and self.is_verified
            if self.current is engine and not has_leader_again:
                break
        raise error

    async def wait_for_move(self) -> bool:
        await self._moved.wait()
        return self._verified_dials is not None

    async def find_contexts(self, node_ids: Collection[str]) -> Mapping[str, str]:
        """Return the contexts that lead to these nodes, by node ID. Wait for slow ones only until one is found."""

        def found() -> dict[str, str]:
            return {engine.info.node_id: engine.context for engine in self.engines if engine.info.node_id in node_ids}

        async def identify(engine: SwarmEngine) -> None:
            with suppress(SwarmError):
                await self.verify(engine)
            if found():
                nursery.cancel_scope.cancel()

        if not found():
            with trio.move_on_after(SEARCH_LIMIT_S):
                async with open_unwrapping_nursery() as nursery:
                    for engine in self.engines:
                        if not engine.info.node_id:
                            nursery.start_soon(identify, engine)
        return found()

    async def _connect_all(self) -> dict[SwarmEngine, JsonFields]:
        """Return the cluster of each manager that has a leader, and put the other engines into `open_errors`."""
        clusters = {}
        self.open_errors = {
            engine: SwarmUnreachable(f"{engine.context} did not answer in time") for engine in self.engines
        }

        def end_within(limit_s: float) -> None:
            nursery.cancel_scope.deadline = min(nursery.cancel_scope.deadline, trio.current_time() + limit_s)

        async def connect(engine: SwarmEngine) -> None:
            try:
                clusters[engine] = await engine.connect()
            except NoSuchContext:
                raise  # otherwise a mistyped name would be noticed only when that context is needed
            except SwarmError as error:
                self.open_errors[engine] = error
                if isinstance(error, NoSwarmLeader):
                    # A machine that is joining answers at once, while a manager can take 20 s.
                    end_within(OPEN_LEADERLESS_S if engine.info.has_swarm_data else RESPONSE_LIMIT_S)
            else:
                del self.open_errors[engine]
                end_within(OPEN_GRACE_S)

        async with open_unwrapping_nursery() as nursery:
            for engine in self.engines:
                nursery.start_soon(connect, engine)
        return clusters

    async def _verify_swarm(self, engine: SwarmEngine) -> None:
        self._accept_cluster(engine, await engine.fetch_cluster())

    def _accept_cluster(self, engine: SwarmEngine, fields: JsonFields) -> None:
        cluster = read_cluster(fields, self.cluster.name)
        if self.cluster.id not in ("", cluster.id):
            raise WrongSwarm(f"{engine.context} now leads to a different swarm; start swarmtui again to use it")
        self.cluster = cluster
        if engine is self.current:
            self._verified_dials = engine.dials

    async def _supervise_read(self, failed: trio.Event, read_scope: trio.CancelScope) -> None:
        """Search while a read is overdue. If it has failed, end it after the search. Concurrent reads share one."""
        while True:
            with trio.move_on_after(OVERDUE_S):
                await failed.wait()
            if self._search_ended is None:
                await self._search()
            else:
                await self._search_ended.wait()
            if failed.is_set():
                read_scope.cancel()
                return

    async def _search(self) -> None:
        ended = self._search_ended = trio.Event()
        try:
            search = _Search(self.current, self._accept_cluster)
            await search.run([engine for engine in self.engines if engine is not self.current])
            if search.has_leader:
                self._verified_dials = search.best.dials
            elif search.best is not self.current:
                self._verified_dials = None
            self._move_to(search.best)
        finally:
            self._search_ended = None
            ended.set()
            await self._close_unused_connections()

    def _move_to(self, engine: SwarmEngine) -> None:
        if engine is self.current:
            return
        self.current.interrupt_streams()
        self.current = engine
        self._moved.set()
        self._moved = trio.Event()

    async def _close_unused_connections(self) -> None:
        """Close the other engines' connections, which could die unnoticed and delay a move. Their ssh logins stay."""
        for engine in self.engines:
            if engine is not self.current:
                await engine.close_idle_connections()


class _Search:
    """One search for the `best` engine. `accept` raises WrongSwarm for the cluster of another swarm."""

    def __init__(self, current: SwarmEngine, accept: Callable[[SwarmEngine, JsonFields], None]) -> None:
        self.best = current
        self.has_leader = False
        self._current = current
        self._accept = accept
        self._responding: set[SwarmEngine] = set()  # those that answered a ping and may be managers of this swarm
        self._current_failed = trio.Event()
        self._unfinished: set[SwarmEngine] = set()  # those whose first probe has not ended
        self._all_probed = trio.Event()
        self._scope = trio.CancelScope()

    async def run(self, others: Sequence[SwarmEngine]) -> None:
        self._unfinished = {self._current, *others}
        with self._scope, trio.move_on_after(SEARCH_LIMIT_S):
            async with open_unwrapping_nursery() as nursery:
                nursery.start_soon(self._keep_probing, self._current, nursery)
                with trio.move_on_after(HEAD_START_S):
                    await self._current_failed.wait()
                for engine in others:
                    nursery.start_soon(self._keep_probing, engine, nursery)

    async def _keep_probing(self, engine: SwarmEngine, nursery: trio.Nursery) -> None:
        """Probe until all have been probed once, so that a silent engine does not hide another's recovery."""
        await self._probe(engine, nursery)
        self._unfinished.discard(engine)
        if not self._unfinished:
            self._all_probed.set()
        async with open_unwrapping_nursery() as repeats:
            repeats.start_soon(_cancel_when_set, self._all_probed, repeats.cancel_scope)
            while True:
                await trio.sleep(PROBE_INTERVAL_S)
                await self._probe(engine, nursery)

    async def _probe(self, engine: SwarmEngine, nursery: trio.Nursery) -> None:
        is_current = engine is self._current
        try:
            await engine.ping(skips_queue=is_current)
            self._responding.add(engine)
            nursery.start_soon(self._choose_without_leader, engine)
            self._accept(engine, await engine.fetch_cluster(skips_queue=is_current))
        except SwarmError as error:
            if not (isinstance(error, NoSwarmLeader) and engine.info.has_swarm_data):
                self._responding.discard(engine)
            if is_current:
                self._current_failed.set()
        else:
            self._choose(engine, has_leader=True)

    async def _choose_without_leader(self, engine: SwarmEngine) -> None:
        """Prefer the engine to a dead one. Docker can take 20 s to report that it has no leader, so do not wait."""
        await trio.sleep(LEADER_WAIT_S)
        if engine in self._responding and self._current not in self._responding:
            self._choose(engine, has_leader=False)

    def _choose(self, engine: SwarmEngine, *, has_leader: bool) -> None:
        if not self._scope.cancel_called:
            self.best = engine
            self.has_leader = has_leader
            self._scope.cancel()


async def _cancel_when_set(event: trio.Event, scope: trio.CancelScope) -> None:
    await event.wait()
    scope.cancel()


def _no_manager_error(errors: Sequence[SwarmError]) -> SwarmError:
    if len(errors) == 1:
        return errors[0]
    # If another context may lead to the swarm, do not advise creating an empty one.
    may_have_swarm = not all(isinstance(error, NotInSwarm) for error in errors)
    causes = (error.problem if may_have_swarm and isinstance(error, NotInSwarm) else str(error) for error in errors)
    text = "\n".join(["none of the contexts leads to a manager that responds", *causes])
    return SwarmUnreachable(text) if any(error.is_temporary for error in errors) else NotAManager(text)
