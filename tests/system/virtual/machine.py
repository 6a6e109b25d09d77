"""Runs the real host and the real nodes as simulated processes."""

import fcntl
import json
import random
import time
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import trio

from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.datadir.host_info import is_locked
from swarmtui.datadir.host_lock import LOCK_NAME
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.manifest_file import read_manifest
from swarmtui.datadir.markers.exited import clear_exited_marker
from swarmtui.datadir.process_identity import ProcessName
from swarmtui.host.events import EventRing
from swarmtui.host.forking.early_nodes import EarlyNodes
from swarmtui.host.host import Host
from swarmtui.host.provision.node_directories import reconcile_manifest
from swarmtui.node.node import RunningNode
from swarmtui.node.power_pipe import Handover
from swarmtui.node.run import build_node, run_with_journal
from swarmtui.objects.encoding.codec import from_plain
from swarmtui.storage.directory import open_node_directory
from swarmtui.store import Store
from tests.system.virtual.disk import open_virtual_disk
from tests.system.virtual.tasks import VirtualLauncher

if TYPE_CHECKING:
    from tests.system.virtual.world import World

NODE_START_S = (0.01, 0.03)
POLL_INTERVAL_S = 0.01


class PowerPipe:
    def __init__(self) -> None:
        self._sent, self.lines = trio.open_memory_channel(1)

    async def send_all(self, line: bytes) -> None:
        await self._sent.send(line)

    async def aclose(self) -> None:
        await trio.lowlevel.checkpoint()


class VirtualNode:
    """One run of a node. To the host it is a `NodeProcess` and its `NodeTree`."""

    def __init__(self, world: World, directory: Path, environment: Mapping[str, str]) -> None:
        self._world = world
        self._directory = directory
        self._environment = environment
        self._launcher = VirtualLauncher(world, directory)
        self.node: RunningNode | None = None  # until it has started
        self.pipe = PowerPipe()
        self.process = world.start_process(directory.name, self._main)
        self.process.at_exit[self] = self._kill_tasks
        self.pid = self.process.pid
        self.name = ProcessName(self.pid, time.time(), "virtual", self.pid)

    async def _main(self) -> int:
        handover = from_plain(json.loads(await self.pipe.lines.receive()), Handover)
        await trio.sleep(random.uniform(*NODE_START_S))
        with open_node_directory(self._directory) as opened:
            self.node, journal = build_node(opened, handover, self._launcher, self._environment, open_virtual_disk)
            events = self.node.events
            events.listen(lambda: self._world.record(*events.after(events.seq - 1)))
            await run_with_journal(self.node, journal)
        return 0

    @property
    def store(self) -> Store | None:
        """The replicated state, if this is a live manager."""
        if not self.process.is_alive or self.node is None or self.node.answers.manager is None:
            return None
        return self.node.answers.manager.consensus.store

    @property
    def leader_term(self) -> int:
        """The term in which this running node takes itself for the leader, or 0."""
        if self.store is None or not self.process.is_scheduled:
            return 0
        status = self.node.answers.manager.consensus.status()
        return status.term if status.role.value == "leader" else 0

    def _kill_tasks(self) -> None:
        for task in list(self._launcher.children.values()):
            task.process.kill()

    async def wait(self) -> int:
        return await self.process.wait()

    def tree(self) -> VirtualNode:
        return self

    def kill_node(self) -> None:
        self.process.kill()

    async def crash(self) -> None:
        self.process.kill()

    async def freeze(self, marked) -> None:
        self.process.pause()
        for task in self._launcher.children.values():
            task.process.pause()

    async def thaw(self, marked) -> None:
        for task in self._launcher.children.values():
            if not task.is_frozen:
                task.process.resume()
        self.process.resume()


class VirtualHost:
    """One run of a cluster's host. `nodes` has the latest run of each node, by name."""

    def __init__(self, world: World, directory: Path, environment: Mapping[str, str]) -> None:
        self._world = world
        self._layout = Layout(directory)
        self._environment = environment
        self.nodes: dict[str, VirtualNode] = {}
        self.process = world.start_process("host", self._main)
        self.process.at_exit[self] = self._cut_power

    async def _main(self) -> int:
        directory = self._layout.directory
        with (directory / LOCK_NAME).open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            manifest = reconcile_manifest(self._layout, read_manifest(directory))
            events = EventRing(on_event=self._world.record)
            self.host = Host(directory, manifest, events, spawn=self._spawn, early_nodes=EarlyNodes())
            await self.host.run()
        return 0

    async def _spawn(self, directory: Path, log: int) -> VirtualNode:
        self.nodes[directory.name] = VirtualNode(self._world, directory, self._environment)
        return self.nodes[directory.name]

    def _cut_power(self) -> None:
        self._layout.host_info.unlink(missing_ok=True)  # it names the test's process, which lives on
        for node in self.nodes.values():
            node.kill_node()


class VirtualMachine(ThisMachine):
    """The machine as one command sees it. A host inherits that command's environment."""

    def __init__(self, world: World, environment: Mapping[str, str]) -> None:
        self._world = world
        self._environment = environment

    async def ensure_host(self, directory: Path, timeout_s: float = 0.0) -> None:
        while not self.is_running(directory):
            if not is_locked(directory):
                clear_exited_marker(directory)
                self._world.hosts[directory] = VirtualHost(self._world, directory, self._environment)
            await trio.sleep(POLL_INTERVAL_S)

    def force_shutdown(self, directory: Path) -> None:
        self._world.hosts[directory].host.shut_down()

    async def is_port_open(self, port: int) -> bool:
        return self._world.network.is_listening(f"127.0.0.1:{port}")

    def is_port_taken(self, port: int) -> bool:
        network = self._world.network
        return port in network.foreign_servers or network.is_listening(f"127.0.0.1:{port}")
