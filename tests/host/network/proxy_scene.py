"""Programs that talk through the host's proxy."""

import os
import socket
import sys
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from subprocess import PIPE

import attrs
import psutil
import pytest
import trio

from swarmtui.agent.task.sweep import MARK, mark_for
from swarmtui.host.faults import FaultTable
from swarmtui.objects.faults.traffic import TrafficRule
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.states import TaskState
from swarmtui.platforms import sock_diag
from swarmtui.platforms.task_labels import label_for, set_label
from swarmtui.wire.host_calls import FaultReport
from tests.host.published import CLUSTER_ID, PublishedService, published_service
from tests.objects.traffic_samples import sides
from tests.support.tiers import linux_only
from tests.support.waiting import until

CALLER = Path(__file__).with_name("caller.py")
QUIET_S = 0.1  # long enough for a delivery on loopback


@attrs.frozen
class Program:
    process: trio.Process
    task: Task

    async def do(self, expression: str) -> str:
        await self.process.stdin.send_all(f"{expression}\n".encode())
        line = b""
        while not line.endswith(b"\n"):
            line += await self.process.stdout.receive_some() or pytest.fail("the program has exited")
        return line.decode().strip()


@attrs.define
class Scene:
    web: PublishedService
    received: list[tuple[int, bytes]] = attrs.field(factory=list)  # the slot of web, and the data that it received
    table: FaultTable = FaultTable(("N1", "N2"))

    async def serve(self, slot: int) -> None:
        async def note(stream: trio.SocketStream) -> None:
            async for data in stream:
                self.received.append((slot, data))

        await self.web.task(slot, note)

    async def start(self, service: str, sign: str = "mark") -> Program:
        """Start a task on N2 that can be identified only by `sign`: its mark, its session or its label."""
        mark = mark_for(CLUSTER_ID, "N2", service)
        start = partial(
            trio.run_process,
            [sys.executable, "-S", CALLER],
            stdin=PIPE,
            stdout=PIPE,
            check=False,
            env={**os.environ, MARK: mark if sign == "mark" else ""},
            start_new_session=True,
            preexec_fn=partial(set_label, label_for(mark)) if sign == "label" else None,
        )
        process = await self.web.nursery.start(start)
        status = TaskStatus(TaskState.RUNNING, pid=process.pid if sign == "session" else 0)
        task = Task(id=service, service_id=service, service_name=service, slot=1, node_id="N2", status=status)
        self.web.view.services[service] = Service(id=service, spec=ServiceSpec(service))
        self.web.view.tasks[task.id] = task
        return Program(process, task)

    async def call(self, program: Program, text: str) -> None:
        await program.do(f"connect({self.web.port})")
        await program.do(f"send({text!r})")

    async def set(self, table: FaultTable) -> None:
        self.table = table
        self.web.network.set_faults(table.faults)
        await self.web.network.wait_settled()

    async def add(self, rule: TrafficRule) -> None:
        await self.set(self.table.add_traffic_fault(rule, 0.0))

    async def cut(self, *written: str) -> None:
        await self.add(TrafficRule(sides(*written)))

    async def until_no_connections(self) -> None:
        await until(lambda: not self.web.network.proxy._connections, "all connections have ended", 30)

    async def heal(self) -> None:
        await self.set(self.table.heal())

    @property
    def fault(self) -> FaultReport:
        return self.web.network.with_traffic_findings(self.table.reports()[-1])

    @property
    def miss(self) -> str:
        """The warnings that the latest fault would have if it ended now."""
        return " ".join(attrs.evolve(self.fault, ended=1.0).warnings)

    async def until_held(self, count: int) -> None:
        await until(lambda: self.fault.held == count, f"{count} connections are held", 30)

    async def until_received(self, *texts: bytes) -> None:
        await until(lambda: len(self.received) >= len(texts), f"{len(texts)} messages arrive", 30)
        assert [data for _, data in self.received] == list(texts)


def own_pids() -> list[int]:
    return [*(child.pid for child in psutil.Process().children(recursive=True)), os.getpid()]


@pytest.fixture(
    params=[
        pytest.param("sock_diag", marks=linux_only("sock_diag")),
        pytest.param("psutil", marks=[pytest.mark.slow] * (sys.platform == "linux")),
    ]
)
async def scene(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Scene]:
    if request.param == "psutil":
        monkeypatch.setattr(sock_diag, "is_available", lambda: False)
        if sys.platform == "linux":
            # Here psutil reads all of the machine's sockets again for each process, which is slow beside a load test.
            monkeypatch.setattr("swarmtui.host.network.bypasses.pids", own_pids)
            monkeypatch.setattr("swarmtui.platforms.connections.pids", own_pids)
    else:
        assert sock_diag.is_available()
    # With a limit of 1,024 files, one port would get only 128 connections, although 200 fit.
    monkeypatch.setattr("swarmtui.util.descriptors.connection_budget", lambda: 4096)
    async with published_service() as web:
        scene = Scene(web)
        await scene.serve(1)
        await web.listening()
        yield scene


def send_and_close(port: int, data: bytes) -> None:
    """Finish before the proxy, which runs in this thread, can look for the caller."""
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(data)
