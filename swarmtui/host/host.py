"""The host of one cluster directory: runs the node supervisors and all background work in one nursery.

   start     kill leftovers of the previous run, renew certificates, start the nodes, listen, write host.json
   serve     handle calls, forward published ports, expire faults, check that the directory still exists
   down      stop tasks and nodes (`shutdown`), then exit; also if the directory was renamed

Leaving the nursery closes every power pipe and so kills every node. Background work that fails is therefore reported
and restarted (`retries`); only a shutdown request or the loss of the directory ends the host. Nodes never wait for the
host: if its process is suspended, the cluster carries on without elections or rescheduling.
"""

import os
from collections.abc import Awaitable, Callable, Iterable
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from time import time as wall_time

import attrs
import trio

from swarmtui.agent.task.sweep import find_marked
from swarmtui.datadir.certificates import Renewals, provide_node_files
from swarmtui.datadir.credentials import load_role_credentials
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.markers.given.file import finish_upgrade, read_given
from swarmtui.datadir.markers.value_files import seal_value_files
from swarmtui.datadir.members import why_removed
from swarmtui.datadir.output_directory import journal_directory, prune_orphans, prune_task_output
from swarmtui.datadir.private_files import provide_private_files
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.datadir.temporary_clusters import project_directory
from swarmtui.engine.pin_tags import pin_repository
from swarmtui.host.answers import CallHandlers
from swarmtui.host.events import EventRing
from swarmtui.host.faults import FaultTable
from swarmtui.host.feed import Feed
from swarmtui.host.forking.early_nodes import EarlyNodes
from swarmtui.host.forking.spawning import ForkServer, Spawn
from swarmtui.host.frozen_watch import FrozenWatch
from swarmtui.host.journal import HostJournal
from swarmtui.host.leftovers import kill_leftovers, read_processes, write_processes
from swarmtui.host.manual_counts import record_manual_counts
from swarmtui.host.network.guard import PortGuard
from swarmtui.host.network.task_network import TaskNetwork
from swarmtui.host.node_client import NodeClient
from swarmtui.host.node_control import NodeControl
from swarmtui.host.node_registry import NodeRegistry
from swarmtui.host.pinned_images import PinnedImages
from swarmtui.host.ports.bridge import BridgePorts
from swarmtui.host.ports.dependency_check import DependencyCheck
from swarmtui.host.ports.listening.watch import ListenerWatch
from swarmtui.host.ports.missing_addresses import with_missing_addresses
from swarmtui.host.ports.own_ports import OwnPortRecord
from swarmtui.host.ports.published import PublishedPorts
from swarmtui.host.ports.targets import is_usable
from swarmtui.host.ports.wrong_server.watch import WrongServerWatch
from swarmtui.host.provision.create import repair_node
from swarmtui.host.provision.node_directories import read_node_entry
from swarmtui.host.retries import retry_with_backoff
from swarmtui.host.running_managers import RunningManagers
from swarmtui.host.served_directory import PresenceFiles, ServedDirectory
from swarmtui.host.shutdown import Shutdown, run_concurrently
from swarmtui.host.startup import Startup
from swarmtui.host.supervisor import NodeSupervisor
from swarmtui.host.task_timers import TaskTimers
from swarmtui.objects.encoding.codec import MalformedObject, decode_json, encode_json
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import HostStart
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.storage.files import replace_file
from swarmtui.storage.journal import Journal
from swarmtui.util.errors import ErrorWithAdvice
from swarmtui.util.notifier import Notifier
from swarmtui.util.threads import run_in_thread
from swarmtui.version import __version__
from swarmtui.wire.admission import RefusedInput
from swarmtui.wire.certificates import NotCertified
from swarmtui.wire.connection import Connection
from swarmtui.wire.host_calls import TASK_POLL_WAIT_S, DeclarePorts, HostReport
from swarmtui.wire.listener import serve
from swarmtui.wire.node_calls import SetLinkFaults
from swarmtui.wire.responder import answer_calls

POLL_INTERVAL_S = 0.5  # between checks of the cluster directory
POLLS_PER_LOG_CHECK = 20  # the sizes of the nodes' logs are checked once per this many polls
LAST_RESPONSE_DELAY_S = 0.02  # time to send the response to ShutDown and the last events


