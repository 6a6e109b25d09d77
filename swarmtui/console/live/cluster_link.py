"""Connects the console to a running cluster. One trio task observes each of these sources:

    each node   its status report, then a stream of marks (brief status updates) and events
    records     a stream of the stored records from the most up-to-date manager (`records_follower`)
    the host    its events, and its report of processes and faults: after each event, and twice a second during a fault
    ports       the host's counts of connections, for each second with traffic
    the log     the ranges that the screen needs, one request per node at a time (`log_requests`)
    output      a stream for each followed task (`output_streams`)
    usage       CPU and memory of the running tasks, every two seconds while they change (`usage`)
    values      once the user has used a key, each manager's value after it has applied entries (`value_follower`)
    steps       a stream of each manager's Raft steps (`step_follower`)

Failures are reported as observations and retried until `stop` is called.
"""

import contextlib
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from pathlib import Path

import trio

from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.client.discovery import find_cluster, read_manifest
from swarmtui.client.errors import ClientError, NoCluster, NotReached
from swarmtui.client.journals import FetchedJournal, fetch_journals
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.console.backend import EXIT_UNAVAILABLE, Sink
from swarmtui.console.keys.next_colour import COLOUR_KEY
from swarmtui.console.live.log_requests import LogRequests
from swarmtui.console.live.output_streams import OutputStreams
from swarmtui.console.live.records_follower import RecordsFollower
from swarmtui.console.live.step_follower import StepFollower
from swarmtui.console.live.trio_host import TrioHost, TrioStopped
from swarmtui.console.live.usage import report_usage
from swarmtui.console.live.value_follower import ValueFollower
from swarmtui.console.model.observations import (
    ConnectionsSeen,
    EventSeen,
    HostSeen,
    MarkSeen,
    NodeLinked,
    NodeLost,
    NodesSeen,
    Observation,
    RecordsSeen,
)
from swarmtui.console.share.hidden_values import HiddenValues
from swarmtui.explain.event_fields import event_subtype
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.captured_run import console_command_names, run_captured
from swarmtui.interpreter.completion_names import TIMEOUT_S, fetch_names
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import EventName
from swarmtui.objects.manifest import NodeEntry
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.host_calls import ConnectionCounts, HostReport, WatchConnections
from swarmtui.wire.node_calls import GetStatus, Mark, NodeReport, Observe
from swarmtui.wire.rpc import CallFailed

RETRY_S = 0.2
STARTING_RETRY_S = 0.1
RETRY_MAX_S = 1.0
BACKOFF_FACTOR = 1.5
REPORT_TIMEOUT_S = 2.0
HOST_POLL_S = 0.5
HOST_IDLE_POLL_S = 2.0  # while the report stays the same and has no faults, whose counters change without an event
HOST_POLL_MAX_S = 3.0  # the longest backoff while the host does not respond

Failure = (ClientError, CallFailed)


