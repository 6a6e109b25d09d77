"""Chooses which of the named contexts gets the requests, and moves to another when that one fails.

At the start, all contexts are asked at once, and the first in the user's order that has a leader is chosen.
Afterwards, a read that fails or is overdue starts a search; `manager_search` says which manager that tries when. If it
finds another one, the unfinished reads start again there, and the streams fail.

Only reads are ever repeated. No task runs between requests, and with one context there is no search.
"""

import itertools
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from http import HTTPStatus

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
from swarmtui.docker_swarm.manager_search import SEARCH_LIMIT_S, find_manager
from swarmtui.docker_swarm.records import read_cluster
from swarmtui.docker_swarm.split_check import SplitCheck
from swarmtui.objects.records import Cluster
from swarmtui.util.exception_groups import open_unwrapping_nursery

OVERDUE_S = 0.75  # a read that takes this long starts a search
OPEN_LEADERLESS_S = 8.0  # how long the other contexts have at the start, once a manager has answered without a leader
OPEN_GRACE_S = 2.0  # how long the other contexts have at the start, once a manager has answered


class _InUse:
    """An engine, from the move to it until the next move."""

    def __init__(self, engine: SwarmEngine) -> None:
        self.engine = engine
        self.ended = trio.Event()
        self._verified_dials: int | None = None  # the engine's `dials` when it last passed a check
        self._read_scopes: set[trio.CancelScope] = set()

    @property
    def has_passed_check(self) -> bool:
        return self._verified_dials is not None

    @property
    def is_verified(self) -> bool:
        return self._verified_dials == self.engine.dials

    def record_check(self, *, has_passed: bool) -> None:
        """Record whether the engine has just proved to be a manager of the swarm, with a leader."""
        self._verified_dials = self.engine.dials if has_passed else None

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Run a read, which `end` interrupts with SwarmUnreachable."""
        with trio.CancelScope() as scope:
            self._read_scopes.add(scope)
            try:
                yield
            finally:
                self._read_scopes.remove(scope)
        if scope.cancelled_caught:
            raise SwarmUnreachable(f"{self.engine.context} does not respond")

    def end(self) -> None:
        for scope in self._read_scopes:
            scope.cancel()
        self.engine.interrupt_streams()
        self.ended.set()


class Failover:
    """The engines of the named contexts, of which `current` is in use. `name` is the value of `--docker`."""

    def __init__(self, name: str, engines: Sequence[SwarmEngine]) -> None:
        self.engines = engines
        self.cluster = Cluster(id="", name=name)
        self.open_errors: dict[SwarmEngine, SwarmError] = {}  # why `open` could not use an engine
        self.split_check = SplitCheck(engines)
        self._in_use = _InUse(engines[0])
        self._search_lock = trio.Lock()
        self._finished_search_count = 0

    @property
    def current(self) -> SwarmEngine:
        return self._in_use.engine

    @property
    def is_verified(self) -> bool:
        """Whether `verify` has passed since the last new connection, which might lead to a different engine."""
        return self._in_use.is_verified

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
        self._move_to((with_leader or leaderless)[0])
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

    async def read[T](self, request: Callable[[SwarmEngine], Awaitable[T]], *, verifies: bool = True) -> T:
        """Run a request that is safe to repeat. With `verifies`, a new manager or connection is verified first."""
        if len(self.engines) == 1:
            return await request(self.current)
        retries_left = len(self.engines)
        while True:
            in_use = self._in_use
            try:
                with in_use.reading():
                    return await self._read_or_search(in_use, request, verifies)
            except SwarmError as error:
                has_moved = self._in_use is not in_use
                has_leader_again = isinstance(error, NoSwarmLeader) and self.is_verified
                if not (retries_left and (has_moved or has_leader_again)):
                    raise
            retries_left -= 1

    async def wait_for_move(self) -> bool:
        """Wait until another engine is in use, and return whether it has a leader."""
        await self._in_use.ended.wait()
        return self._in_use.has_passed_check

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
            self._in_use.record_check(has_passed=True)

    async def _read_or_search[T](
        self, in_use: _InUse, request: Callable[[SwarmEngine], Awaitable[T]], verifies: bool
    ) -> T:
        """Try the read on one engine. Search while it is overdue, and before raising its failure."""
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(self._search_while_overdue)
            try:
                if verifies and not in_use.is_verified:
                    await self.verify(in_use.engine)
                result = await request(in_use.engine)
            except SwarmError as error:
                if not _is_same_on_every_manager(error):
                    in_use.record_check(has_passed=False)
                    await self._search()
                raise
            nursery.cancel_scope.cancel()
        return result

    async def _search_while_overdue(self) -> None:
        while True:
            await trio.sleep(OVERDUE_S)
            await self._search()

    async def _search(self) -> None:
        """Move to the best manager. If another read is searching already, its search counts for this one too."""
        count_before = self._finished_search_count
        async with self._search_lock:
            if self._finished_search_count > count_before:
                return
            try:
                others = [engine for engine in self.engines if engine is not self.current]
                found = await find_manager(self.current, others, self.cluster.id)
                self._finished_search_count += 1
                self._move_to(found.engine)
                if found.cluster is not None:
                    self._accept_cluster(found.engine, found.cluster)
            finally:
                await self._close_unused_connections()

    def _move_to(self, engine: SwarmEngine) -> None:
        if engine is not self.current:
            self._in_use.end()
            self._in_use = _InUse(engine)

    async def _close_unused_connections(self) -> None:
        """Close the other engines' connections, which could die unnoticed and delay a move. Their ssh logins stay."""
        for engine in self.engines:
            if engine is not self.current:
                await engine.close_idle_connections()


def _is_same_on_every_manager(error: SwarmError) -> bool:
    return isinstance(error, SwarmRefused) and error.status < HTTPStatus.INTERNAL_SERVER_ERROR


def _no_manager_error(errors: Sequence[SwarmError]) -> SwarmError:
    if len(errors) == 1:
        return errors[0]
    # If another context may lead to the swarm, do not advise creating an empty one.
    may_have_swarm = not all(isinstance(error, NotInSwarm) for error in errors)
    causes = (error.problem if may_have_swarm and isinstance(error, NotInSwarm) else str(error) for error in errors)
    text = "\n".join(["none of the contexts leads to a manager that responds", *causes])
    return SwarmUnreachable(text) if any(error.is_temporary for error in errors) else NotAManager(text)
