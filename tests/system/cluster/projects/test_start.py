"""`swarmtui.start` runs a project on a temporary cluster, and removes the cluster however the caller exits."""

import asyncio
import os
import shlex
import signal
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest
import trio

import swarmtui
from swarmtui.client import NotHealthy, Refused, StartFailed
from swarmtui.client.temporary import OWNER_MODULE
from swarmtui.datadir.temporary_clusters import running_temporary_clusters
from swarmtui.objects.states import TaskState
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, own_engine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.projects.temporary import WEB, page, temporary_directories, temporary_processes
from tests.system.cluster.projects.temporary import project as project
from tests.system.cluster.real_cluster import RealCluster, is_alive

pytestmark = pytest.mark.cluster
slow = pytest.mark.slow

NEVER_HEALTHY = """
services:
  web:
    command: [sh, -c, "echo waiting for the database; touch started; exec sleep 100"]
    healthcheck: {test: "false", start_period: 100s}
"""
SLOW_TO_STOP = """
services:
  db:
    command: [sh, -c, "trap 'sleep 0.5; touch stopped; exit' TERM; echo ready; while :; do sleep 0.1; done"]
    healthcheck: {output: ready}
"""


@pytest.mark.slow
@pytest.mark.any_user
def test_a_project_runs_inside_the_block_and_an_exception_removes_it(project: RealCluster) -> None:
    def use() -> None:
        with swarmtui.start("compose.yaml") as cluster:
            assert page(cluster.services.address("web")) == "hello"
            assert temporary_processes(project)
            raise LookupError("of the test")

    with pytest.raises(LookupError, match="of the test") as raised:
        use()
    (note,) = raised.value.__notes__
    assert note.startswith("last output of web.1:\n")
    assert "GET /word" in note
    assert sorted(path.name for path in project.directory.iterdir()) == ["compose.yaml", "state", "word"]
    assert list(project.directory.glob("state/swarmtui/[co]*/*")) == []


@slow
async def test_cancelling_a_trio_task_removes_the_cluster(project: RealCluster) -> None:
    with trio.CancelScope() as scope:
        async with swarmtui.start(project.directory) as cluster:
            assert page(await cluster.services.address("web")) == "hello"
            scope.cancel()
            await trio.sleep_forever()
    assert temporary_directories(project) == []


@slow
@pytest.mark.parametrize("file", [WEB, NEVER_HEALTHY], ids=["in the block", "while it starts"])
def test_cancelling_an_asyncio_task_removes_the_cluster(project: RealCluster, file: str) -> None:
    async def use() -> None:
        async with swarmtui.start() as cluster:
            await asyncio.to_thread(Path("started").write_text, await cluster.services.address("web"))
            await asyncio.Event().wait()

    async def cancel() -> None:
        task = asyncio.create_task(use())
        await asyncio.to_thread(wait_for, Path("started").exists, "the start")
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert temporary_directories(project) == []

    Path("compose.yaml").write_text(file)
    asyncio.run(cancel())


@pytest.mark.release
@slow
@pytest.mark.parametrize("library", ["trio", "asyncio"])
def test_an_async_block_adds_the_output_to_an_exception_and_cannot_wait_for_its_own_port(
    project: RealCluster, library: str
) -> None:
    async def use() -> None:
        async with swarmtui.start(), swarmtui.start():
            pytest.fail("it started")

    port = free_port()
    service = f"command: python -m tests.support.web_server {port}, ports: ['{port}:{port}']"
    Path("compose.yaml").write_text(f"services: {{db: {{{service}, healthcheck: {{output: Serving}}}}}}")
    with pytest.raises(StartFailed, match=f"port {port}, which is taken by a cluster that this test has") as raised:
        trio.run(use) if library == "trio" else asyncio.run(use())
    assert raised.value.__notes__[0].startswith("last output of db.1:\n  Serving HTTP")


@slow
def test_stop_returns_when_the_tasks_have_ended(project: RealCluster) -> None:
    Path("compose.yaml").write_text(SLOW_TO_STOP)
    with swarmtui.start() as cluster:
        cluster.services.stop("db")
        assert Path("stopped").exists()
        assert [task.status.state.is_terminal for task in cluster.services.tasks("db")] == [True]


