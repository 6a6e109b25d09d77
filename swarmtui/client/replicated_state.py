"""Reads, writes and watches the replicated state through any available manager."""

from collections.abc import AsyncGenerator, Coroutine, Sequence
from contextlib import aclosing, suppress
from typing import Any

import trio

from swarmtui.client.arguments import check_consistency
from swarmtui.client.errors import NoLeader, NoQuorum, NotReached, Refused, Unknown
from swarmtui.client.following import Backoff, follow_records
from swarmtui.client.requests.starting_watches import StartingWatches
from swarmtui.client.requests.writes import Writes
from swarmtui.client.routing.connections import NodeConnections
from swarmtui.client.routing.hedged_requests import HedgedRequest
from swarmtui.client.routing.leader_search import LeaderSearch
from swarmtui.client.routing.survey import NO_LEADER_YET
from swarmtui.client.status import ClusterStatus, gather_status
from swarmtui.client.targets import Names
from swarmtui.objects.encoding.one_put import OnePut
from swarmtui.objects.operations import Result, Transaction
from swarmtui.objects.records import KeyValue, Node, Service, Task
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.host_calls import HostReport
from swarmtui.wire.node_calls import Consistency, GetKey, ListRecords, Outcome, Records, RecordsChanged, WatchRecords
from swarmtui.wire.rules import NOT_A_MANAGER

PROPOSE_TIMEOUT_S = 10.0
FIRST_CONNECTION_S = 8.0  # how long a read waits for a pending connection after its first attempt failed
QUORUM_CHECK_S = 2.0  # how often a read that waits in slow motion checks that there is still a quorum


def _is_fresh(records: Records) -> bool:
    return not records.stale and not records.refused


def _fresh_response(responses: Sequence[Records]) -> Records | None:
    return next(filter(_is_fresh, responses), None)


def _newest_stale_response(responses: Sequence[Records]) -> Records | None:
    served = (records for records in responses if not records.refused)
    return max(served, key=lambda records: records.index, default=None)


def _advise_stale_read(call: ListRecords | GetKey) -> str:
    """Say how to make this read without a leader. Commands and Python programs get the same error."""
    if isinstance(call, GetKey) or call.tables == (KeyValue.TABLE,):
        return "read with --stale (in Python, with Consistency.STALE)"
    return "read without --consistent (in Python, with Consistency.VIEW)"


