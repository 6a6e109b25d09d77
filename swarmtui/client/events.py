"""Merges the events of all nodes and the host into one stream that survives node failures.

Past events come from each source's buffer and, for processes that have exited, from the journals. They are sorted by
time. Live events are yielded as they arrive. After a disconnection a source resumes from its last event, so no event is
repeated, and any loss is reported as a gap.
"""

import math
import time
from collections.abc import AsyncGenerator
from contextlib import aclosing

import trio

from swarmtui.client.errors import ClientError
from swarmtui.client.journals import fetch_journals
from swarmtui.client.routing.connections import NodeConnections
from swarmtui.client.routing.hedged_requests import wait_until_unresponsive
from swarmtui.objects.events import Event
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.node_calls import GetStatus, NodeReport, Observe
from swarmtui.wire.rpc import CallFailed

HOST = ""  # the source name that stands for the host process
RETRY_S = 0.25
HOST_TIMEOUT_S = 1.0  # how long to wait for the host's buffered events
BUFFER_EVENTS = 1_000
LATE_S = 0.25  # how long after `until` to wait for events that are still in transit
BUFFERED_S = 0.05  # events this recent are taken to be in their source's buffer still
SOURCES_POLL_INTERVAL_S = 0.5  # between checks for nodes that joined or left


async def merged_events(
    connections: NodeConnections, since: float | None, until: float | None, follow: bool, *, called_at: float
) -> AsyncGenerator[Event]:
    """Yield the past and then the live events of all sources. `called_at` is when `Cluster.events` was called."""
    began = time.time()
    end = math.inf if until is None else until
    needs_journals = since is None or since < began
    if since is None and follow:
        since = min(called_at, began)
        needs_journals = began - since > BUFFERED_S
    buffered = await _buffered_events(connections)
    journalled: list[Event] = []
    if needs_journals:
        journalled = await _journalled_events(connections, buffered)
    past = [event for event in (*buffered, *journalled) if since is None or event.time >= since]
    for event in sorted(past, key=lambda event: (event.time, event.node, event.seq)):
        if event.time <= end:
            yield event
    if not follow or end <= began:
        return
    # Events are in order, so this keeps each source's highest sequence number.
    last_seqs = {_event_source(connections, event): event.seq for event in buffered}
    # Remember the journalled events, because a node that answers late may send them again.
    seen = {(event.node, event.seq, event.time) for event in journalled}
    send, receive = trio.open_memory_channel[Event](BUFFER_EVENTS)
    scope = trio.CancelScope()
    connections.nursery.start_soon(_follow_all_sources, connections, last_seqs, since or began, send, scope)
    deadline = max(end, time.time()) + LATE_S  # fetching the past events may have lasted beyond `end`
    try:
        while (live := await _next_event_before(receive, deadline)) is not None:
            if live.time <= end and (live.node, live.seq, live.time) not in seen:
                yield live
    except trio.EndOfChannel:
        raise connections.unreachable_error(0) from None
    finally:
        scope.cancel()


async def _next_event_before(receive: trio.MemoryReceiveChannel[Event], end: float) -> Event | None:
    """Return the next event, or None at the Unix time `end`. Raises EndOfChannel if the cluster was deleted."""
    with trio.move_on_after(max(0.0, end - time.time())):
        return await receive.receive()
    return None


async def _follow_all_sources(
    connections: NodeConnections,
    last_seqs: dict[str, int],
    since: float,
    send: trio.MemorySendChannel[Event],
    scope: trio.CancelScope,
) -> None:
    """Follow every source, including nodes that join later, until `scope` is cancelled or the cluster is deleted.

    `last_seqs` has the sequence number of the last event already received from each source. A source without one starts
    at the Unix time `since`.
    """
    followed: dict[str, trio.CancelScope] = {}
    with scope, send:
        async with open_unwrapping_nursery() as nursery:
            while not connections.is_deleted:
                sources = _event_source_names(connections)
                for source in [source for source in followed if source not in sources]:
                    followed.pop(source).cancel()
                for source in sources:
                    if source not in followed:
                        followed[source] = trio.CancelScope()
                        nursery.start_soon(
                            _follow_source,
                            connections,
                            source,
                            last_seqs.pop(source, None),
                            since,
                            send,
                            followed[source],
                        )
                await trio.sleep(SOURCES_POLL_INTERVAL_S)
            nursery.cancel_scope.cancel()


