"""Waits for a starting cluster to elect a leader and register its nodes, and explains why a node stays off."""

import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

import trio

from swarmtui.client.status import ClusterStatus
from swarmtui.commands.cluster.query.log_replay import entries_to_replay, managers_reading_logs
from swarmtui.commands.cluster.query.quorum_advice import recovery_advice
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.cluster.waiting.polling import POLL_S, Poller
from swarmtui.commands.cluster.waiting.up_progress import UpProgress
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.datadir.layout import Layout
from swarmtui.objects.faults.fault_kinds import FaultKind, traits_of
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import open_unwrapping_nursery
from swarmtui.wire.host_calls import FaultReport, HostReport, NodePower, Power
lazy from swarmtui.client.cluster import Cluster

FIRST_POLL_S = 0.01  # a single manager is the leader as soon as it listens
STARTS_POLL_S = 1.0
BUSY_HOST_TIMEOUT_S = 20.0  # the host shares the cores with all the nodes that it is starting
REGISTRATION_LIMIT_S = 20.0
NODE_START_S = 5.0  # a node that is younger than this may simply still be starting
LONG_READ_S = 2.0  # a manager with a short log has opened its port by then
OFF = (Power.KILLED, Power.STOPPED, Power.EXITED)
_LOST = (Power.REFUSED, Power.EXITED)  # a node in these states has failed to start, although `up` tried


class StartupWait:
    """The waits of `up` before the project is applied. They have no timeout, so the caller must set a deadline.

    `on_progress` is called with the current time while nodes start, and while managers work through a long log.
    """

    def __init__(self, context: Context, progress: UpProgress, on_progress: Callable[[float], None]) -> None:
        self._context = context
        self._progress = progress
        self._on_progress = on_progress
        self._entries_left = 0  # to replay, at the last poll
        self.reasons = ["no answer from any node"]  # why the wait is not over yet, for the timeout message

    async def retry_until_reachable[T](self, request: Callable[[], Awaitable[T]]) -> T:
        """Call `request` until it no longer fails with a temporary error, and return its result."""
        while True:
            try:
                return await request()
            except ExpectedError as error:
                if not is_retryable(self._context, error):
                    raise
                self.reasons = [str(error)]
            await trio.sleep(POLL_S)

    async def start_nodes(self) -> None:
        """Start the nodes that were killed or stopped or have exited. Paused and refused nodes are left alone."""
        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(self._observe_starts)
            await self.retry_until_reachable(self._start_stopped_nodes)
            nursery.cancel_scope.cancel()

    async def _observe_starts(self) -> None:
        """Report each node that starts as progress. A hundred of them can take longer than the default timeout."""
        most_started = 0
        while True:
            await trio.sleep(STARTS_POLL_S)
            try:
                report = await self._context.cluster.host.report(BUSY_HOST_TIMEOUT_S)
            except ExpectedError:  # `_start_stopped_nodes` reports it
                continue
            started = sum(node.power not in OFF for node in report.nodes)
            if started > most_started:
                most_started = started
                self._on_progress(trio.current_time())
                self.reasons = [f"{started} of {len(report.nodes)} nodes have started"]

    async def _start_stopped_nodes(self) -> None:
        host = self._context.cluster.host
        waiting = _stopped_nodes(await host.report())
        while waiting:
            name = waiting.pop(0)
            with suppress(ExpectedError):  # the health wait reports this node, with a suggested fix
                await host.power(name, "start")
            # A new host starts its nodes by itself, and on a busy machine each needless request is slow.
            still_stopped = _stopped_nodes(await host.report(BUSY_HOST_TIMEOUT_S))
            waiting = [name for name in waiting if name in still_stopped]

    async def wait_for_leader(self) -> None:
        """Wait until the logs are replayed and a leader has a quorum. Raises CommandFailed if no quorum can form."""
        async for _ in Poller(FIRST_POLL_S):
            status = None
            with suppress(ExpectedError):
                status = await self._context.cluster.status()
            if status is not None:
                if self._observe_replay(status) or await self._observe_reading(status):
                    continue
                quorum = status.quorum
                if status.leader is not None and quorum.held:
                    return
                leader = "no leader" if quorum.known else "leader unknown"
                reachable = f"{quorum.reachable} of {quorum.voters} managers reachable"
                self.reasons = [f"{leader}, {reachable}, {quorum.needed} needed"]
                await _fail_if_quorum_impossible(self._context.cluster, status)
            fail_if_cluster_stopped(self._context)
            self._progress.show_cluster_starting("waiting for a leader")

    def _observe_replay(self, status: ClusterStatus) -> bool:
        """Return whether a manager is replaying a long log, and if so, show and report its progress."""
        entries_left = entries_to_replay(status)
        if not entries_left:
            return False
        if entries_left != self._entries_left:
            self._entries_left = entries_left
            self._on_progress(trio.current_time())
        self.reasons = [f"the replay of the log has {entries_left:,} entries left"]
        self._progress.show_cluster_starting(f"{entries_left:,} entries left", state="replaying log")
        return True

    async def _observe_reading(self, status: ClusterStatus) -> bool:
        """Return whether a manager is reading a long log, and if so, show that and report it as progress."""
        silent = {node.name for node in status.nodes if node.state == "unknown"}
        if not silent:
            return False
        cluster = self._context.cluster
        nodes = (await cluster.host.report()).nodes
        slow = [node for node in nodes if node.name in silent and time.time() - node.since > LONG_READ_S]
        reading = await managers_reading_logs(cluster, slow)
        if not reading:
            return False
        self._on_progress(trio.current_time())
        self._progress.show_cluster_starting(", ".join(reading), state="reading log")
        return True

    async def wait_for_registrations(self) -> None:
        """Wait until the nodes have registered and reported the state of their tasks to the leader.

        Until then the store describes the previous run: killed tasks seem to run, and a new task can be assigned to a
        node that is about to be marked down. The scheduler also spreads tasks only over nodes that have registered.
        """
        cluster = self._context.cluster
        awaited = [node.name for node in cluster.manifest.nodes]
        with trio.move_on_after(REGISTRATION_LIMIT_S):
            async for _ in Poller(FIRST_POLL_S):
                reports = await gather(*(partial(cluster.report, name) for name in awaited))
                awaited = [
                    name for name, report in zip(awaited, reports, strict=True) if report is None or report.is_behind
                ]
                if awaited:
                    host = await cluster.host.report()
                    awaited = [
                        node.name for node in host.nodes if node.name in awaited and not _is_off_or_cut_off(node, host)
                    ]
                if not awaited:
                    break
                self.reasons = [f"{name} has not registered" for name in awaited]
                self._progress.show_cluster_starting(f"waiting for {', '.join(awaited)}")
            await fetch(self._context, "node", consistent=True)  # ensures that later reads include the registrations

    async def wait_for_holds(self) -> None:
        """Wait until the host has recorded that the cluster is no longer shutting down.

        Before it records that, the host holds the services, so that they start no task until `up` has applied the file
        (`markers.left_out`). If `up` went ahead, it could release the services first, and nothing would end the hold
        that follows.
        """
        self.reasons = ["the host has not recorded that the cluster is up"]
        async for _ in Poller(FIRST_POLL_S):
            tables = await fetch(self._context, "cluster", consistent=True)
            if not any(cluster.shutting_down for cluster in tables.clusters):
                return


