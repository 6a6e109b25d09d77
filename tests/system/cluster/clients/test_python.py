"""`swarmtui.connect()` without trio: from asyncio and from plain scripts, against one real manager."""

import ast
import asyncio
import inspect
import json
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from urllib.request import urlopen

import pytest

import swarmtui
from swarmtui.client import ClientError, Conflict, LockHeld, LockLost, NoCluster, TryAgain, blocking
from swarmtui.client.proxy import PARTS
from swarmtui.objects.operations import Remove, Transaction
from tests.support.ports import free_port
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
ROOT = Path(__file__).parents[4]
SHORT = {"ttl_s": 3, "grace_s": 0}
OUTAGE_S = 7  # longer than the default TTL


@pytest.fixture(scope="module")
def place(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    real = RealCluster(tmp_path_factory.mktemp("python"))
    real.up(managers=1)
    yield real.directory
    ended(real)


@pytest.fixture
def client(place: Path) -> Iterator[swarmtui.BlockingCluster]:
    with swarmtui.connect(place) as cluster:
        yield cluster


def examples_under(heading: str) -> str:
    section = (ROOT / "docs/guides/python.md").read_text().split(f"## {heading}\n")[1].split("\n##")[0]
    return "\n".join(re.findall(r"```python\n(.*?)```", section, flags=re.DOTALL))


def end_lease(client: swarmtui.BlockingCluster, lock: str) -> None:
    client.transact(Transaction((Remove("lease", client.kv.get(f"locks/{lock}").lease),)))


@pytest.mark.any_user
@pytest.mark.parametrize("heading", ["Plain scripts", "asyncio", "Registering members", "A lock as a decorator"])
def test_the_manuals_examples_print_the_documented_output(heading, place, monkeypatch, capsys) -> None:
    monkeypatch.chdir(place)
    text = examples_under(heading)
    exec(text, {})
    assert capsys.readouterr().out.splitlines() == re.findall(r"print\(.*  # (.*)", text) != []


@pytest.mark.any_user
def test_every_method_has_its_blocking_type(client) -> None:
    classes = {
        one.name: one for one in ast.walk(ast.parse(inspect.getsource(blocking))) if isinstance(one, ast.ClassDef)
    }
    for part in PARTS:
        body = classes["BlockingKeys" if part == "kv" else f"Blocking{part.title()}"].body
        assert {line.targets[0].id for line in body} == set(dir(getattr(client, part))), "see client/blocking.py"


@pytest.mark.any_user
def test_blocking_calls_raise_the_original_errors_and_work_from_many_threads(client, place) -> None:
    with ThreadPoolExecutor(4) as pool:
        versions = list(pool.map(lambda n: client.kv.put(f"many/{n}", "x"), range(10)))
    assert [one.version for one in client.kv.list("many/")] == versions
    with pytest.raises(Conflict):
        client.kv.cas("many/0", 0, "y")
    with client.kv.lock("once") as fence, pytest.raises(LockHeld), client.kv.lock("once", timeout_s=0):
        pytest.fail("two holders")
    assert fence.left_s() < 3600
    with pytest.raises(NoCluster), swarmtui.connect(place, role="nobody"):
        pytest.fail("connected without a certificate")
    client.services.create("idle", command=["true"], replicas=0)
    with pytest.raises(RuntimeError, match="cannot call the client"):
        client.services.update("idle", lambda spec: client.status())


@pytest.mark.any_user
def test_closing_ends_pending_calls_and_releases_locks(client, place) -> None:
    with ThreadPoolExecutor(1) as pool, swarmtui.connect(place) as cluster:
        waiting = pool.submit(next, cluster.kv.watch("never"))
        lock = cluster.kv.lock("forgotten")
        lock.__enter__()
    assert "the connection is closed" in str(waiting.exception())
    assert client.kv.get("locks/forgotten") is None
    with pytest.raises(ClientError, match="the connection is closed"):
        cluster.kv.lock("late").__enter__()
    wait_for(lambda: [one.name for one in threading.enumerate()].count("swarmtui") == 1, "its thread to end")


@pytest.mark.any_user
def test_a_lost_lock_stops_a_blocking_body_at_its_next_call(client) -> None:
    def body() -> None:
        with client.kv.lock("plain", **SHORT):
            end_lease(client, "plain")
            wait_for(lambda: client.kv.get("never"), "the loss")

    with pytest.raises(LockLost):
        body()
    assert client.kv.get("never") is None


@pytest.mark.any_user
def test_under_asyncio_a_lost_lock_cancels_only_its_body(client, place) -> None:
    async def body(cluster: swarmtui.Cluster) -> None:
        async with cluster.kv.lock("lost", **SHORT):
            end_lease(client, "lost")
            await asyncio.Event().wait()

    async def main() -> int:
        async with swarmtui.connect(place) as cluster:
            with pytest.raises(LockLost, match="its lease was revoked"):
                await body(cluster)
        return asyncio.current_task().cancelling()

    assert asyncio.run(main()) == 0


@pytest.mark.any_user
def test_under_asyncio_cancelled_holders_and_waiters_leave_nothing(place) -> None:
    async def hold(cluster: swarmtui.Cluster) -> None:
        async with cluster.kv.lock("wanted"):
            await asyncio.Event().wait()

    async def main() -> None:
        async with swarmtui.connect(place) as cluster:
            changes = cluster.kv.watch("locks/wanted", after=await cluster.kv.put("start", "x"))
            tasks = [asyncio.create_task(hold(cluster)) for _ in range(2)]
            for _ in tasks:
                await anext(changes)
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            assert all(task.cancelled() for task in tasks)
            assert await cluster.kv.list("locks/wanted") == []

    asyncio.run(main())


def test_ctrl_c_ends_a_script_and_frees_its_lock(client, place) -> None:
    script = (
        "import signal, swarmtui; signal.signal(signal.SIGINT, signal.default_int_handler)\n"
        "with swarmtui.connect() as c, c.kv.lock('script'): print(flush=True); next(c.kv.watch('never'))"
    )
    with subprocess.Popen([sys.executable, "-c", script], cwd=place, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        process.send_signal(signal.SIGINT)
    assert (process.returncode, client.kv.get("locks/script")) == (-signal.SIGINT, None)


SIGTERM_HANDLER = "signal.signal(signal.SIGTERM"
HOLDER_IN_ASYNCIO = """
import asyncio

async def main():
    async with swarmtui.connect() as cluster, cluster.kv.lock("report"):
        await asyncio.sleep(600)

asyncio.run(main())
"""


@pytest.mark.parametrize("variant", ["as printed", "in asyncio", "without the handler"])
def test_the_manuals_handler_frees_a_lock_on_sigterm(client, place, variant) -> None:
    script = examples_under("Releasing on SIGTERM")
    if variant == "in asyncio":
        script = script.partition("with swarmtui")[0] + HOLDER_IN_ASYNCIO
    elif variant == "without the handler":
        script = script.replace(SIGTERM_HANDLER, f"# {SIGTERM_HANDLER}")
    with subprocess.Popen([sys.executable, "-c", script], cwd=place, stderr=subprocess.PIPE) as process:
        try:
            wait_for(lambda: client.kv.get("locks/report"), "the holder")
        finally:
            process.terminate()
        assert process.stderr.read() == b""
    if variant == "without the handler":
        assert client.kv.get("locks/report") is not None
        end_lease(client, "report")
    else:
        assert (process.returncode, client.kv.get("locks/report")) == (128 + signal.SIGTERM, None)


def test_the_manuals_fastapi_app_registers_again_after_a_lost_quorum(client, place) -> None:
    pytest.importorskip("fastapi")
    (place / "member.py").write_text(examples_under("Registering a FastAPI app"))
    port = free_port()

    def members() -> list[str] | None:
        with suppress(OSError), urlopen(f"http://127.0.0.1:{port}/members", timeout=30) as response:
            return json.load(response)
        return None

    def registered_version() -> int:
        with suppress(TryAgain):
            if found := client.kv.get("locks/member.a"):
                return found.version
        return 0

    words = [sys.executable, "-m", "uvicorn", "member:app", "--port", str(port)]
    with subprocess.Popen(words, cwd=place) as server:
        try:
            assert wait_for(members, "the registration") == ["127.0.0.1:8080"]
            first_version = registered_version()
            client.host.power("n1", "pause", for_s=OUTAGE_S)
            wait_for(lambda: registered_version() > first_version, "the second registration", timeout_s=60)
            assert members() == ["127.0.0.1:8080"]
        finally:
            server.terminate()
    assert client.kv.get("locks/member.a") is None


def test_an_unclosed_connection_keeps_working_and_does_not_block_exit(place) -> None:
    script = (
        "import swarmtui; c = swarmtui.connect().__enter__(); lock = c.kv.lock('left'); lock.__enter__()\n"
        "events = c.events(since=1); next(events); assert list(c.events(follow=False))"
    )
    done = subprocess.run([sys.executable, "-c", script], cwd=place, capture_output=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (0, b"")


@pytest.mark.release
def test_a_type_checker_knows_parameters_and_results(tmp_path: Path) -> None:
    pytest.importorskip("mypy")
    (tmp_path / "user.py").write_text("""
import asyncio
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import assert_type
import swarmtui
from swarmtui.client.locks import Fence

with swarmtui.connect() as cluster, cluster.kv.lock("a", timeout_s=1) as fence:
    assert_type(cluster.kv.put("a", "b") + fence.version + next(cluster.kv.watch()).version, int)
    assert_type(cluster.secrets.inspect("a").fingerprint, str)
    cluster.kv.watch().close()
    cluster.kv.put(1, "b")  # type: ignore[arg-type]
    cluster.kw  # type: ignore[attr-defined]
    plain_lock: AbstractContextManager[Fence] = cluster.kv.lock("a")

    @cluster.kv.lock("a")
    def deploy(release: int) -> str:
        return str(release)

    assert_type(deploy(1), str)
    deploy("1")  # type: ignore[arg-type]

with swarmtui.start("compose.yaml") as cluster:
    assert_type(cluster.services.address("web"), str)
    cluster.host.power("leader", "kill")
    cluster.host.power("leader", "kil")  # type: ignore[arg-type]
    cluster.tasks.signal("web", "restart")  # type: ignore[arg-type]

async def main() -> None:
    async with swarmtui.connect() as cluster:
        assert_type(await cluster.kv.put("a", "b"), int)
        await cluster.kv.watch().aclose()
        lock: AbstractAsyncContextManager[Fence] = cluster.kv.lock("a")

        @cluster.kv.lock("a")
        async def deploy(release: int) -> str:
            return str(release)

        assert_type(await asyncio.create_task(deploy(1)), str)
""")
    words = [sys.executable, "-m", "mypy", "--follow-imports=silent", str(tmp_path / "user.py")]
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
