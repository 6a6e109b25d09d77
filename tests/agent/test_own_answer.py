"""A health check counts only the task's own response. The tasks are real, and this process is the other server."""

import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import Mock

import attrs
import pytest

from swarmtui.agent.containers.probe import make_container_probe
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.task.executor import TaskAction, Workload
from swarmtui.objects.specs import HealthConfig, PortConfig
from swarmtui.objects.states import PublishMode
from swarmtui.platforms.free_ports import is_free
from tests.agent.fakes import make_task
from tests.agent.health_checks import server, wait_until_healthy, with_check
from tests.agent.processes.helpers import executor, shell
from tests.support.ports import free_port, needs_ipv6
from tests.support.shell import PYTHON
from tests.support.tiers import linux_only
from tests.support.waiting import until

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]

OK = b"HTTP/1.1 200 OK\r\n\r\n"
SERVE = f"{PYTHON} -S serve.py"
SERVER = """import os, socket, sys
address, port, *how = sys.argv[1:]
if how:
    if how == ["daemon"] and os.fork():
        sys.exit()
    os.setsid()
listener = socket.create_server((address, int(port)), family=socket.AF_INET6 if ":" in address else socket.AF_INET)
while True:
    with listener.accept()[0] as client:
        if client.recv(1000):
            client.sendall(b"HTTP/1.1 200 OK\\r\\n\\r\\n")
"""
CHECKS = [("HTTP", "/"), ("TCP",), ("CMD", "true")]


@asynccontextmanager
async def running(
    root: Path, line: str, test: tuple[str, ...], port: PortConfig, id: str = "t1"
) -> AsyncIterator[Workload]:
    (root / "serve.py").write_text(SERVER)
    async with executor(root) as runner:
        task = attrs.evolve(with_check(shell(f"{line}; exec sleep 60", id), test), ports=(port,))
        workload = await runner.prepare(task, {})
        await workload.start()
        try:
            yield workload
        finally:
            await workload.apply_action(TaskAction.KILL)
            await workload.wait()


@pytest.mark.parametrize("test", [*CHECKS, ("TCP", "{}"), ("HTTP", "http://localhost:{}/")])
async def test_a_check_does_not_pass_on_another_programs_answer(tmp_path: Path, test: tuple[str, ...]) -> None:
    async with server(OK) as port:
        test = tuple(word.format(port) for word in test)
        async with running(tmp_path, "true", test, PortConfig(port, port)) as task:
            assert await task.probe() == f"port {port} is in use by another process"


@linux_only("a list of all sockets")
async def test_a_check_does_not_connect_to_another_program(tmp_path: Path) -> None:
    port = free_port()
    with socket.create_server(("127.0.0.1", port)) as other:
        async with running(tmp_path, "true", ("CMD", "true"), PortConfig(port, port)) as task:
            assert await task.probe() == f"port {port} is in use by another process"
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()


async def test_a_check_does_not_pass_on_the_old_tasks_answer(tmp_path: Path) -> None:
    port = PortConfig(free_port(), free_port())
    async with running(tmp_path, f"{SERVE} 127.0.0.1 $PORT", ("HTTP", "/"), port) as old:
        await wait_until_healthy(old.probe)
        async with running(tmp_path, "true", ("HTTP", "/"), port, "t2") as new:
            assert await new.probe() == f"port {port.target_port} is in use by another process"


@pytest.mark.parametrize(
    ("line", "test"),
    [
        (f"{SERVE} 127.0.0.1 $PORT daemon", ("TCP",)),
        (f"env -i {SERVE} 127.0.0.1 $PORT session", ("HTTP", "/")),
        pytest.param(f"{SERVE} ::1 $PORT", ("TCP",), marks=needs_ipv6),
        pytest.param(f"{SERVE} ::1 $PORT", ("HTTP", "/"), marks=needs_ipv6),
        ("true", ("CMD", "true")),
        (r"printf '\033[1mLocal\033[22m:\tup\r\n'", ("OUTPUT", "Local:\tup")),
    ],
    ids=["daemon", "own session", "tcp on ::1", "http on ::1", "command without listener", "output with escapes"],
)
async def test_a_check_passes_on_the_tasks_own_answer(tmp_path: Path, line: str, test: tuple[str, ...]) -> None:
    async with running(tmp_path, line, test, PortConfig(free_port())) as task:
        await wait_until_healthy(task.probe)


async def test_a_check_of_the_published_port_goes_to_the_task(tmp_path: Path) -> None:
    async with server(OK) as port, running(tmp_path, "true", ("TCP", str(port)), PortConfig(port)) as task:
        assert await task.probe() == f"nothing listens on port {task.port}"


@needs_ipv6
async def test_a_check_skips_another_program_on_the_other_loopback_address(tmp_path: Path) -> None:
    async with (
        server(b"HTTP/1.1 500 Error\r\n\r\n") as port,
        running(tmp_path, f"{SERVE} ::1 $PORT", ("HTTP", "/"), PortConfig(port, port)) as task,
    ):
        await wait_until_healthy(task.probe)


@needs_ipv6
def test_a_port_in_use_on_ipv6_is_not_given_to_a_task() -> None:
    with socket.create_server(("::1", port := free_port()), family=socket.AF_INET6):
        assert not is_free(port)
    assert is_free(port)


async def test_an_engine_may_listen_for_a_task_that_runs_its_client(tmp_path: Path) -> None:
    (tmp_path / "docker").symlink_to("/bin/sh")
    line = "./docker -c 'touch started; sleep 60; true'"
    async with server(OK) as port, running(tmp_path, line, ("HTTP", "/"), PortConfig(port, port)) as task:
        await until((tmp_path / "started").exists, "the client to start")
        assert await task.probe() == ""


async def test_a_containers_check_uses_only_ports_mapped_to_it(tmp_path: Path) -> None:
    async def check(address: str, published: PortConfig, *bound: PortConfig) -> str:
        plan = ContainerPlan(
            make_task("t1", ports=(published,)), "web", {}, tmp_path, bound, HealthConfig(("HTTP", address))
        )
        return await make_container_probe(plan, None, str, Mock())()

    async with server(OK) as other, server(b"HTTP/1.1 503 Busy\r\n\r\n") as own:
        bound, address = PortConfig(own, 80, publish_mode=PublishMode.HOST), f"http://localhost:{other}/"
        assert await check(address, PortConfig(other, 80), bound) == "/ returned 503"
        assert await check("http://localhost/", bound) == await check("/", bound) == "/ returned 503"
        assert await check(address, bound) == f"container port {other} is not published; add it to `ports`"


@pytest.mark.parametrize("test", [("TCP", "{{.Task.Port}}"), ("HTTP", "http://localhost:{{.Task.Port}}/")])
async def test_a_check_may_name_its_port_with_a_template(tmp_path: Path, test: tuple[str, ...]) -> None:
    async with running(tmp_path, f"{SERVE} 127.0.0.1 $PORT", test, PortConfig(free_port())) as task:
        await wait_until_healthy(task.probe)


@pytest.mark.parametrize("test", [("TCP", "x{{.Task.Slot}}"), ("HTTP", "http://localhost:x{{.Task.Slot}}/")])
async def test_a_template_that_gives_no_port_fails_the_check(tmp_path: Path, test: tuple[str, ...]) -> None:
    async with running(tmp_path, "true", test, PortConfig(free_port())) as task:
        assert (await task.probe()).startswith("invalid port in the health check: ")