@slow
@pytest.mark.parametrize("obstacle", ["a space", "another user"])
def test_a_task_can_use_its_volume_wherever_the_state_directory_is(
    project: RealCluster, obstacle: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if obstacle == "another user" and os.geteuid() != 0:
        pytest.skip("needs root")
    state = project.directory / ("Application Support" if obstacle == "a space" else "private")
    state.mkdir(mode=0o700)
    for key in ("SWARMTUI_VOLUME_DATA", "DATA"):  # as under `swarmtui run db pytest`; neither may reach the task
        monkeypatch.setenv(key, str(project.directory / ".swarmtui/volumes/data"))
    script = shlex.quote("touch $${DATA:-$$SWARMTUI_VOLUME_DATA}/file && echo written && exec sleep 100")
    user = ", user: nobody" if obstacle == "another user" else ""
    Path("compose.yaml").write_text(
        f"services: {{db: {{command: [sh, -c, {script}], healthcheck: {{output: written}}{user}}}}}"
    )
    with swarmtui.start(environment={"XDG_STATE_HOME": str(state)}) as cluster:
        assert (cluster.directory / "volumes/data/file").exists()
        found = running_temporary_clusters(state / "swarmtui/temporary", project.directory)
        assert [one.id for one in found] == [cluster.manifest.id]
    assert not cluster.directory.parent.exists()
    assert [path.name for path in state.glob("swarmtui/temporary/*")] == ["ports.lock"]


def start_caller(project: RealCluster, first: str = "pass") -> subprocess.Popen[bytes]:
    """Start a program that blocks inside `swarmtui.start`, and wait until one of its tasks runs."""
    block = f"{first}; open('started', 'w').close(); time.sleep(100)"
    script = f"import os, swarmtui, time\nwith swarmtui.start():\n {block}"
    caller = subprocess.Popen([sys.executable, "-c", script], env=project.environment, start_new_session=True)
    wait_for(Path("started").exists, "the start")
    return caller


@slow
def test_ctrl_c_during_the_start_removes_the_cluster_before_the_caller_exits(project: RealCluster) -> None:
    Path("compose.yaml").write_text(NEVER_HEALTHY)
    with start_caller(project) as caller:
        os.killpg(caller.pid, signal.SIGINT)
    assert caller.returncode == -signal.SIGINT
    assert temporary_directories(project) == []


@slow
def test_the_cluster_of_a_killed_caller_is_removed_at_once(project: RealCluster) -> None:
    with start_caller(project) as caller:
        os.killpg(caller.pid, signal.SIGKILL)
    wait_for(lambda: not temporary_directories(project), "the removal")


@slow
def test_a_child_that_the_killed_caller_forked_does_not_keep_the_cluster(project: RealCluster) -> None:
    with start_caller(project, "os.fork()") as caller:
        try:
            caller.kill()
            wait_for(lambda: not temporary_directories(project), "the removal")
        finally:
            os.killpg(caller.pid, signal.SIGKILL)


@slow
def test_the_next_start_removes_a_cluster_whose_owner_was_killed_too(project: RealCluster) -> None:
    with start_caller(project) as caller:
        (owner,) = psutil.Process(caller.pid).children()
        assert OWNER_MODULE in owner.cmdline()
        owner.kill()
        caller.kill()
    (left,), running = temporary_directories(project), temporary_processes(project)
    assert running
    with swarmtui.start():
        assert not left.exists()
        assert not any(map(is_alive, running))


@pytest.mark.release
@slow
@pytest.mark.parametrize(
    ("file", "timeout_s", "message"),
    [
        (
            "services: {web: {command: [sh, -c, 'echo no such table; exit 3']}, cache: {command: sleep 100}}",
            None,
            r"^web: .* failed .*\nlast output of web.1:\n  no such table$",
        ),
        (
            NEVER_HEALTHY,
            8.0,
            r"^not healthy after 8 s: web has 0 of 1 .*\nlast output of web.1:\n  waiting for the database$",
        ),
    ],
    ids=["exits", "hangs"],
)
def test_a_failed_start_shows_the_last_output(
    project: RealCluster, file: str, timeout_s: float | None, message: str
) -> None:
    Path("compose.yaml").write_text(file)
    with pytest.raises(StartFailed, match=message) as raised, swarmtui.start(timeout_s=timeout_s):
        pytest.fail("it started")
    assert "swarmtui " not in str(raised.value), "no command works on a cluster that is gone"


@pytest.mark.slow
def test_a_missing_file_is_a_failed_start(project: RealCluster) -> None:
    with pytest.raises(StartFailed, match=r"^no such file: other\.yaml$"), swarmtui.start("other.yaml"):
        pytest.fail("it started")


@slow
def test_tests_that_need_the_same_port_take_turns_and_another_program_on_it_is_an_error(project: RealCluster) -> None:
    port = free_port()

    def address(_: int = 0) -> str:
        with swarmtui.start(free_ports=False, environment={"WEB_PORT": str(port)}) as cluster:
            assert page(cluster.services.address("web")) == "hello"
            return cluster.services.address("web")

    with ThreadPoolExecutor() as pool:
        assert list(pool.map(address, range(2))) == [f"127.0.0.1:{port}"] * 2
    with socket.create_server(("127.0.0.1", port)), pytest.raises(StartFailed, match=f"web needs port {port}, which"):
        address()


SUITE = """
import pathlib, time, urllib.request, pytest, swarmtui

@pytest.fixture
def cluster():
    with swarmtui.start("compose.yaml") as cluster:
        yield cluster

@pytest.mark.parametrize("name", ["a", "b"])
def test_page(cluster, name):
    address = cluster.services.address("web")
    pathlib.Path(f"{name}.address").write_text(address)
    deadline = time.monotonic() + 60
    while len(list(pathlib.Path().glob("*.address"))) < 2:  # both clusters run at once
        assert time.monotonic() < deadline
        time.sleep(0.02)
    assert urllib.request.urlopen(f"http://{address}/word").read() == b"tested"
"""


@slow
def test_two_pytest_workers_run_beside_the_development_cluster(project: RealCluster) -> None:
    port = free_port()
    Path(".env").write_text(f"WEB_PORT={port}\n")
    project.run("up", "-d")
    tasks = project.running("web")
    Path("word").write_text("tested")
    Path("test_shop.py").write_text(SUITE)
    subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-n", "2", "--dist", "load"],
        env=project.environment,
        check=True,
        timeout=100,
    )
    assert len({f"127.0.0.1:{port}", *(path.read_text() for path in Path().glob("*.address"))}) == 3
    assert page(f"127.0.0.1:{port}") == "hello"
    assert project.running("web") == tasks


