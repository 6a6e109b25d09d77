"""Runs many workers in one process until stdin closes: `python -m tests.bench.light_agents DIRECTORY COUNT`.

Each is a real node with its own certificate, port, connections and agent, but its tasks have no process or files.
"""

import gc
import sys
from pathlib import Path
from types import MappingProxyType

import trio

import swarmtui
from swarmtui.agent.agent import Agent
from swarmtui.agent.task.executor import Exit, Workload
from swarmtui.datadir.certificates import provide_node_files
from swarmtui.datadir.layout import Layout
from swarmtui.host.provision.create import write_node
from swarmtui.node.agent_session import AgentConnector
from swarmtui.node.node import RunningNode
from swarmtui.node.power_pipe import Handover, die_when_pipe_closes
from swarmtui.node.reporting.events import Events
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.manifest import NodeEntry, node_record
from swarmtui.objects.operations import Create, Transaction
from swarmtui.objects.states import NodeRole
from swarmtui.platforms.free_ports import free_port
from swarmtui.storage.directory import open_node_directory
from swarmtui.util.descriptors import raise_limit


class LightWorkload(Workload):
    """It inherits the protocol's empty methods."""

    port, ports, check, notes, volumes, image_id = 0, (), None, (), (), ""
    engine_and_container_id = ("", "")
    variables = MappingProxyType({})

    def __init__(self) -> None:
        self._stopped = trio.Event()

    async def start(self) -> int:
        return 0

    async def wait(self) -> Exit:
        await self._stopped.wait()
        return Exit(0)

    async def stop(self) -> None:
        self._stopped.set()


class LightExecutor:
    async def prepare(self, *_: object) -> LightWorkload:
        return LightWorkload()

    async def remove(self, task_id: str) -> None:
        """There is nothing to remove."""


class LightAgent(Agent):
    async def _persist_status(self, *_: object) -> None:
        """Skip saving, because all these nodes share one disk."""


async def run_node(directory: Path) -> None:
    with open_node_directory(directory) as opened:
        events = Events(opened.node.name)

        def make_agent(connector: AgentConnector) -> Agent:
            return LightAgent(
                node=opened.node,
                cluster_id=opened.birth.manifest.id,
                directory=directory,
                executor=LightExecutor(),
                connect=connector,
                narrate=events.emit,
            )

        await RunningNode(opened, Handover(), events, make_agent).run()


async def main(directory: Path, count: int) -> None:
    async with trio.open_nursery() as nursery, swarmtui.connect(directory) as cluster:
        nursery.start_soon(die_when_pipe_closes, 0)
        for number in range(1, count + 1):
            port = free_port(excluded=lambda port: False)
            entry = NodeEntry(id=new_id(), name=f"light{number}", role=NodeRole.WORKER, address=f"127.0.0.1:{port}")
            own = Layout(directory).node(entry.name)
            write_node(own, entry, cluster.manifest.with_node(entry), joins=True)
            provide_node_files(Layout(directory), entry)
            await cluster.transact(Transaction((Create(node_record(entry)),)))
            nursery.start_soon(run_node, own.directory)


if __name__ == "__main__":
    raise_limit()
    gc.disable()  # one collection would pause all nodes at once
    trio.run(main, Path(sys.argv[1]), int(sys.argv[2]))
