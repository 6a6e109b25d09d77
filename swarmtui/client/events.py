"""Merges the events of all nodes and the host into one stream that survives node failures.

Held events are merged by time, with those that journals keep of processes that have ended.
Live ones come as they arrive, each source by itself; when a source is lost it is asked
again for what came after the last event that was seen of it, so nothing is told twice and a hole is announced.
"""

from __future__ import annotations

import math
import time
from collections.abc import AsyncIterator

import trio

from swarmtui.client.errors import ClientError
from swarmtui.client.journals import fetch_journals
from swarmtui.client.routing.connections import Connections
from swarmtui.client.routing.hedged_requests import until_silent
from swarmtui.objects.events import Event
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.node_calls import GetStatus, NodeReport, Observe
from swarmtui.wire.rpc import CallFailed

HOST = ""  # the host among the sources
RETRY_S = 0.25
HELD_QUIET_S = 1.0  # a host that said nothing for so long will not tell what it holds
BUFFER_EVENTS = 1_000
LATE_S = 0.25  # after the moment at which the stream ends, for what happened before it to arrive
SOURCES_LOOK_S = 0.5  # how often nodes that came or went are looked for


async def merged_events(
    cluster: Connections, since: float | None, until: float | None, follow: bool
) -> AsyncIterator[Event]:
    """See `Cluster.events`."""
    began = time.time()
    end = math.inf if until is None else until
    if since is None and follow:
        since = began
    everything = await _held(cluster)
    kept = await _kept(cluster, everything) if since is None or since < began else []
    held = [event for event in (*everything, *kept) if since is None or event.time >= since]
    for event in sorted(held, key=lambda event: (event.time, event.node, event.seq)):
        if event.time <= end:
            yield event
    if not follow or end <= began:
        return
    last = {_source_of(cluster, event): event.seq for event in everything}  # which are in order of each source
    told = {(event.node, event.seq, event.time) for event in kept}  # a node that was silent tells them again
    send, receive = trio.open_memory_channel[Event](BUFFER_EVENTS)
    scope = trio.CancelScope()
    cluster.nursery.start_soon(_follow_all, cluster, last, since or began, send, scope)
    last_call = max(end, time.time()) + LATE_S  # what is held may have been long in coming
    try:
        while (news := await _next_before(receive, last_call)) is not None:
            if news.time <= end and (news.node, news.seq, news.time) not in told:
                yield news
    except trio.EndOfChannel:
        raise cluster.unreachable_error(0) from None
    finally:
        scope.cancel()


async def _next_before(receive: trio.MemoryReceiveChannel[Event], end: float) -> Event | None:
    """None once it is `end`, in seconds since the epoch. Raises EndOfChannel when there will never be another."""
    with trio.move_on_after(max(0.0, end - time.time())):
        return await receive.receive()
    return None


async def _follow_all(
    cluster: Connections,
    last: dict[str, int],
    since: float,
    send: trio.MemorySendChannel[Event],
    scope: trio.CancelScope,
) -> None:
    """Until `scope` is cancelled or the cluster deleted: every source there is, also those that come later."""
    followed: dict[str, trio.CancelScope] = {}
    with scope, send:
        async with open_unwrapping_nursery() as nursery:
            while not cluster.is_deleted:
                sources = _sources(cluster)
                for source in [source for source in followed if source not in sources]:
                    followed.pop(source).cancel()
                for source in sources:
                    if source not in followed:
                        followed[source] = trio.CancelScope()
                        nursery.start_soon(
                            _follow, cluster, source, last.pop(source, None), since, send, followed[source]
                        )
                await trio.sleep(SOURCES_LOOK_S)
            nursery.cancel_scope.cancel()


def _sources(cluster: Connections) -> list[str]:
    return [HOST, *(node.name for node in cluster.manifest.nodes)]


def _source_of(cluster: Connections, event: Event) -> str:
    return event.node if cluster.manifest.node(event.node) is not None else HOST


async def _held(cluster: Connections) -> list[Event]:
    held: list[Event] = []

    async def tell(source: str) -> None:
        try:
            async for answer in _observe(cluster, source, -1, follow=False):
                if isinstance(answer, Event):
                    held.append(answer)  # noqa: PERF401 - what came counts, also of one who falls silent
        except (ClientError, CallFailed):
            return  # it does not answer: what it held cannot be shown

    async def one(source: str) -> None:
        async with open_unwrapping_nursery() as nursery:

            async def give_up() -> None:
                if source == HOST:
                    await trio.sleep(HELD_QUIET_S)
                else:
                    await until_silent(cluster, source)
                nursery.cancel_scope.cancel()

            nursery.start_soon(give_up)
            await tell(source)
            nursery.cancel_scope.cancel()

    async with open_unwrapping_nursery() as nursery:
        for source in _sources(cluster):
            nursery.start_soon(one, source)
    return held


async def _kept(cluster: Connections, held: list[Event]) -> list[Event]:
    """What journals have from before the events that are held."""
    oldest = {_source_of(cluster, event): event for event in reversed(held)}
    if HOST not in oldest:
        return []  # it did not answer, and is not waited for twice
    kept: list[Event] = []
    for source, journal in (await fetch_journals(cluster.host, cluster.manifest, events_only=True)).items():
        first = oldest.get(source)
        kept += [event for _, event in journal if first is None or event.time < first.time]
    return kept


def _observe(cluster: Connections, source: str, after_seq: int, *, follow: bool = True) -> AsyncIterator[object]:
    call = Observe(after_seq, marks=False, follow=follow)
    return cluster.host.observe(call) if source == HOST else cluster.stream(source, call)


async def _follow(
    cluster: Connections,
    source: str,
    seq: int | None,
    since: float,
    send: trio.MemorySendChannel[Event],
    scope: trio.CancelScope,
) -> None:
    """Until `scope` is cancelled. `seq` is the last event that was told of those that it held, None if it has not been heard.
    What comes behind that is new whatever its time, for a clock may be put back; and so is all of another process, which counts
    from 1."""
    life: float | None = None
    with scope:
        while True:
            try:
                now = await _life(cluster, source)
                if life not in (None, now):
                    seq = 0
                life = now
                if seq is None:
                    async for answer in _observe(cluster, source, -1, follow=False):
                        if isinstance(answer, Event):
                            seq = answer.seq
                            if answer.time >= since:
                                await send.send(answer)
                async for answer in _observe(cluster, source, seq or -1):
                    if isinstance(answer, Event):
                        seq = answer.seq
                        await send.send(answer)
            except (ClientError, CallFailed):
                pass  # it is asked again
            await trio.sleep(RETRY_S)


async def _life(cluster: Connections, source: str) -> float:
    """Which process it is: no other has the same. Raises ClientError."""
    if source == HOST:
        return (await cluster.host.report()).pid
    report = await cluster.ask(source, GetStatus())
    assert isinstance(report, NodeReport)
    return report.started_at
