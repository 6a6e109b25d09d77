"""Prepares the store of a cluster that has started again: holds its services, and clears its `shutting_down` flag."""

from collections.abc import Callable, Sequence
from pathlib import Path
from time import time as wall_time

import attrs
import trio

from swarmtui.agent.task.directory import TaskDirectory
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.left_out import (
    are_holds_pending,
    set_holds_pending,
    transactions_to_hold,
    transactions_to_roll_back,
    transactions_to_stop,
)
from swarmtui.host.feed import Feed
from swarmtui.host.running_managers import RunningManagers
from swarmtui.objects.manifest import Manifest
from swarmtui.objects.operations import Require, Transaction, Update
from swarmtui.objects.records import AnyRecord, Cluster, Service, Task
from swarmtui.objects.slots.lifecycle import is_runnable
from swarmtui.objects.states import TaskState
from swarmtui.objects.withdrawal import transactions_to_withdraw

CLEAR_RETRY_S = 0.2
HOLD_RETRY_S = 0.03  # short, because no task starts until then


@attrs.frozen
class Startup:
    """`next_change` returns an event that is set when the records change. The work ends once `shutdown` is set."""

    _directory: Path
    _manifest: Callable[[], Manifest]
    _managers: RunningManagers
    _feed: Feed
    _next_change: Callable[[], trio.Event]
    _shutdown: trio.Event
    _is_past_holds: trio.Event = attrs.field(init=False, factory=trio.Event)

    async def run(self) -> None:
        await self._hold_services()
        self._is_past_holds.set()
        await self._clear_shutdown_flag()

    def withdraw_late_request(self) -> None:
        """Withdraw a request for holds that came too late, so that no starting node waits for it.

        An `up` can find the cluster stopped, and ask only after another `up` has started it. A request that comes
        during a shutdown is meant for the next host.
        """
        if self._is_past_holds.is_set() and not self._shutdown.is_set() and are_holds_pending(self._directory):
            set_holds_pending(self._directory, False)

    async def _hold_services(self) -> None:
        """Keep all services from starting tasks until `up` has applied the file, if `up` has asked for that.

        The services that `up` did not select are stopped, and the others are held. The nodes register only once this is
        done (`markers.left_out`).
        """
        while are_holds_pending(self._directory) and not self._shutdown.is_set():
            if await self._try_to_hold():
                set_holds_pending(self._directory, False)
                return
            await trio.sleep(HOLD_RETRY_S)

    async def _try_to_hold(self) -> bool:
        """Hold the services, and withdraw the tasks that have yet to start. Return whether all of that is committed.

        A hold only keeps the leader from creating and releasing tasks. Those of the previous run would still start.
        """
        # The feed cannot be used here: until there is a leader, it may show only a part of the log.
        records = await self._managers.read(Cluster.TABLE, Service.TABLE, Task.TABLE)
        if records is None:
            return False
        services = [record for record in records if isinstance(record, Service)]
        tasks = [record for record in records if isinstance(record, Task)]
        if rollbacks := transactions_to_roll_back(self._directory, services, tasks, wall_time()):
            await self._managers.propose_in_order(rollbacks)
            return False  # The next attempt reads the new versions.
        if not await self._managers.propose_in_order(transactions_to_hold(self._directory, services)):
            return False
        cluster = next((record for record in records if isinstance(record, Cluster)), None)
        if services and cluster is not None and not cluster.shutting_down:  # The leader was at work until the hold.
            records = await self._read_tasks_after_hold(cluster)
            if records is None:
                return False
        tasks = [record for record in records if isinstance(record, Task) and self._may_still_start(record)]
        return await self._managers.propose_in_order(transactions_to_withdraw(tasks, wall_time()))

    async def _read_tasks_after_hold(self, cluster: Cluster) -> Sequence[AnyRecord] | None:
        """First commit a write that changes nothing. It follows what the leader proposed before it applied the hold."""
        barrier = Transaction((Require(Cluster.TABLE, cluster.id, version=cluster.version),))
        if not await self._managers.propose_in_order([barrier]):
            return None
        return await self._managers.read(Task.TABLE)

    def _may_still_start(self, task: Task) -> bool:
        """A node saves a task's status before it starts it, and reports the result even if the store knew nothing."""
        if not is_runnable(task) or task.status.state >= TaskState.STARTING:
            return False
        layout = Layout(self._directory)
        nodes = (layout.node(node.name) for node in self._manifest().nodes if node.id == task.node_id)
        return all(TaskDirectory(node.tasks, task.id).load_status() is None for node in nodes)

    async def _clear_shutdown_flag(self) -> None:
        """Clear the `shutting_down` flag that the last `down` set, as soon as there is a leader."""
        while not self._shutdown.is_set():
            changed = self._next_change()
            cluster = self._feed.newest_view.cluster
            if cluster is None or not cluster.shutting_down:
                await changed.wait()
                continue
            cleared = attrs.evolve(cluster, shutting_down=False)
            change = Transaction((Update(cleared, version=cluster.version),))
            stops = transactions_to_stop(self._directory, self._feed.newest_view.services.values())
            await self._managers.propose_in_order((*stops, change))
            await trio.sleep(CLEAR_RETRY_S)