@pytest.mark.release
@slow
def test_wait_healthy_follows_faults_on_services_and_tasks(project: RealCluster) -> None:
    def pid() -> int:
        (task,) = [task for task in cluster.services.tasks("web") if task.status.state is TaskState.RUNNING]
        return task.status.pid

    Path("compose.override.yaml").write_text("services: {once: {command: sleep 100, scale: 2}}")
    with swarmtui.start() as cluster:
        address, pids = cluster.services.address("web"), {pid()}
        for count, fault in enumerate(
            (
                lambda: cluster.tasks.signal("web", "kill"),
                lambda: cluster.host.power("web.1", "restart"),
                lambda: cluster.host.power("service/web", "restart"),
                lambda: cluster.host.power("leader", "kill", for_s=0.5),
            ),
            start=2,
        ):
            fault()
            cluster.services.wait_healthy("web")
            pids.add(pid())
            assert (len(pids), page(address)) == (count, "hello")
        cluster.host.power("once", "start")  # its tasks died with the node, and it has no restart policy
        cluster.services.wait_healthy("once")
        cluster.host.power("once.1", "restart")
        cluster.services.wait_healthy("once")
        cluster.host.power("once.2", "kill")
        with pytest.raises(NotHealthy, match="once: 1 of 2 tasks failed and will not be restarted"):
            cluster.services.wait_healthy(timeout_s=1)
        cluster.host.power("once", "start")
        cluster.host.power("web", "stop")
        assert all(task.status.state.is_terminal for task in cluster.services.tasks("web"))
        cluster.services.wait_healthy()
        with pytest.raises(NotHealthy, match=r"(?s)^not healthy: web is stopped; .*\nlast output.*GET /word"):
            cluster.services.wait_healthy("web", timeout_s=1)
        cluster.host.power("web", "start")
        cluster.services.wait_healthy()
        assert page(address) == "hello"
        with pytest.raises(Refused, match="no such service: wbe"):
            cluster.services.wait_healthy("wbe")
        with pytest.raises(Refused, match="for_s applies only to nodes; web is a service"):
            cluster.host.power("web", "stop", for_s=1)
        for action in ("kill", "pause"):
            cluster.host.power("web", action, for_s=0.1)
            wait_for(lambda: any(task.status.state.name == "RUNNING" for task in cluster.tasks.list()), "a task")
            cluster.services.wait_healthy()
            assert page(address) == "hello"
        with pytest.raises(Refused, match="unknown action 'kil'"):
            cluster.host.power("web", "kil")
        with pytest.raises(Refused, match="web has no address for port 99"):
            cluster.services.address("web", 99)


