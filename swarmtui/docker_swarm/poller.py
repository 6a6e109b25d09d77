"""Keeps a snapshot of a swarm up to date.

Listing all tasks is expensive, and Docker has no events for them. So each poll lists the nodes and the services with
their task counts, and then only the tasks of services that changed recently or that the user is looking at. All tasks
are listed when a node changes, and periodically: the longer that takes, the less often. A Docker event only makes the
next poll start earlier.
"""

import enum
import itertools
import math
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from typing import NoReturn

import attrs
import trio

from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.differences import Differences, SwarmRecord
from swarmtui.docker_swarm.end_causes import with_end_causes
from swarmtui.docker_swarm.errors import NoSwarmLeader, SwarmError, SwarmUnreachable
from swarmtui.docker_swarm.snapshot import Snapshot, SnapshotBuilder
from swarmtui.objects.events import Event
from swarmtui.util.exception_groups import open_unwrapping_nursery


class PollState(enum.StrEnum):
    """Whether the snapshot is current, and if not, why."""

    LIVE = "live"
    NO_LEADER = "no leader"
    UNREACHABLE = "unreachable"


@attrs.frozen
class PollResult:
    """The result of a poll. `number` counts the results, and `reason` explains a state other than LIVE.

    `snapshot` is the last complete one. `changed`, `removed` and `events` say how it differs from that of the previous
    result, as in `Differences`. `context` is the one in use, if several were named.
    """

    number: int
    state: PollState
    reason: str = ""
    snapshot: Snapshot | None = None
    changed: tuple[SwarmRecord, ...] = ()
    removed: tuple[tuple[str, str], ...] = ()
    events: tuple[Event, ...] = ()
    context: str = ""


@attrs.frozen
class PollTiming:
    interval_s: float = 1.0
    interval_min_s: float = 0.2  # the minimum interval, however many events arrive
    retry_max_s: float = 8.0  # the longest pause between polls while the swarm is unreachable
    active_s: float = 10.0  # how long a service's tasks are polled after a change; longer than Docker's restart delay
    all_tasks_min_s: float = 2.0  # the shortest pause between two periodic listings of all tasks
    all_tasks_factor: float = 20.0  # the pause after listing all tasks, as a multiple of the time it took
    overdue_s: float = 0.5  # a request is overdue after this time plus twice as long as it took last time
    probe_s: float = 1.0  # the time limit of the probes, the small requests that find out why a request is overdue
    slow_s: float = 5.0  # a request this slow marks the snapshot as stale, even if probes succeed