def _stopped_nodes(host: HostReport) -> list[str]:
    return [node.name for node in host.nodes if node.power in OFF]


def fail_if_cluster_stopped(context: Context) -> None:
    """Raise CommandFailed if the host has ended, as after `down` or a kill. Its nodes end with it."""
    directory = context.cluster.directory
    if not context.machine.is_running(directory):
        log = Layout(directory).host_log
        raise CommandFailed(f"the cluster stopped while up was waiting; see {log}, or start it with: swarmtui up")


def is_retryable(context: Context, error: ExpectedError) -> bool:
    """Whether a failed request is worth retrying. On a busy machine, a start can take longer than one timeout."""
    return error.is_temporary and context.machine.is_running(context.cluster.directory)


async def _fail_if_quorum_impossible(cluster: Cluster, status: ClusterStatus) -> None:
    """Raise CommandFailed if no quorum can form, because too many managers refuse to start, exited or are paused.

    The quorum size is known only once a manager has reported the voters, because a refused manager may have been
    removed from the cluster. Until then, one manager that can run is enough to keep waiting.
    """
    report = await cluster.host.report()
    managers = [node for node in report.nodes if node.role == "manager"]
    explanations = [_explain_node_off(node, report) for node in managers]
    problems = [text for text in explanations if text]
    can_run = len(managers) - len(problems)
    needed = status.quorum.needed if status.term else 1
    if managers and can_run < needed:
        advice = await recovery_advice(cluster)  # preferred, as replacing a manager needs a quorum
        raise CommandFailed(advice or "; ".join(problems))


def _explain_node_off(node: NodePower, report: HostReport) -> str:
    """Explain why the node needs the user's help to run, and how to fix it. Return "" for temporary faults."""
    if node.power in _LOST:
        retry = f"; try again with: swarmtui start {node.name}" if node.power is Power.EXITED else ""
        return f"{node.name}: {node.text}{retry}"
    has_lasting_pause = any(fault.kind == FaultKind.PAUSE for fault in _lasting_faults(node, report))
    if node.power is Power.PAUSED and has_lasting_pause:
        return f"{node.name} is paused; resume it with: swarmtui resume {node.name}"
    return ""


def _is_off_or_cut_off(node: NodePower, report: HostReport) -> bool:
    """Whether the node is off, or a fault without a time limit may cut it off from the leader."""
    return bool(_explain_node_off(node, report) or _lasting_cuts(node, report))


def explain_lost_node(node: NodePower, report: HostReport, now: float) -> str:
    """Explain why an unready node will not recover by itself, and how to fix it. Return "" if it still may."""
    cuts = _lasting_cuts(node, report)
    is_starting = 0 <= now - node.since < NODE_START_S
    if cuts and node.power is Power.RUNNING and not is_starting:
        return f"{node.name} is cut off ({cuts[-1].text}); reconnect it with: swarmtui heal"
    return _explain_node_off(node, report)


def _lasting_cuts(node: NodePower, report: HostReport) -> list[FaultReport]:
    return [fault for fault in _lasting_faults(node, report) if traits_of(fault.kind).drops_all_messages]


def _lasting_faults(node: NodePower, report: HostReport) -> list[FaultReport]:
    """Return the node's faults that have no time limit."""
    return [fault for fault in report.faults if fault.until is None and node.name in fault.nodes]
