"""Connects the console to a Docker swarm: turns polls into observations and runs commands."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial

import attrs
import trio

from swarmtui.console.backend import EXIT_UNAVAILABLE, Sink
from swarmtui.console.history.journals import Journal
from swarmtui.console.live.swarm_output import SwarmOutput
from swarmtui.console.live.trio_host import TrioHost, TrioStopped
from swarmtui.console.model.event_buffer import EVENTS_MAX
from swarmtui.console.model.observations import EventSeen, Observation, RecordsSeen, SwarmSeen, TaskUsage, UsageSeen
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.poller import PollResult, PollState, SwarmPoller
from swarmtui.docker_swarm.usage import SamplingPace, UsageSampler
from swarmtui.docker_swarm.usage_gap import UsageGap
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.captured_run import docker_console_command_names, run_captured_on_docker
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events.data import EventData
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.node_calls import RecordsChanged

SPLIT_CHECK_INTERVAL_S = 10.0
USAGE_INTERVAL_S = 10.0
USAGE_CALLS_MAX = 30  # for each engine in each interval; a call costs it up to 7 ms
USAGE_LOGIN_PAUSE_S = 600.0  # the check for a split also tries to log in, and fail2ban counts both


class SwarmLink:
    """The Backend for a Docker swarm. The caller opens and closes `swarm`."""

    def __init__(self, swarm: DockerSwarm) -> None:
        self.swarm = swarm
        self.poller = SwarmPoller(swarm)
        self._usage = UsageSampler(swarm, SamplingPace(USAGE_INTERVAL_S, USAGE_LOGIN_PAUSE_S, USAGE_CALLS_MAX))
        self._measured_services: Collection[str] = frozenset()
        self._trio = TrioHost(self._on_exit)
        self._sink: Sink = lambda _: None
        self._last_poll = PollResult(0, PollState.LIVE)
        self._output: SwarmOutput | None = None

    def start(self, sink: Sink) -> None:
        self._trio.start(partial(self.observe, sink))

    async def stop(self) -> None:
        await self._trio.stop()

    def fetch_log(self, node: str, first: int, last: int) -> None:
        """Do nothing, because Docker does not expose its Raft log."""

    def follow_output(self, tasks: Sequence[tuple[str, str]], *, restart: bool = True) -> None:
        if self._output is not None and self._last_poll.snapshot is not None:
            self._output.follow({id for _, id in tasks}, self._last_poll.snapshot, restart=restart)

    def measure_services(self, names: Collection[str]) -> None:
        """Report the usage of these services' tasks, and of no others."""
        if names != self._measured_services:
            self._measured_services = names
            self._watch_usage()

    async def run(self, words: Sequence[str], agreed: str = "") -> Answer:
        """Run a command. If it changes the swarm, return a confirmation question; pass that as `agreed` to proceed."""
        if self._last_poll.state is not PollState.LIVE and not {"help", "--help"}.intersection(words):
            return Answer(EXIT_UNAVAILABLE, error=self._last_poll.reason)  # fail at once; Docker would take 20 s
        try:
            answer = await self._trio.call(partial(run_captured_on_docker, self.swarm, words, confirmed=agreed))
        except TrioStopped as error:
            return Answer(EXIT_UNAVAILABLE, error=str(error))
        self.poller.poll_soon()
        return answer

    async def follow_key(self, key: str) -> None:
        """Do nothing, because a Docker swarm has no key-value store."""

    async def catch_up(self) -> None:
        """Do nothing, because each command reads the swarm itself before it asks its question."""

    async def fetch_journals(self) -> Mapping[str, Journal]:
        """Return no journals, because Docker keeps none."""
        return {}

    async def complete_names(self, kind: str, prefix: str) -> Sequence[str]:
        """Return no candidates, as names that the snapshot lacks are not fetched from a swarm."""
        return ()

    def command_names(self) -> Sequence[str]:
        return docker_console_command_names()

    async def observe(self, sink: Sink) -> None:
        self._sink = sink
        async with trio.open_nursery() as nursery:
            self._output = SwarmOutput(self.swarm, sink, nursery)
            nursery.start_soon(self.poller.follow_container_ends)
            nursery.start_soon(self._usage.run, self._emit_usage)
            if self.swarm.has_several_contexts:
                nursery.start_soon(self._watch_for_split)
            await self.poller.run(self._emit_update)

    async def _watch_for_split(self) -> None:
        while True:
            await trio.sleep(SPLIT_CHECK_INTERVAL_S)
            await self.swarm.check_for_split(is_routine=True)

    def _emit_update(self, update: PollResult) -> None:
        before = self._last_poll
        self._last_poll = update
        self._watch_usage()
        gaps = tuple(self._usage.find_gaps(update.snapshot.nodes)) if update.snapshot else ()
        for observation in _observations(before, update, self.swarm, gaps):
            self._sink(observation)

    def _watch_usage(self) -> None:
        if snapshot := self._last_poll.snapshot:
            self._usage.watch(task for task in snapshot.tasks if task.service_name in self._measured_services)

    def _emit_usage(self) -> None:
        measurements = self._usage.measurements.items()
        tasks = (TaskUsage(id, found.cpu_percent, found.usage.memory_bytes) for id, found in measurements)
        self._sink(UsageSeen(tuple(tasks)))

    def _on_exit(self, error: BaseException | None) -> None:
        self._output = None
        if error is not None:
            reason = f"the console's connection failed; quit and reopen it: {primary_error(error)!r}"
            self._emit_update(
                PollResult(self._last_poll.number + 1, PollState.UNREACHABLE, reason, self._last_poll.snapshot)
            )


def _observations(
    before: PollResult, update: PollResult, swarm: DockerSwarm, usage_gaps: tuple[UsageGap, ...]
) -> Iterator[Observation]:
    """Convert a poll into observations. An event of the kind `gap` reports a change in the connection's state."""
    is_leaderless = update.state is PollState.NO_LEADER
    seen = SwarmSeen(
        failure=update.reason,
        is_leaderless=is_leaderless,
        context=update.context,
        sides=swarm.sides,
        usage_gaps=usage_gaps,
    )
    if update.snapshot is not None:
        seen = attrs.evolve(seen, managers=update.snapshot.quorum.managers, read_at=update.snapshot.time)
    yield seen
    if update.changed or update.removed:
        yield RecordsSeen("", RecordsChanged(update.number, False, update.changed, update.removed))
    yield from map(EventSeen, update.events[:EVENTS_MAX])
    if before.context and update.context not in ("", before.context):
        yield _connection_event(swarm, f"now using {update.context} instead of {before.context}")
    is_first = before.snapshot is None and update.snapshot is not None
    if is_first or update.state is not before.state:
        text = update.reason or ("connected to the swarm" if is_first else "the swarm responds again")
        yield _connection_event(swarm, text)


def _connection_event(swarm: DockerSwarm, text: str) -> EventSeen:
    now = swarm.now()  # not read earlier, because the history skips events from before its first observation
    return EventSeen(Event(now, swarm.context, 0, EventKind.GAP.value, text, data=EventData(derived=True).as_dict()))