class SwarmPoller:
    """Polls the swarm and reports each update. Call `watch_services` and `poll_soon` in the thread of `run`."""

    def __init__(self, swarm: DockerSwarm, timing: PollTiming | None = None) -> None:
        self._swarm = swarm
        self._timing = timing or PollTiming()
        self._builder = SnapshotBuilder()
        self._last = PollResult(0, PollState.LIVE)
        self._report: Callable[[PollResult], object] = lambda _: None
        self._event_numbers = itertools.count(1)
        self._wake = trio.Event()
        self._watched_service_ids: frozenset[str] = frozenset()  # the IDs of the services that the user is looking at
        self._active_until: dict[str, float] = {}  # until when to poll each recently changed service's tasks
        self._all_tasks_due = -math.inf
        self._took_s: dict[str, float] = {"nodes": 0.0, "info": 0.0}  # the last duration of each kind of request

    def watch_services(self, service_ids: Iterable[str]) -> None:
        """Include the tasks of these services in every poll."""
        self._watched_service_ids = frozenset(service_ids)

    def poll_soon(self) -> None:
        self._wake.set()

    async def run(self, report: Callable[[PollResult], object]) -> NoReturn:
        """Poll forever. `report` is called after each poll, and when a poll is overdue."""
        self._report = report
        timing = self._timing
        pause_s = timing.interval_s
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(self._follow_events)
            nursery.start_soon(self._follow_moves)
            while True:
                self._wake = trio.Event()
                started = trio.current_time()
                try:
                    self._report_snapshot(await self._poll())
                except SwarmError as error:
                    self._all_tasks_due = -math.inf
                    self._report_failure(error)
                is_unreachable = self._last.state is PollState.UNREACHABLE
                with trio.move_on_after(pause_s if is_unreachable else timing.interval_s):
                    await trio.sleep(max(timing.interval_min_s, trio.current_time() - started))
                    await self._wake.wait()
                pause_s = min(2 * pause_s, timing.retry_max_s) if is_unreachable else timing.interval_s

    async def follow_container_ends(self) -> NoReturn:
        """Add why containers have ended to the later snapshots. Run this beside `run`, so that no poll waits for it."""
        ends = self._swarm.container_ends
        while True:
            await trio.sleep(self._timing.interval_s)
            if snapshot := self._last.snapshot:
                ends.keep_only(snapshot.tasks)
                if await ends.ask_about_new(snapshot.tasks, is_in_background=True):
                    self.poll_soon()

    async def _poll(self) -> Snapshot:
        swarm = self._swarm
        builder = self._builder
        timing = self._timing
        if self._last.state is not PollState.LIVE:
            await swarm.verify()
        nodes_changed = await self._timed_request("nodes", swarm.read_nodes(builder))
        changed_ids = await self._timed_request("services", swarm.read_services(builder))
        now = trio.current_time()
        self._active_until = {id: until for id, until in self._active_until.items() if until > now}
        if nodes_changed or now >= self._all_tasks_due:
            changed_ids |= await self._timed_request("tasks", swarm.refresh_tasks(builder, None))
            self._all_tasks_due = now + max(timing.all_tasks_min_s, timing.all_tasks_factor * self._took_s["tasks"])
        elif service_ids := {*changed_ids, *self._watched_service_ids, *self._active_until}:
            changed_ids |= await self._timed_request(
                "tasks", swarm.refresh_tasks(builder, service_ids), is_typical=False
            )
        if self._last.snapshot is not None:
            self._active_until |= dict.fromkeys(changed_ids, now + timing.active_s)
        if not swarm.is_verified:
            await self._timed_request("info", swarm.verify())
        return with_end_causes(builder.build(swarm.cluster, swarm.now()), swarm.container_ends)

    async def _timed_request[T](self, name: str, request: Awaitable[T], is_typical: bool = True) -> T:
        """Await a request, and diagnose it if it is overdue. Without a leader, Docker takes 20 s to return an error.

        The limit depends on how long the last request of this `name` took. If `is_typical` is false, this request's
        duration is not remembered for that purpose.
        """
        started = trio.current_time()
        limit_s = self._timing.overdue_s + 2 * self._took_s.get(name, math.inf)
        result = await _await_with_overdue_action(request, limit_s, self._diagnose_slow_request)
        if is_typical:  # cap the duration, or one slow request would delay noticing the next outage
            self._took_s[name] = min(trio.current_time() - started, limit_s)
        return result

    async def _diagnose_slow_request(self) -> None:
        """Use a second connection to distinguish an unresponsive engine or leader from a slow response."""
        swarm = self._swarm
        context = swarm.context
        suspected_error: SwarmError = SwarmUnreachable(f"{swarm.context} does not respond")

        async def report() -> None:
            if swarm.context == context:  # after a move, the delay says nothing about the manager in use
                self._report_failure(suspected_error)

        try:
            await _await_with_overdue_action(swarm.ping(), self._timing.probe_s, report)
            suspected_error = self._silent_leader_error()
            path = f"/nodes/{swarm.node_id}" if swarm.node_id else "/nodes"
            await _await_with_overdue_action(swarm.get(path), self._timing.probe_s, report)
            await trio.sleep(self._timing.slow_s)
            suspected_error = SwarmUnreachable(f"{swarm.context} is slow to respond")
        except SwarmError as error:
            suspected_error = error
        await report()

    def _silent_leader_error(self) -> NoSwarmLeader:
        return NoSwarmLeader(f"{self._swarm.context} responds, but the swarm's leader does not")

    def _report_snapshot(self, snapshot: Snapshot) -> None:
        differences = Differences(self._last.snapshot, snapshot)
        events = tuple(differences.events(self._event_numbers))
        result = PollResult(
            self._last.number + 1, PollState.LIVE, "", snapshot, differences.changed, differences.removed, events
        )
        self._report_result(result)

    def _report_failure(self, error: SwarmError) -> None:
        state = PollState.NO_LEADER if isinstance(error, NoSwarmLeader) else PollState.UNREACHABLE
        self._report_result(PollResult(self._last.number + 1, state, str(error), self._last.snapshot))

    def _report_result(self, result: PollResult) -> None:
        context = self._swarm.context if self._swarm.has_several_contexts else ""
        self._last = attrs.evolve(result, context=context)
        self._report(self._last)

    async def _follow_moves(self) -> None:
        """Report a move to a manager without a leader at once, because a poll there takes 20 s to fail."""
        while True:
            has_leader = await self._swarm.wait_for_move()
            if not has_leader:
                self._report_failure(self._silent_leader_error())
            self.poll_soon()

    async def _follow_events(self) -> None:
        """Poll early on each Docker event.

        The event stream needs a connection of its own, and a server may ban a client after repeated failed logins. The
        pause between failed attempts therefore doubles without limit.
        """
        query = filters(type=["node", "service", "container"], event=["create", "update", "remove", "start", "die"])
        pause_s = self._timing.interval_s
        while True:
            if self._last.state is PollState.LIVE:
                pause_s *= 2
                with suppress(SwarmError):
                    async with self._swarm.stream("/events", query) as chunks:
                        pause_s = self._timing.interval_s
                        async for _ in chunks:
                            self.poll_soon()
            await trio.sleep(pause_s)


async def _await_with_overdue_action[T](
    request: Awaitable[T], limit_s: float, action: Callable[[], Awaitable[None]]
) -> T:
    """Await the request, and run `action` if it is late. Cancelling the request instead would close its connection."""

    async def act_when_overdue() -> None:
        await trio.sleep(limit_s)
        await action()

    async with open_unwrapping_nursery() as nursery:
        nursery.start_soon(act_when_overdue)
        result = await request
        nursery.cancel_scope.cancel()
    return result