class ReplicatedState:
    """One client's access to the replicated store. `Cluster` and the resource APIs are built on it."""

    def __init__(self, connections: NodeConnections) -> None:
        self.connections = connections
        connections.host._read_names = self.names
        self.search = LeaderSearch(connections)
        self.starting_watches = StartingWatches(connections)
        self._writes = Writes(self.search, self.starting_watches)

    async def propose(self, *transactions: Transaction, timeout_s: float = PROPOSE_TIMEOUT_S) -> tuple[Outcome, ...]:
        """Submit independent transactions and return the outcome of each. See `Cluster.propose`."""
        return await self._writes.submit_all(transactions, timeout_s)

    def transact(
        self, transaction: Transaction | OnePut, *, timeout_s: float = PROPOSE_TIMEOUT_S
    ) -> Coroutine[Any, Any, Result]:
        """Commit one transaction and return its result. Raises a ClientError unless it was applied."""
        return self._writes.submit(transaction, timeout_s)

    async def wait_for_earlier_writes(self) -> None:
        """Wait until no earlier write of this client can be applied after its next one."""
        await self._writes.wait_for_earlier(PROPOSE_TIMEOUT_S)

    async def records(
        self,
        *tables: str,
        consistency: Consistency = Consistency.VIEW,
        service_id: str = "",
        node_id: str = "",
        prefix: str = "",
    ) -> Records:
        """Return the records in these tables. See `Cluster.records`."""
        return await self.read(ListRecords(tables, consistency, service_id, node_id, prefix))

    @trio.lowlevel.enable_ki_protection
    async def read(self, call: ListRecords | GetKey, first: str = "") -> Records:
        """Return the first fresh response from any manager, otherwise the most recent stale one.

        `first` names the manager to ask first.
        """
        check_consistency(call.consistency)
        if self.starting_watches.pending and call.consistency == Consistency.LINEARIZABLE:
            await self.starting_watches.settle(FIRST_CONNECTION_S)
        responses = await self._ask_managers_patiently(call, first)
        if best := _fresh_response(responses) or _newest_stale_response(responses):
            return best
        if error := await self._why_unserved(has_response=bool(responses)):
            raise error
        # There is a quorum, but the managers refused the read after waiting two election timeouts for a leader. The
        # election may have begun only at the end of that time, or its votes may have been split, so ask once more.
        if fresh := _fresh_response(await self._ask_managers(call, first)):
            return fresh
        raise NoLeader(f"no leader yet ({responses[0].refused}); try again, or {_advise_stale_read(call)}")

    async def _ask_managers(self, call: ListRecords | GetKey, first: str) -> list[Records]:
        """Return the responses up to the first fresh one."""
        request = HedgedRequest(self.connections, lambda name: self.read_one(name, call), _is_fresh, first)
        async with open_unwrapping_nursery() as nursery:
            if call.consistency is Consistency.LINEARIZABLE:
                nursery.start_soon(self._raise_once_quorum_is_lost)
            responses = await request.get_responses()
            nursery.cancel_scope.cancel()
        return responses

    async def _ask_managers_patiently(self, call: ListRecords | GetKey, first: str) -> list[Records]:
        """Ask again if nobody has responded, and the first attempt was too short or too early."""
        pace = self.connections.clock.factor
        if responses := await self._ask_managers(call, first):
            return responses
        has_slowed_down = self.connections.clock.factor > pace  # the attempt has revealed slow motion
        if has_slowed_down or await self.connections.reach_any(FIRST_CONNECTION_S):
            return await self._ask_managers(call, first)
        return []

    async def _why_unserved(self, *, has_response: bool) -> Exception | None:
        """Return the error for a read that no manager has served, or None if they only wait for an election."""
        quorum = (await self.status()).quorum
        if quorum.reachable >= quorum.needed:
            running = f"{quorum.reachable} of {quorum.voters} managers are running"
            return None if has_response else NoLeader(f"{running}, but none responded in time; try again")
        if not has_response and not quorum.reachable:
            return self.connections.unreachable_error(quorum.voters)
        if (await self.search.ask_all()).may_have_quorum:  # a follower counts too few until it calls an election
            return NoLeader(NO_LEADER_YET)
        return NoQuorum(quorum.reachable, quorum.needed, quorum.voters, known=quorum.known)

    async def _raise_once_quorum_is_lost(self) -> None:
        """Poll during slow motion, and raise NoQuorum if the quorum is lost.

        In slow motion a manager takes minutes to refuse a read, and while the timers are stopped it never does.
        """
        while True:
            await trio.sleep(QUORUM_CHECK_S)
            if self.connections.clock.factor > 1:
                quorum = (await self.status()).quorum
                if quorum.known and quorum.reachable < quorum.needed:
                    raise NoQuorum(quorum.reachable, quorum.needed, quorum.voters)

    async def read_one(self, name: str, call: ListRecords | GetKey) -> Records | None:
        """Read from one manager. Return None if it does not respond."""
        try:
            answer = await self.connections.ask(name, call)
        except NotReached, Unknown:
            return None
        except Refused as error:
            if error.rule == NOT_A_MANAGER:
                return None  # it has just been demoted
            raise
        return answer if isinstance(answer, Records) else None

    async def status(self) -> ClusterStatus:
        """Query all nodes concurrently and return what `swarmtui status` shows."""
        status, _, _ = await self.status_with_sources()
        return status

    async def names(self) -> Names:
        """Return the objects that `targets.resolve` searches. If no manager responds, only the nodes are known."""
        status, records, _ = await self.status_with_sources()
        if records is None and status.quorum.reachable:  # a busy manager may have missed the short timeout of `status`
            with suppress(NoLeader, NoQuorum, NotReached):
                records = await self.records("node", "service", "task")
        objects = () if records is None else records.records
        services = tuple(record for record in objects if isinstance(record, Service))
        nodes = tuple(record for record in objects if isinstance(record, Node))
        tasks = tuple(record for record in objects if isinstance(record, Task))
        return Names(status, nodes, services, tasks)

    async def status_with_sources(self) -> tuple[ClusterStatus, Records | None, HostReport | None]:
        """Return `status` with the records and the host report it is based on (None where unavailable)."""
        status, records, host = await gather_status(self.connections)
        self.connections.leader = status.leader or self.connections.leader
        return status, records, host

    async def watch_records(self, *tables: str, prefix: str = "") -> AsyncGenerator[RecordsChanged]:
        """Yield the matching records and then their changes, across manager failures. See `Cluster.watch_records`."""
        backoff = Backoff()
        while True:
            async with aclosing(follow_records(self.search, WatchRecords(tables, prefix))) as changes:
                async for change in changes:
                    yield change
            await backoff.sleep()

    async def wait_for_change(self, after_index: int) -> None:
        """See `Cluster.wait_for_change`."""
        call = WatchRecords((Service.TABLE, Task.TABLE, Node.TABLE), after=after_index)
        async with aclosing(follow_records(self.search, call)) as changes:
            await anext(changes, None)
