"""Makes the host's calls to its nodes, each over a new TLS connection.

A handshake costs only milliseconds and calls are rare, so only the record watches keep a connection open.
"""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial

import trio

from swarmtui.host.supervisor import NodeCallFailed
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.operations import Transaction
from swarmtui.objects.records import AnyRecord, Cluster, Service
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire import node_calls
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.certificates import Credentials
from swarmtui.wire.dial import DialFailed, dial
from swarmtui.wire.rpc import Caller, CallFailed
from swarmtui.wire.task_calls import SignalTask

DIAL_TIMEOUT_S = 2.0
CALL_TIMEOUT_S = 2.0
HEAD_START_S = 0.1  # for the manager that worked last; then all others are asked too
ROLE_TIMEOUT_S = 10.0  # a role change may read a whole log or wait for the disk


class NodeClient:
    """Implements the protocols NodeCalls, LinkCalls, RoleCalls and WatchCalls."""

    def __init__(self, credentials: Credentials) -> None:
        self._credentials = credentials
        self._last_working_id = ""

    async def stop_node(self, node: NodeEntry, call: node_calls.StopNode, timeout_s: float) -> None:
        _raise_if_refused(await self.request(node, call, timeout_s))

    async def stop_tasks(self, node: NodeEntry, task_ids: Iterable[str]) -> None:
        """Ask a node to stop these tasks, without waiting for them. Exited tasks are skipped. Raises NodeCallFailed."""

        async def send_signals(caller: Caller) -> None:
            for task_id in task_ids:
                await caller.call(SignalTask(task_id, "stop"), CALL_TIMEOUT_S)

        await self._call_over_new_connection(node, send_signals)

    async def set_link_faults(self, node: NodeEntry, call: node_calls.SetLinkFaults) -> None:
        _raise_if_refused(await self.request(node, call, CALL_TIMEOUT_S))

    async def read_role(self, node: NodeEntry) -> None:
        """Have the node reload its certificate and role, and wait until it has. Raises NodeCallFailed."""
        _raise_if_refused(await self.request(node, node_calls.ReadRole(), ROLE_TIMEOUT_S))

    async def watch(
        self, node: NodeEntry, tables: tuple[str, ...], on_change: Callable[[node_calls.RecordsChanged], None]
    ) -> None:
        async def follow(caller: Caller) -> None:
            async with caller.stream(node_calls.WatchRecords(tables)) as answers:
                async for answer in answers:
                    if isinstance(answer, node_calls.RecordsChanged):
                        on_change(answer)

        await self._call_over_new_connection(node, follow)

    async def propose(self, managers: Iterable[NodeEntry], transaction: Transaction, timeout_s: float) -> bool:
        """Propose a transaction through one of these managers, and return whether it was committed."""
        call = node_calls.Propose.of(transaction, timeout_s=timeout_s)
        answer = await self._request_from_working_manager(managers, call, timeout_s)
        return isinstance(answer, node_calls.Proposed) and answer.outcomes[0].fate is node_calls.Fate.DONE

    async def read_services(self, managers: Iterable[NodeEntry]) -> list[Service] | None:
        """Return the services from a linearizable read, or None if no manager can make one."""
        records = await self.read(managers, Service.TABLE)
        return None if records is None else [record for record in records if isinstance(record, Service)]

    async def read(self, managers: Iterable[NodeEntry], *tables: str) -> Sequence[AnyRecord] | None:
        """Return the tables' records from a linearizable read, or None if no manager can make one."""
        answer = await self._request_from_working_manager(managers, _read_call(*tables), CALL_TIMEOUT_S)
        return answer.records if isinstance(answer, node_calls.Records) and not answer.refused else None

    async def _request_from_working_manager(
        self, managers: Iterable[NodeEntry], call: Call, timeout_s: float
    ) -> Answer | None:
        """Send the call to the first manager that shows, by a read, that it reaches the leader. None means failure."""
        answer: Answer | None = None
        is_sent = False

        async def send_if_first(node: NodeEntry, caller: Caller) -> None:
            nonlocal answer, is_sent
            read = await caller.call(_read_call(Cluster.TABLE), CALL_TIMEOUT_S)
            if is_sent or not isinstance(read, node_calls.Records) or read.refused:
                return
            is_sent = True
            self._last_working_id = node.id
            answer = await caller.call(call, timeout_s)
            nursery.cancel_scope.cancel()

        async def ask(node: NodeEntry) -> None:
            with suppress(NodeCallFailed):
                await self._call_over_new_connection(node, partial(send_if_first, node))
            head_start.cancel()

        # The manager that worked last comes first.
        ordered = sorted(managers, key=lambda node: node.id != self._last_working_id)
        if not ordered:
            return None
        async with open_unwrapping_nursery() as nursery:
            with trio.move_on_after(HEAD_START_S) as head_start:
                nursery.start_soon(ask, ordered[0])
                await trio.sleep_forever()
            for node in ordered[1:]:
                nursery.start_soon(ask, node)
        return answer

    async def request(self, node: NodeEntry, call: Call, timeout_s: float) -> Answer:
        """Send one call and return its response. Raises NodeCallFailed."""

        async def send_call(caller: Caller) -> Answer:
            return await caller.call(call, timeout_s)

        return await self._call_over_new_connection(node, send_call)

    async def _call_over_new_connection[T](self, node: NodeEntry, use: Callable[[Caller], Awaitable[T]]) -> T:
        """Connect to the node, run `use` with the connection, and close it. Raises NodeCallFailed."""
        try:
            connection = await dial(node.address, self._credentials, node.id, timeout_s=DIAL_TIMEOUT_S)
        except DialFailed as error:
            raise NodeCallFailed(str(error)) from None
        async with connection, open_unwrapping_nursery() as nursery:
            caller = Caller(connection)
            nursery.start_soon(caller.run)
            try:
                result = await use(caller)
            except CallFailed as error:
                raise NodeCallFailed(str(error)) from None
            nursery.cancel_scope.cancel()
        return result


def _read_call(*tables: str) -> Call:
    return node_calls.ListRecords(tables, node_calls.Consistency.LINEARIZABLE, timeout_s=CALL_TIMEOUT_S)


def _raise_if_refused(answer: Answer) -> None:
    if isinstance(answer, node_calls.Done) and answer.refused:
        raise NodeCallFailed(answer.refused)