def _event_source_names(connections: NodeConnections) -> list[str]:
    return [HOST, *(node.name for node in connections.manifest.nodes)]


def _event_source(connections: NodeConnections, event: Event) -> str:
    """Return the name of the node that the event came from, or HOST."""
    return event.node if connections.manifest.node(event.node) is not None else HOST


async def _buffered_events(connections: NodeConnections) -> list[Event]:
    """Return the events in every source's buffer, skipping the sources that do not respond."""
    buffered: list[Event] = []

    async def collect(source: str) -> None:
        try:
            async for event in _observe_source(connections, source, -1, follow=False):
                buffered.append(event)  # noqa: PERF401 - keep the events of a source that then stops responding
        except ClientError, CallFailed:
            return

    async def collect_until_silent(source: str) -> None:
        async with open_unwrapping_nursery() as nursery:

            async def give_up() -> None:
                if source == HOST:
                    await trio.sleep(HOST_TIMEOUT_S)
                else:
                    await wait_until_unresponsive(connections, source)
                nursery.cancel_scope.cancel()

            nursery.start_soon(give_up)
            await collect(source)
            nursery.cancel_scope.cancel()

    async with open_unwrapping_nursery() as nursery:
        for source in _event_source_names(connections):
            nursery.start_soon(collect_until_silent, source)
    return buffered


async def _journalled_events(connections: NodeConnections, buffered: list[Event]) -> list[Event]:
    """Return the journalled events that are older than each source's buffered events."""
    # Later entries replace earlier ones, so going backwards keeps the oldest event of each source.
    oldest = {_event_source(connections, event): event for event in reversed(buffered)}
    if HOST not in oldest:
        return []  # the host did not answer just now, so do not wait for its journals
    journalled: list[Event] = []
    for source, journal in (await fetch_journals(connections.host, connections.manifest, events_only=True)).items():
        oldest_buffered = oldest.get(source)
        journalled += [event for _, event in journal if oldest_buffered is None or event.time < oldest_buffered.time]
    return journalled


async def _observe_source(
    connections: NodeConnections, source: str, after_seq: int, *, follow: bool = True
) -> AsyncGenerator[Event]:
    """Stream a source's events after `after_seq`, or all buffered ones for -1. With `follow`, also later ones."""
    call = Observe(after_seq, marks=False, follow=follow)
    answers = connections.host.observe(call) if source == HOST else connections.stream(source, call)
    async with aclosing(answers):
        async for answer in answers:
            if isinstance(answer, Event):
                yield answer


async def _follow_source(
    connections: NodeConnections,
    source: str,
    seq: int | None,
    since: float,
    send: trio.MemorySendChannel[Event],
    scope: trio.CancelScope,
) -> None:
    """Forward one source's events, reconnecting as needed, until `scope` is cancelled.

    `seq` is the last event already received, or None if the source has not answered yet. Events are resumed by sequence
    number rather than by time, because the clock may be set back. A restarted process numbers its events from 1 again.
    """
    process: float | None = None
    with scope:
        while True:
            try:
                current_process = await _process_identity(connections, source)
                if process not in (None, current_process):  # the source has restarted
                    seq = 0
                process = current_process
                if seq is None:
                    async with aclosing(_observe_source(connections, source, -1, follow=False)) as events:
                        async for event in events:
                            seq = event.seq
                            if event.time >= since:
                                await send.send(event)
                async with aclosing(_observe_source(connections, source, seq or -1)) as events:
                    async for event in events:
                        seq = event.seq
                        await send.send(event)
            except ClientError, CallFailed:
                pass  # retry
            await trio.sleep(RETRY_S)


async def _process_identity(connections: NodeConnections, source: str) -> float:
    """Return a value that identifies the source's current process. Raises ClientError."""
    if source == HOST:
        return (await connections.host.report()).pid
    report = await connections.ask(source, GetStatus())
    assert isinstance(report, NodeReport)
    return report.started_at