class Host:
    """Connects all parts of the host. `run` returns after a shutdown, or when the directory is gone."""

    def __init__(
        self,
        directory: Path,
        manifest: Manifest,
        events: EventRing,
        *,
        spawn: Spawn,
        early_nodes: EarlyNodes,
        fork_server: ForkServer | None = None,
    ) -> None:
        self.layout = Layout(directory)
        self.events = events
        self.node_registry = NodeRegistry(self.layout, manifest, events)
        provide_private_files(self.layout, manifest)
        finish_upgrade(directory)
        seal_value_files(directory)
        self._credentials = load_role_credentials(directory, "host")
        self._node_client = NodeClient(self._credentials)
        self._feed = Feed(manifest.managers, self._node_client, self._on_records_changed)
        self._renewals = Renewals(self.layout, self._emit)
        self._spawn = spawn
        self._early_nodes = early_nodes
        self._fork_server = fork_server
        self._command_socket = ""
        # Finds a node's task processes by their SWARMTUI_TASK variable.
        self._find_marked = partial(find_marked, manifest.id)
        self._network = TaskNetwork(directory, manifest.id, lambda: self._feed.newest_view, self._node_pids, events)
        self.power = NodeControl(
            manifest,
            self._read_faults(),
            make_supervisor=self._make_supervisor,
            calls=self._node_client,
            tasks=self._network,
            events=events,
            save=self._save_faults,
            grace_s=self._feed.longest_grace_s,
        )
        self.node_registry.set_dependencies(self.power, self._feed, self._node_client, self._start_supervisor)
        self.task_timers = TaskTimers(lambda: self._feed.newest_view, lambda: self.manifest, self._node_client, events)
        guard = PortGuard(
            manifest.id, project_directory(directory, manifest), events, None if manifest.is_temporary else directory
        )
        self._listeners = ListenerWatch(
            directory, lambda: self._feed.newest_view, self.power.power_state, self.power.started_at
        )
        self._own_ports = OwnPortRecord(directory, self._try_write)
        self._wrong_servers = WrongServerWatch(
            directory,
            manifest.id,
            lambda: self._feed.newest_view,
            self._node_pids,
            self._taken_ports,
            self._own_ports,
            events,
        )
        self.ports = PublishedPorts(
            lambda: self._feed.newest_view,
            self.power.power_state,
            events,
            self._network.proxy,
            guard,
            self._listeners,
            self._wrong_servers.on_change,
        )
        self.dependency_check = DependencyCheck(lambda: self._feed.newest_view, self.ports)
        self._frozen = FrozenWatch(directory, manifest.id, lambda: self._feed.newest_view, self._is_node_usable)
        self._bridge = BridgePorts(
            directory,
            manifest.id,
            lambda: self._feed.newest_view,
            lambda: self._records_changed.upcoming,
            self._try_write,
            self.ports,
            self._network.proxy,
        )
        self._pinned_images = PinnedImages(
            directory,
            pin_repository(manifest),
            lambda: self._feed.newest_view.services.values(),
            lambda: self._records_changed.upcoming,
            lambda: self._node_client.read_services(self.manifest.managers),
        )
        self._directory = ServedDirectory(directory)
        self._private_directory = ServedDirectory(self.layout.private)
        self._presence_files = PresenceFiles(self.layout, self._emit)
        prune_task_output(directory)
        journal = Journal(journal_directory(directory), manifest.raft.disk_reserve_bytes)
        self._journal = HostJournal(journal, events, self._journal_facts, lambda: self._feed.newest_view)
        self._started_at = wall_time()
        self._is_started = False
        self._nursery: trio.Nursery | None = None
        self._records_changed = Notifier()  # notified whenever the records change
        managers = RunningManagers(self.node_registry, self._node_client, self._is_node_usable)
        self._shutdown = Shutdown(
            self.layout,
            self.node_registry,
            self.power,
            self._feed,
            self._node_client,
            managers,
            events,
            is_node_running=self._is_node_usable,
            next_change=lambda: self._records_changed.upcoming,
            announce_limit=self._announce_shutdown_limit,
        )
        self._startup = Startup(
            self.layout.directory,
            lambda: self.manifest,
            managers,
            self._feed,
            lambda: self._records_changed.upcoming,
            self._shutdown.requested,
        )

    # -------------------------------------------------------------------------------------------------------- lifecycle

    async def run(self) -> None:
        await retry_with_backoff("cleaning up after the previous run", self._kill_leftovers, self.events)
        self._renewals.renew(self.manifest, wall_time())
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            if self._fork_server is not None:
                nursery.start_soon(self._fork_server.run)
                self._command_socket = await self._fork_server.listen_for_commands(
                    self.layout.directory, self.manifest.id
                )
            for supervisor in self.power.supervisors.values():
                await self._start_supervisor(supervisor)
            self._is_started = True
            # Start these jobs outside the `working` nursery: a shutdown after the directory is gone still needs them.
            nursery.start_soon(retry_with_backoff, "following the managers", self._feed.run, self.events)
            nursery.start_soon(retry_with_backoff, "forwarding published ports", self.ports.run, self.events)
            nursery.start_soon(retry_with_backoff, "applying network faults to tasks", self._network.run, self.events)
            async with trio.open_nursery() as working:
                for description, work in self._background_jobs().items():
                    working.start_soon(retry_with_backoff, description, work, self.events)
                await self._run_upkeep()
                working.cancel_scope.cancel()
            new_path = self._directory.renamed_to()
            if not self._directory.is_in_place() and not self._shutdown.done.is_set():
                await self._shut_down_without_directory(new_path)
            nursery.cancel_scope.cancel()
        if new_path is not None or self._directory.is_in_place():
            Layout(new_path or self.layout.directory).host_info.unlink(missing_ok=True)
        self._directory.close()
        self._private_directory.close()

    def _background_jobs(self) -> dict[str, Callable[[], Awaitable[object]]]:
        """Return the jobs that run while the cluster directory exists, keyed by the name used in error messages."""
        jobs: dict[str, Callable[[], Awaitable[object]]] = {
            "starting the nodes": self._start_all,
            "listening": self._listen,
            "supervising the nodes": self.power.run,
            "undoing the faults of tasks": self.task_timers.run,
            "updating node roles": self.node_registry.roles.run,
            "forwarding from containers": self._bridge.run,
            "recording that the cluster is up": self._startup.run,
            "tagging the services' images": self._pinned_images.run,
            "counting connections": partial(self.ports.counter.run, self._journal.on_change),
            "following the tasks' ports": partial(self._listeners.run, self._on_listeners_changed),
            "looking for paused tasks": self._frozen.run,
            "writing the journal": self._journal.run,
            "deleting the output of deleted clusters": partial(run_in_thread, prune_orphans, wall_time()),
            "shutting down": self._shutdown.run,
        }
        if not self.manifest.is_temporary:  # its tasks are refused at the old ports, and the test is told
            jobs["looking for wrong connections"] = partial(self._wrong_servers.run, self._journal.on_change)
            jobs["recording the replica counts"] = partial(
                record_manual_counts,
                self.layout.directory,
                lambda: self._feed.newest_view,
                lambda: self._records_changed.upcoming,
                self._try_write,
            )
        return jobs

    async def _start_supervisor(self, supervisor: NodeSupervisor) -> None:
        assert self._nursery is not None
        await self._nursery.start(supervisor.run)

    def _emit(self, text: str) -> None:
        self.events.emit(EventKind.HOST, text)

    @property
    def manifest(self) -> Manifest:
        return self.node_registry.manifest

    def shut_down(self) -> None:
        """Begin the shutdown. `run` returns once everything has stopped."""
        self._network.release()
        self._shutdown.requested.set()

    async def wait_until_down(self) -> None:
        """Wait until every node has stopped."""
        await self._shutdown.done.wait()

    async def poll_tasks(self, *, reads_all_ports: bool = False) -> None:
        """Bring the facts for `report` up to date. A poll that takes longer goes on, for the next report."""
        refresh_ports = partial(self._listeners.refresh, reads_all=reads_all_ports)
        with trio.move_on_after(TASK_POLL_WAIT_S):
            await run_concurrently([refresh_ports, self._frozen.refresh, self._wrong_servers.refresh])

    def declare_ports(self, call: DeclarePorts) -> None:
        if not self.manifest.is_temporary:  # it has a guard of its own (`network.guard`)
            self._own_ports.declare(call)
            self._wrong_servers.update_ports()

    def end_announced_zeros(self, names: Iterable[str]) -> None:
        self._own_ports.end_announcements(names)
        self._wrong_servers.on_change()

    def report(self) -> HostReport:
        frozen_task_ids = self._frozen.frozen_task_ids()
        services = self._feed.newest_view.services.values()
        latest_up = read_given(self.layout.directory).latest_up
        return HostReport(
            name=self.manifest.name,
            cluster_id=self.manifest.id,
            pid=os.getpid(),
            nodes=tuple(supervisor.report() for supervisor in self.power.supervisors.values()),
            faults=self.power.faults(),
            links={id: faults for id, faults in self.power.link_faults_by_node().items() if faults},
            published=tuple(
                with_missing_addresses(port, services, self.layout, self.manifest) for port in self.ports.report()
            ),
            directory=str(self.layout.directory),
            version=__version__,
            started_at=self._started_at,
            is_shutting_down=self.is_shutting_down,
            silent_ports=self._listeners.silent_ports(frozen_task_ids),
            reloading_services=tuple(sorted(self._listeners.undecided_services() | self._frozen.undecided_services)),
            frozen_task_ids=frozen_task_ids,
            task_ports=self._listeners.task_ports(),
            has_outdated_ports=self._listeners.is_outdated,
            port_notes=self._listeners.notes(frozen_task_ids),
            selected_services=latest_up.selected_services,
            failed_build=latest_up.failed_build,
            wrong_connections=self._wrong_servers.report(),
            timed_task_ids=self.task_timers.task_ids,
        )

    def _journal_facts(self) -> tuple[object, ...]:
        """Return the host's state for the journal: the manifest, the report and any connection counts."""
        facts = (self.manifest, self.report())
        counts = self.ports.counter.latest
        return facts if counts is None else (*facts, counts)

    @property
    def is_shutting_down(self) -> bool:
        return self._shutdown.requested.is_set()

    # --------------------------------------------------------------------------------------------------------- starting

    async def _kill_leftovers(self) -> None:
        old_nodes = read_processes(self.layout).values()
        await kill_leftovers(old_nodes, self.manifest.id, self._emit)
        self._bridge.clear_files()

    async def _start_all(self) -> None:
        """Start all nodes, the managers first because they must hold an election."""
        for role in (NodeRole.MANAGER, NodeRole.WORKER):
            supervisors = [supervisor for supervisor in self.power.supervisors.values() if supervisor.node.role is role]
            await run_concurrently(supervisor.try_start for supervisor in supervisors)
        self._early_nodes.discard()

    def _make_supervisor(self, node: NodeEntry, startup_faults: Callable[[str], SetLinkFaults]) -> NodeSupervisor:
        return NodeSupervisor(
            node,
            self.layout.node(node.name),
            spawn=self._spawn,
            check=self._prepare_node,
            files_lock=self.node_registry.files_lock,
            find_marked=self._find_marked,
            calls=self._node_client,
            events=self.events,
            startup_faults=startup_faults,
            changed=self._on_power_changed,
            managers=self.node_registry.manager_addresses,
        )

    def _prepare_node(self, node: NodeEntry) -> ErrorWithAdvice | None:
        """Prepare a node's directory and certificates for a start. Return why it cannot start, if it cannot."""
        if not self._directory.is_in_place():
            return ErrorWithAdvice(f"{self.layout.directory} was renamed or deleted")
        error = repair_node(self.layout, node, self.manifest)
        if not error and node.role is NodeRole.MANAGER:
            error = why_removed(self.layout, self.manifest, node)
        if not error:
            with suppress(OSError, NotCertified):  # the node reports a certificate that it cannot load
                provide_node_files(self.layout, read_node_entry(self.layout.node(node.name)) or node)
            self._renewals.renew(self.manifest, wall_time())
        return error

    # ---------------------------------------------------------------------------------------------------------- serving

    async def _listen(self) -> None:
        async with trio.open_nursery() as nursery:
            address = await nursery.start(self._serve)
            name = ProcessName.of(os.getpid())
            if name is None:
                raise RuntimeError("cannot identify the current process")
            self._try_write(partial(self._presence_files.publish, address, name, self._command_socket))
            self.events.emit(
                EventKind.HOST, f"host of {self.manifest.name} listens on {address}", data=HostStart(pid=name.pid)
            )

    async def _serve(self, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED) -> None:
        async def handle_connection(connection: Connection) -> None:
            with closing(CallHandlers(self)) as answers:
                await answer_calls(connection, answers.answer, on_refused=self._on_refused)

        await serve(
            "127.0.0.1:0",
            self._credentials,
            handle_connection,
            on_refused=self._on_refused,
            admin_pem=self.layout.certificate("admin"),
            task_status=task_status,
        )

    def _on_refused(self, refusal: RefusedInput) -> None:
        self.events.emit(EventKind.REFUSED, str(refusal))

    async def _run_upkeep(self) -> None:
        """Do periodic upkeep until the shutdown is complete, or the directory is renamed or deleted."""
        polls = 0
        while not self._shutdown.done.is_set():
            if not self._directory.is_in_place():
                return
            if not self._private_directory.is_in_place() and not self.is_shutting_down:
                self._emit("the certificates in the state directory were deleted; start the cluster with swarmtui up")
                self.shut_down()  # no command could reach the cluster any more
            self._presence_files.restore_missing(self.manifest)
            self._renewals.renew_if_due(self.manifest, wall_time())
            self._startup.withdraw_late_request()
            polls += 1
            if polls % POLLS_PER_LOG_CHECK == 0:
                for supervisor in self.power.supervisors.values():
                    supervisor.trim_log()
            with trio.move_on_after(POLL_INTERVAL_S):
                await self._shutdown.done.wait()
        await self._journal.write()
        await trio.sleep(LAST_RESPONSE_DELAY_S)

    def _is_node_usable(self, node_id: str) -> bool:
        return is_usable(self.power.power_state(node_id))

    def _node_pids(self) -> set[int]:
        names = (supervisor.process_name for supervisor in self.power.supervisors.values())
        return {name.pid for name in names if name}

    def _taken_ports(self) -> list[tuple[int, str]]:
        """Return the ports that another program is known to hold, each with its service's name."""
        of_tasks = ((taken.port, taken.service) for ports in self._listeners.task_ports() for taken in ports.taken)
        return [*self.ports.taken_ports(), *of_tasks]

    def _on_records_changed(self) -> None:
        self._journal.on_change()
        self._records_changed.notify()
        self.ports.on_change()
        self._network.on_change()
        self._wrong_servers.on_change()
        self.node_registry.roles.on_change()

    def _on_listeners_changed(self) -> None:
        self._journal.on_change()
        self.ports.on_listeners_changed()
        self._wrong_servers.on_change()

    def _on_power_changed(self, supervisor: NodeSupervisor) -> None:
        if not self._is_started:
            return
        self.power.wake_waiters()
        self._journal.on_change()
        self.ports.on_change()
        self.node_registry.roles.on_change()
        names = {other.node.id: other.process_name for other in self.power.supervisors.values()}
        running_nodes = {id: name for id, name in names.items() if name is not None}
        self._try_write(lambda: write_processes(self.layout, running_nodes))

    # --------------------------------------------------------------------------------------------------------- stopping

    def _announce_shutdown_limit(self, limit_s: float) -> None:
        """Publish how many seconds the shutdown may take, for the commands that wait for it."""
        if self._directory.is_in_place():  # after a rename, another cluster may have this path
            self._try_write(partial(self._presence_files.publish_shutdown_limit, limit_s))

    async def _shut_down_without_directory(self, new_path: Path | None) -> None:
        """Stop the tasks gracefully, because their data may be elsewhere, as in a container's volume."""
        if new_path is not None:
            self._emit(f"the directory was renamed to {new_path}; start the cluster there with swarmtui up")
        self.shut_down()
        await self._shutdown.stop_all()

    # ------------------------------------------------------------------------------------------------------ saved state

    def _read_faults(self) -> FaultTable:
        """Load the saved link faults. Kills, pauses, stops and slow motion are dropped, since all nodes will start."""
        names = tuple(node.name for node in self.manifest.nodes)
        try:
            table = decode_json(self.layout.faults.read_bytes(), FaultTable)
        except FileNotFoundError:
            return FaultTable(names)
        except (OSError, MalformedObject) as error:
            self.events.emit(EventKind.HOST, f"cannot read {self.layout.faults}, starting without link faults: {error}")
            return FaultTable(names)
        now = wall_time()
        return attrs.evolve(table, nodes=names).clamp_start_times(now).without_power_faults().expire(now)

    def _save_faults(self, table: FaultTable) -> None:
        # No fsync, because `kill` must not wait for the disk. A machine crash can then only end the faults.
        self._try_write(lambda: replace_file(self.layout.faults, encode_json(table).encode(), durable=False))

    def _try_write(self, write: Callable[[], None]) -> None:
        """Run a file write, and report a failure as an event, so that `heal` still works on a full disk."""
        if not self._directory.is_in_place():
            return
        try:
            write()
        except OSError as error:
            self.events.emit(EventKind.HOST, f"cannot write to {self.layout.directory}: {error.strerror or error}")
