"""Starts and stops a node's manager on promotion and demotion, while its tasks keep running.

The node's directory determines its role. The exception is a member that Raft has expelled: it stops its manager at once
and continues as a worker. Its log is deleted only after the leader, and then the host, have recorded the demotion.
"""

import gc
import shutil
from collections.abc import Callable
from functools import partial

import trio

from swarmtui.node.manager_side import ManagerSide, open_disk
from swarmtui.node.members import initial_configuration
from swarmtui.node.reporting.events import Events
from swarmtui.node.wakeup import Wakeup
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import MemberChange
from swarmtui.objects.states import NodeRole
from swarmtui.storage.directory import NodeDirectory
from swarmtui.storage.worker import DiskWorker, OpenDiskWorker
from swarmtui.util.threads import run_in_thread

OnPromoted = Callable[[ManagerSide], Callable[[], None]]
"""Connects a new manager to the node, and returns the callback for changes of its Raft status."""


class RoleSwitch:
    """Runs a ManagerSide while the node is a manager. `side` is None on a worker."""

    def __init__(
        self,
        directory: NodeDirectory,
        events: Events,
        open_worker: OpenDiskWorker,
        *,
        on_promoted: OnPromoted,
        on_demoted: Callable[[], None],
    ) -> None:
        self._directory = directory
        self._events = events
        self._open_worker = open_worker
        self._on_promoted = on_promoted
        self._on_demoted = on_demoted
        self._expelled_member_id = ""  # the ID of this node's expelled member, which must not be restarted
        self._wakeup = Wakeup()
        self._role_applied = trio.Event()
        self.side: ManagerSide | None = None

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Start and stop the manager as the role changes, until cancelled. Any exception must end the process."""
        async with self._open_worker("log") as log_worker, self._open_worker("snapshots") as snapshot_worker:
            # Start these threads even on a worker, because the system might refuse new threads at promotion.
            while True:
                await self._delete_old_logs()
                if self._wanted_member_id():
                    await self._run_manager(log_worker, snapshot_worker, task_status)
                else:
                    self._report_role_applied(task_status)
                    await self._wakeup.wait()
                task_status = trio.TASK_STATUS_IGNORED

    async def apply_role(self) -> None:
        """Apply the role in the reloaded directory, and wait until it has taken effect."""
        self._role_applied = trio.Event()
        self._wakeup.set()
        await self._role_applied.wait()

    def expel(self, reason: str) -> None:
        """Stop the manager because its member was permanently removed from Raft."""
        if self.side is not None:
            self._expelled_member_id = self.side.node.member_id
            text = (
                f"{self.side.node.name} is no longer a manager: {reason}; it is now a worker and its tasks keep running"
            )
            self._events.emit(
                EventKind.NODE,
                text,
                object=self.side.node.id,
                data=MemberChange(member=self._expelled_member_id, reason=reason),
            )
            self._wakeup.set()

    def _wanted_member_id(self) -> str:
        """Return the ID of the member that this node should run, or "" if it should be a worker."""
        entry = self._directory.node
        is_manager = entry.role is NodeRole.MANAGER and entry.member_id != self._expelled_member_id
        return entry.member_id if is_manager else ""

    def _report_role_applied(self, task_status: trio.TaskStatus[None]) -> None:
        """Wake whoever is waiting for the role to take effect: `apply_role` or, at startup, the caller of `run`."""
        self._role_applied.set()
        task_status.started()

    async def _run_manager(
        self, log_worker: DiskWorker, snapshot_worker: DiskWorker, task_status: trio.TaskStatus[None]
    ) -> None:
        """Recover the log and run the manager until its membership ends."""
        entry = self._directory.node
        manifest = self._directory.birth.manifest
        events = self._events
        configuration = initial_configuration(manifest, entry)
        recovered = await log_worker.run(open_disk, self._directory.raft, entry.member_id, configuration)
        gc.freeze()  # Otherwise each full collection would visit all rows of the store.
        for note in recovered.storage.notes:
            events.emit(EventKind.RAFT, note)
        self.side = ManagerSide(entry, manifest, recovered, log_worker, snapshot_worker, events)
        status_changed = self._on_promoted(self.side)
        try:
            async with trio.open_nursery() as nursery:
                await nursery.start(self.side.run, status_changed)
                self._report_role_applied(task_status)
                while self._wanted_member_id() == entry.member_id:
                    await self._wakeup.wait()
                    if self._wanted_member_id() == entry.member_id:
                        self._role_applied.set()  # the reloaded role is the one that is already running
                nursery.cancel_scope.cancel()
        finally:
            self.side = None
            self._on_demoted()
        await log_worker.run(recovered.storage.close)  # runs after all queued writes
        gc.unfreeze()  # The store may be part of a frozen cycle, which could never be freed.

    async def _delete_old_logs(self) -> None:
        for path in self._directory.obsolete_raft_directories():
            await run_in_thread(partial(shutil.rmtree, path, ignore_errors=True))
            text = f"{self._directory.node.name} discarded the log of its previous membership ({path.name})"
            self._events.emit(EventKind.RAFT, text)
