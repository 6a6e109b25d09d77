"""Helpers for the host's tests: small cluster files, process checks and a driver for a host with dummy nodes."""

import json
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import attrs
import psutil
import pytest
import trio

from swarmtui.agent.task.sweep import find_marked
from swarmtui.commands.machine.start_host import ensure_host
from swarmtui.datadir.host_info import HostInfo, running_host
from swarmtui.datadir.layout import Layout
from swarmtui.host.forking.forks import TITLE_ROOM
from swarmtui.objects.manifest import Manifest
from swarmtui.program import command as program_command
from swarmtui.project.cluster_file import ClusterFile, nodes_only_file
from swarmtui.wire.calls import Answer, Call
from swarmtui.wire.certificates import load_credentials
from swarmtui.wire.dial import dial
from swarmtui.wire.host_calls import GetHost, Heal, HostReport, NodePower, PowerNode
from swarmtui.wire.node_calls import Done
from swarmtui.wire.rpc import Caller
from tests.support.forked import FORKS_HOSTS, forks
from tests.support.waiting import PATIENCE_S


def dummy_host_command(directory: Path) -> Sequence[str]:
    return program_command("tests.host.dummy_host", str(directory), *TITLE_ROOM)


def fresh_host_command(directory: Path) -> Sequence[str]:
    """Return the command for a host that starts its nodes as fresh interpreters, without a fork server."""
    return program_command("tests.host.dummy_host", "--fresh", str(directory))


def small_file(managers: int = 3, workers: int = 1) -> ClusterFile:
    return nodes_only_file("test", managers, workers)


def alive(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.Error:
        return False


def stopped(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() == psutil.STATUS_STOPPED
    except psutil.Error:
        return False


def marked(cluster_id: str) -> list[psutil.Process]:
    return find_marked(cluster_id)


@attrs.define
class Machine:
    """A cluster directory, and an admin's client for its host."""

    layout: Layout
    manifest: Manifest
    forks_hosts: bool = FORKS_HOSTS  # if false, hosts start as in production

    async def host(self) -> HostInfo:
        """Return the running host, starting one if needed."""
        with pytest.MonkeyPatch.context() as patch:
            if self.forks_hosts:
                patch.setattr("swarmtui.commands.machine.start_host._spawn_host", forks().spawn_host)
            return await ensure_host(self.layout.directory, command=dummy_host_command)

    async def up(self) -> HostInfo:
        """Start the host and wait until every node listens."""
        info = await self.host()
        await self.until_power("running")
        return info

    async def heal_all(self) -> None:
        """Start the host and heal whatever an earlier test broke."""
        await self.host()
        await self.ask(Heal())
        await self.until_power("running")

    @asynccontextmanager
    async def calling(self, role: str = "admin") -> AsyncIterator[Caller]:
        """Open a connection to the host."""
        info = running_host(self.layout.directory)
        assert info is not None
        credentials = load_credentials(self.layout.certificate(role), self.layout.authority_certificate)
        connection = await dial(info.address, credentials, "host")
        async with connection, trio.open_nursery() as nursery:
            caller = Caller(connection)
            nursery.start_soon(caller.run)
            yield caller
            nursery.cancel_scope.cancel()

    async def ask(self, call: Call, *, role: str = "admin", timeout_s: float = PATIENCE_S) -> Answer:
        async with self.calling(role) as caller:
            return await caller.call(call, timeout_s)

    async def command(self, call: Call) -> str:
        """Send a call, assert that it was not refused, and return the response's text."""
        answer = await self.ask(call)
        assert isinstance(answer, Done)
        assert not answer.refused, answer.refused
        return answer.text

    async def start(self, name: str) -> None:
        await self.command(PowerNode(name, "start"))
        await self.until_power("running", name)

    async def refused(self, call: Call) -> str:
        answer = await self.ask(call)
        assert isinstance(answer, Done)
        return answer.refused

    async def report(self) -> HostReport:
        answer = await self.ask(GetHost())
        assert isinstance(answer, HostReport)
        return answer

    async def node(self, name: str) -> NodePower:
        return next(node for node in (await self.report()).nodes if node.name == name)

    async def until_power(self, power: str, *names: str) -> None:
        """Wait until these nodes (or all) have this power state, and those that run are ready."""
        with trio.move_on_after(PATIENCE_S):
            while True:
                nodes = [node for node in (await self.report()).nodes if not names or node.name in names]
                if all(node.power == power and (power != "running" or self.ready(node)) for node in nodes):
                    return
                await trio.sleep(0.02)
        raise AssertionError(f"not {power} within {PATIENCE_S:g} s: {(await self.report()).nodes}")

    def ready(self, node: NodePower) -> bool:
        return self.recorded(node.name, "ready.json") == node.pid

    def recorded(self, name: str, file: str) -> Any:
        """Return the JSON that the dummy node wrote to this file, or None if there is no such file."""
        try:
            return json.loads((self.layout.node(name).directory / file).read_text())
        except FileNotFoundError:
            return None

    def tasks(self, name: str) -> list[psutil.Process]:
        """Return the processes of the node's tasks, including those that left its process tree."""
        node = self.manifest.node(name)
        assert node is not None
        return find_marked(self.manifest.id, node.id)

    def behave(self, name: str, how: str) -> None:
        (self.layout.node(name).directory / "behave").write_text(how)
