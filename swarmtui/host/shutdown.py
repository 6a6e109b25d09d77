"""Shuts the cluster down, first recording the shutdown in the Raft log so that stopped tasks do not count as failed."""

import contextlib
import shutil
from collections.abc import Awaitable, Callable, Iterable
from functools import partial

import attrs
import trio

from swarmtui.agent.task.sweep import kill_marked
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.given.private import forget_values
from swarmtui.datadir.markers.step_runs import STEP_RUNS_NAME
from swarmtui.datadir.markers.synced_files import SYNCED_NAME
from swarmtui.engine.leftovers import remove_all_containers, remove_exited_containers, remove_unused_networks
from swarmtui.host.ending_order import dependents_limit_s, stop_dependents
from swarmtui.host.events import EventRing
from swarmtui.host.feed import Feed, ManagerView
from swarmtui.host.node_client import NodeClient
from swarmtui.host.node_control import NodeControl
from swarmtui.host.node_registry import NodeRegistry
from swarmtui.host.running_managers import COMMIT_TIMEOUT_S, RunningManagers
from swarmtui.host.supervisor import NodeCallFailed
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import EventName, Named
from swarmtui.objects.jobs import has_finished
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.updates import apply_start

NETWORK_REMOVAL_LIMIT_S = 2.0  # for the first attempt, which runs while the nodes exit


async def run_concurrently(functions: Iterable[Callable[[], Awaitable[object]]]) -> None:
    async with trio.open_nursery() as nursery:
        for function in functions:
            nursery.start_soon(function)


def without_stop(service: Service, tasks: Iterable[Task]) -> Service:
    """Return a stopped service as the cluster's next start should find it. One that had finished stays finished."""
    if has_finished(service, tasks):
        return attrs.evolve(service, run_state=RunState.RUNNING, stopped_by_name=False)
    return apply_start(service)


def _transactions_to_clear_stops(view: ManagerView) -> list[Transaction]:
    stopped = (service for service in view.services.values() if service.run_state is RunState.STOPPED)
    started = (without_stop(service, view.tasks.values()) for service in stopped)
    return [Transaction((Update(service, version=service.version),)) for service in started]


class Shutdown:
    """The shutdown sequence. Setting `requested` starts it, and `done` is set once every node has stopped."""

    def __init__(
        self,
        layout: Layout,
        registry: NodeRegistry,
        power: NodeControl,
        feed: Feed,
        node_client: NodeClient,
        managers: RunningManagers,
        events: EventRing,
        *,
        is_node_running: Callable[[str], bool],
        next_change: Callable[[], trio.Event],
        announce_limit: Callable[[float], None],
    ) -> None:
        self._layout = layout
        self._registry = registry
        self._power = power
        self._feed = feed
        self._node_client = node_client
        self._managers = managers
        self._events = events
        self._is_node_running = is_node_running  # tells whether a node is running, given its ID
        self._next_change = next_change  # returns an event that is set when the records change
        self._announce_limit = announce_limit  # tells clients how many seconds the shutdown may take
        self.requested = trio.Event()
        self.done = trio.Event()

    async def run(self) -> None:
        await self.requested.wait()
        await self.stop_all()

    async def stop_all(self) -> None:
        """Stop dependent services, then all nodes, and finally remove leftover processes and containers."""
        limit_s = self._power.stop_limit_s()
        total_s = dependents_limit_s(self._feed.newest_view) + limit_s
        self._announce_limit(total_s)
        self._events.emit(EventKind.HOST, f"shutting down (timeout {total_s:g} s)", data=Named(what=EventName.SHUTDOWN))
        supervisors = self._power.supervisors.values()
        self._power.end_slow_motion("shut down")
        is_recorded = await self._commit_shutdown_flag()
        if is_recorded:
            await self._clear_stopped_flags()
        async with trio.open_nursery() as removals:
            # Removing containers is slow, so do it while the other services are still stopping.
            def remove(service: str) -> None:
                removals.start_soon(
                    remove_exited_containers, self._layout.directory, self._registry.manifest.id, service
                )

            if is_recorded:
                overdue_services = await stop_dependents(
                    lambda: self._feed.newest_view, self._next_change, self._is_node_running, self._stop_tasks, remove
                )
                for name in overdue_services:
                    self._emit(f"{name} was not seen to exit after its grace period; it will stop with its nodes")
                removals.start_soon(self._remove_networks_after_last_task)
            with trio.move_on_after(limit_s):
                await run_concurrently(partial(supervisor.stop, limit_s) for supervisor in supervisors)
            removals.cancel_scope.cancel()
        await run_concurrently(supervisor.kill for supervisor in supervisors)
        self._power.clear_faults()
        await kill_marked(self._registry.manifest.id)
        nodes = [self._layout.node(node.name).directory for node in self._registry.manifest.nodes]
        shutil.rmtree(self._layout.directory / SYNCED_NAME, ignore_errors=True)
        shutil.rmtree(self._layout.directory / STEP_RUNS_NAME, ignore_errors=True)
        forget_values(self._layout.directory, self._registry.manifest.id)
        await remove_all_containers(nodes, self._registry.manifest.id, self._emit)
        self._emit("every node has stopped")
        self.done.set()

    async def _remove_networks_after_last_task(self) -> None:
        """Remove the networks, which is slow, while the nodes remove their last containers and exit."""
        while not all(task.status.state.is_terminal for task in self._feed.newest_view.tasks.values()):
            await self._next_change().wait()
        # The engine would carry on with a cancelled removal, and the final cleanup would then run into it.
        with trio.CancelScope(shield=True, deadline=trio.current_time() + NETWORK_REMOVAL_LIMIT_S):
            await remove_unused_networks(self._layout.directory, self._registry.manifest.id)

    async def _stop_tasks(self, node_id: str, task_ids: Iterable[str]) -> None:
        node = next((node for node in self._registry.manifest.nodes if node.id == node_id), None)
        if node is not None and self._is_node_running(node_id):
            with contextlib.suppress(NodeCallFailed):
                await self._node_client.stop_tasks(node, task_ids)

    async def _commit_shutdown_flag(self) -> bool:
        """Commit the cluster's `shutting_down` flag and return whether that succeeded, which requires a quorum."""
        cluster = self._feed.newest_view.cluster
        if cluster is None:
            return False
        if cluster.shutting_down:
            return True
        change = Transaction((Update(attrs.evolve(cluster, shutting_down=True), version=cluster.version),))
        with trio.move_on_after(COMMIT_TIMEOUT_S):
            if await self._managers.propose_in_order([change]):
                return True
        self._emit("no quorum to record the shutdown; continuing anyway")
        return False

    async def _clear_stopped_flags(self) -> None:
        """Clear the services' `stopped` flags, so that the next `up` starts them. They stay down until then."""
        with trio.move_on_after(COMMIT_TIMEOUT_S):
            while True:
                changed = self._next_change()
                view = self._feed.newest_view
                # The feed lags behind the log. Once it shows the shutdown, it also shows every earlier `stop`.
                is_current = view.cluster is not None and view.cluster.shutting_down
                if is_current and await self._managers.propose_in_order(_transactions_to_clear_stops(view)):
                    return
                await changed.wait()

    def _emit(self, text: str) -> None:
        self._events.emit(EventKind.HOST, text)