class ClusterLink:
    """The Backend for a local cluster. `role` selects the client certificate: `admin` or the read-only `observer`.

    `starting` is a function that starts the cluster. While it runs, unreachable nodes are not reported as lost.
    `afterwards` follows it, and is cancelled when the console closes.
    With `is_shared`, others see the screen, so the records and the tasks' output come without credentials.
    """

    def __init__(
        self,
        directory: Path,
        *,
        role: str = "admin",
        starting: Callable[[], Awaitable[None]] | None = None,
        afterwards: Callable[[], Awaitable[None]] | None = None,
        is_shared: bool = False,
    ) -> None:
        self._directory = directory
        self._role = role
        self._is_shared = is_shared
        self._hidden_values = HiddenValues()
        self._starting = starting  # None once the cluster has started
        self._afterwards = afterwards
        self._trio = TrioHost(self._on_trio_exit)
        self._failure = ""  # why the trio run has crashed
        self._records_follower = RecordsFollower(self._emit)
        self._host_changed = trio.Event()  # makes `_poll_host` ask for a report at once
        self._host_polled = trio.Event()  # makes `_follow_nodes` read the manifest again

        # Set by `observe`.
        self._sink: Sink | None = None
        self._cluster: Cluster | None = None
        self._log_requests: LogRequests | None = None
        self._outputs: OutputStreams | None = None
        self._values: ValueFollower | None = None
        self._steps: StepFollower | None = None

    # ---------------------------------------------------------------------------------------------- from the screen

    def start(self, sink: Sink) -> None:
        self._trio.start(partial(self.observe, sink))

    async def stop(self) -> None:
        await self._trio.stop()

    def fetch_log(self, node: str, first: int, last: int) -> None:
        if self._log_requests is not None:
            self._log_requests.request(node, first, last)

    def follow_output(self, tasks: Sequence[tuple[str, str]], *, restart: bool = True) -> None:
        if self._outputs is not None:
            self._outputs.follow(tasks, restart=restart)

    async def run(self, words: Sequence[str]) -> Answer:
        cluster = self._cluster
        if cluster is None:
            return Answer(EXIT_UNAVAILABLE, error=self._failure or "not connected yet")
        try:
            answer = await self._trio.call(partial(self._run_command, cluster, words))
        except TrioStopped as error:
            return Answer(EXIT_UNAVAILABLE, error=str(error))
        self._host_changed.set()
        return answer

    async def follow_key(self, key: str) -> None:
        if self._cluster is not None:
            with contextlib.suppress(TrioStopped):
                await self._trio.call(partial(self.follow_key_in_trio, key))

    async def catch_up(self) -> None:
        if self._cluster is not None:
            with contextlib.suppress(TrioStopped):
                await self._trio.call(partial(self._catch_up, self._cluster))

    async def fetch_journals(self) -> Mapping[str, FetchedJournal]:
        if (cluster := self._cluster) is None:
            return {}
        try:
            return await self._trio.call(partial(fetch_journals, cluster.host, cluster.manifest))
        except TrioStopped:
            return {}

    async def complete_names(self, kind: str, prefix: str) -> Sequence[str]:
        async def fetch(cluster: Cluster) -> list[str]:
            with trio.move_on_after(TIMEOUT_S):
                completions = await fetch_names(cluster, kind, prefix)
                return [completion.word for completion in completions]
            return []

        if self._cluster is None:
            return ()
        try:
            return await self._trio.call(partial(fetch, self._cluster))
        except ClientError, CallFailed, TrioStopped:
            return ()

    def command_names(self) -> Sequence[str]:
        return console_command_names()

    # -------------------------------------------------------------------------------------------------------- trio

    async def _run_command(self, cluster: Cluster, words: Sequence[str]) -> Answer:
        return await run_captured(cluster, words)

    async def follow_key_in_trio(self, key: str) -> None:
        if self._values is not None:
            await self._values.follow(key)

    async def _catch_up(self, cluster: Cluster) -> None:
        with trio.move_on_after(REPORT_TIMEOUT_S), contextlib.suppress(*Failure):
            self._emit(HostSeen(await cluster.host.report()))
            if source := self._records_follower.source:
                await self._fetch_report(cluster, source)
                await self._records_follower.refresh()

    def _emit(self, observation: Observation) -> None:
        if self._is_shared and isinstance(observation, RecordsSeen):
            observation = RecordsSeen(observation.node, self._hidden_values.hide(observation.change))
        if self._sink is not None:
            self._sink(observation)

    def _on_trio_exit(self, error: BaseException | None) -> None:
        """Handle the end of the trio run. After a crash, report every node as lost with the error as the reason."""
        self._cluster = None
        if error is not None:
            self._failure = f"the console's connection failed: {_describe_error(primary_error(error))}"
            for node in self._records_follower.heard_nodes:
                self._emit(NodeLost(node, self._failure))

    async def observe(self, sink: Sink) -> None:
        """Pass observations to `sink` until cancelled. `swarmtui record` calls this directly, without Textual."""
        self._sink = sink
        async with connect_to(find_cluster(self._directory), self._role) as cluster, trio.open_nursery() as nursery:
            self._values = ValueFollower(cluster, self._emit, nursery)
            await self._on_connected(cluster, nursery)
            self._log_requests = LogRequests(cluster, self._emit, nursery)
            self._outputs = OutputStreams(cluster, self._emit, nursery, hides_credentials=self._is_shared)
            self._steps = StepFollower(cluster, self._emit, nursery)
            nursery.start_soon(self._follow_nodes, cluster, nursery)
            nursery.start_soon(self._values.follow_if_set, COLOUR_KEY)
            nursery.start_soon(self._records_follower.run, cluster)
            nursery.start_soon(self._follow_host, cluster)
            nursery.start_soon(self._poll_host, cluster)
            nursery.start_soon(self._follow_connections, cluster)
            records = self._records_follower.records
            nursery.start_soon(report_usage, ThisMachine(), cluster, records, self._emit, self._role == "admin")
            if self._starting is not None:
                await self._starting()
                self._starting = None
            if self._afterwards is not None:
                await self._afterwards()

    async def _on_connected(self, cluster: Cluster, nursery: trio.Nursery) -> None:
        self._cluster = cluster

    # ------------------------------------------------------------------------------------------------------------ nodes

    async def _follow_nodes(self, cluster: Cluster, nursery: trio.Nursery) -> None:
        """Keep one observer task running for each node in the manifest.

        The manifest is read again after each poll of the host, which follows the host's event for each change.
        """
        assert self._steps is not None
        reported_nodes: tuple[NodeEntry, ...] = ()
        scopes: dict[str, trio.CancelScope] = {}
        while True:
            nodes = cluster.manifest.nodes
            if nodes != reported_nodes:
                self._emit(NodesSeen(nodes))
                self._steps.follow({node.name for node in cluster.manifest.managers})
                for node_id in scopes.keys() - {node.id for node in nodes}:
                    scopes.pop(node_id).cancel()
                for node in nodes:
                    if node.id not in scopes:
                        scope = scopes[node.id] = trio.CancelScope()
                        nursery.start_soon(self._observe_until_removed, scope, cluster, node.name)
                reported_nodes = nodes
            self._host_polled = trio.Event()
            await self._host_polled.wait()

    async def _observe_until_removed(self, scope: trio.CancelScope, cluster: Cluster, node: str) -> None:
        with scope:
            await self._observe_node(cluster, node)
        self._records_follower.forget_node(node)

    async def _fetch_report(self, cluster: Cluster, node: str) -> NodeReport | None:
        report = await cluster.ask(node, GetStatus(), REPORT_TIMEOUT_S)
        if isinstance(report, NodeReport):
            self._emit(NodeLinked(node, report))
            return report
        return None

    async def _observe_node(self, cluster: Cluster, node: str) -> None:
        """Stream one node's status updates and events, reconnecting with backoff."""
        assert self._values is not None
        assert self._steps is not None
        seq = -1
        started_at = 0.0
        pause = RETRY_S
        while True:
            try:
                report = await self._fetch_report(cluster, node)
                if report is not None:
                    self._steps.on_node_linked(node)
                    if report.started_at != started_at:  # a restarted node numbers its events from 1 again
                        seq = -1
                        started_at = report.started_at
                    pause = RETRY_S
                async for item in cluster.stream(node, Observe(seq, marks=True)):
                    if isinstance(item, Mark):
                        self._records_follower.on_mark(node, item)
                        self._values.on_mark(node, item)
                        self._emit(MarkSeen(node, item))
                    elif isinstance(item, Event):
                        seq = item.seq
                        self._emit(EventSeen(item))
                        if event_subtype(item) == EventName.MEMBERS:
                            await self._fetch_report(cluster, node)  # refetch, as only reports list the voters
                self._emit(NodeLost(node, "connection closed"))
            except Failure as error:
                if self._starting is not None and not started_at:
                    await trio.sleep(STARTING_RETRY_S)
                    continue
                self._records_follower.forget_node(node)
                refused = isinstance(error, NotReached) and error.refused
                self._emit(NodeLost(node, getattr(error, "reason", "") or str(error), refused))
            self._values.forget_node(node)
            await trio.sleep(pause)
            pause = min(RETRY_MAX_S, pause * BACKOFF_FACTOR)

    # --------------------------------------------------------------------------------------------------------- host

    async def _follow_host(self, cluster: Cluster) -> None:
        """Stream the host's events. Each one triggers a poll of its report, because the faults may have changed."""
        seq = -1
        pause = RETRY_S
        while True:
            try:
                async for item in cluster.host.observe(Observe(seq, marks=False)):
                    if isinstance(item, Event):
                        seq = item.seq
                        pause = RETRY_S
                        self._emit(EventSeen(item))
                        self._host_changed.set()
            except Failure:
                seq = -1  # the host may have restarted, so request all of its events again
            self._host_changed.set()  # the stream has ended, so the host may be gone
            await trio.sleep(pause)
            pause = min(HOST_POLL_MAX_S, pause * BACKOFF_FACTOR)

    async def _follow_connections(self, cluster: Cluster) -> None:
        """Stream the host's counts of connections."""
        while True:
            with contextlib.suppress(*Failure):
                async for counts in cluster.host.observe(WatchConnections()):
                    if isinstance(counts, ConnectionCounts):
                        self._emit(ConnectionsSeen(counts))
            await trio.sleep(RETRY_MAX_S)

    async def _poll_host(self, cluster: Cluster) -> None:
        pause = HOST_POLL_S
        report: HostReport | None = None
        while True:
            self._host_changed = trio.Event()
            before = report
            try:
                report = await cluster.host.report(REPORT_TIMEOUT_S)
                self._emit(HostSeen(report))
                is_idle = report == before and not report.faults
                pause = HOST_IDLE_POLL_S if is_idle else HOST_POLL_S
            except Failure as error:
                if self._starting is not None:
                    await trio.sleep(STARTING_RETRY_S)
                    continue
                gone = self._why_cluster_is_gone(cluster)
                self._emit(HostSeen(None, gone or str(error), final=bool(gone)))
                pause = min(HOST_POLL_MAX_S, pause * BACKOFF_FACTOR)
            self._host_polled.set()
            with trio.move_on_after(pause):
                await self._host_changed.wait()

    @staticmethod
    def _why_cluster_is_gone(cluster: Cluster) -> str:
        """Return why this cluster is permanently gone, or "" if it may come back."""
        try:
            manifest = read_manifest(cluster.directory)
        except NoCluster:
            return "its directory no longer exists: type :q to quit"
        if manifest.id != cluster.manifest.id:
            return "another cluster now uses its directory: type :q and reopen the console"
        return ""


def _describe_error(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}" if str(error) else type(error).__name__