CONTAINERS = f"""
name: shop
services:
  db:
    image: {IMAGE}
    container_name: database
    command: [sh, -c, "echo $$WORD >> /data/word; exec httpd -f -p 80 -h /data"]
    environment: [WORD]
    volumes: ["data:/data", "/anonymous", ".:/project"]
    ports: ["${{DB_PORT}}:80"]
    networks: [default, back]
    healthcheck: {{test: "wget -q -O- http://127.0.0.1/word && test -f /project/word", start_interval: 100ms}}
    stop_signal: SIGKILL
  client:
    image: {IMAGE}
    command: [sh, -c, "wget -q -O- http://database/word; exec sleep 100"]
    networks: [back]
    depends_on: {{db: {{condition: service_healthy}}}}
    stop_signal: SIGKILL
volumes: {{data: {{}}}}
networks: {{back: {{name: backend}}}}
"""


@slow
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_containers_take_no_volume_or_name_of_the_project(project: RealCluster) -> None:
    def objects() -> set[str]:
        listed = (engine.docker(kind, "ls", "--format", "{{.Name}}").stdout.decode() for kind in ("volume", "network"))
        return {*engine.names(), *" ".join(listed).split()}

    Path("compose.yaml").write_text(CONTAINERS)
    port = free_port()
    with own_engine() as engine:
        variables = {"DOCKER_HOST": engine.address, "DB_PORT": str(port)}
        project.environment |= {**variables, "WORD": "development"}
        labels = ("--label=com.docker.compose.project=shop", "--label=com.docker.compose.volume=data")
        engine.docker("volume", "create", *labels, "shop_data")
        engine.docker("run", "--rm", "--volume=shop_data:/data", IMAGE, "sh", "-c", "echo compose > /data/word")
        before = objects()
        with swarmtui.start(environment={**variables, "WORD": "test"}) as cluster:
            own = objects() - before
            assert len(own) == 6  # two containers, two volumes and two networks
            assert all(name.startswith("shop-test") for name in own), own
            project.run("up", "-d")
            assert {"database", "shop-client-1", "shop_default", "backend"} <= objects()
            assert page(cluster.services.address("db", 80)) == "test"
            assert [one.line.text for one in cluster.tasks.output("client.1")] == ["test"]
            client = cluster.tasks.inspect("client.1").status.container_id
            assert engine.docker("exec", client, "wget", "-q", "-O-", "http://shop-db-1/word").stdout == b"test\n"
            with_development = objects() - own
        assert objects() == with_development
        assert page(f"127.0.0.1:{port}").split() == ["compose", "development"]
        project.run("down")

        Path("shared.yaml").write_text("volumes: {data: {name: shop_data}}")
        files, variables = ("compose.yaml", "shared.yaml"), {**variables, "WORD": "allowed"}
        with pytest.raises(StartFailed, match="shop_data"), swarmtui.start(*files, environment=variables):
            pytest.fail("it started")
        with swarmtui.start(*files, services=["db"], environment=variables, allow_volumes=["shop_data"]) as cluster:
            assert page(cluster.services.address("db")).split() == ["compose", "development", "allowed"]
        assert "shop_data" in objects()


@pytest.mark.release
@slow
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_build_runs_the_current_source_and_the_default_the_existing_image(project: RealCluster) -> None:
    def version_run(source: str, *, build: bool) -> list[str]:
        Path("app/version").write_text(f"{source}\n")
        with swarmtui.start(environment={"DOCKER_HOST": engine.address}, build=build) as cluster:
            assert cluster.services.address("app", 53) == cluster.services.address("app")
            return [one.line.text for one in cluster.tasks.output("app.1")]

    Path("app").mkdir()
    Path("app/Dockerfile").write_text(f"FROM {IMAGE}\nCOPY version /\nCMD cat /version; exec sleep 100\n")
    service = "build: app, stop_signal: SIGKILL, ports: ['5300:53/udp'], healthcheck: {output: version}"
    Path("compose.yaml").write_text(f"services: {{app: {{{service}}}}}")
    with own_engine() as engine:
        assert version_run("version 1", build=False) == ["version 1"]
        assert version_run("version 2", build=False) == ["version 1"]
        assert version_run("version 2", build=True) == ["version 2"]


@pytest.mark.slow
@pytest.mark.any_user
def test_a_server_that_exits_with_0_fails_the_start(project: RealCluster) -> None:
    Path("compose.yaml").write_text('services: {db: {command: [echo, usage], ports: ["0:auto"]}}')
    with pytest.raises(StartFailed, match=r"(?s)db exited with code 0.*usage"), swarmtui.start():
        pytest.fail("it started")
