"""`swarmtui.connect()` without trio: from asyncio and from plain scripts, against one real manager."""

from __future__ import annotations

import ast
import asyncio
import inspect
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import swarmtui
from swarmtui.client import ClientError, Conflict, LockHeld, LockLost, NoCluster, blocking
from swarmtui.client.proxy import PARTS
from swarmtui.objects.operations import Remove, Transaction
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
ROOT = Path(__file__).parents[4]
SHORT = {"ttl_s": 3, "grace_s": 0}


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


def end_lease(client: swarmtui.BlockingCluster, lock: str) -> None:
    client.transact(Transaction((Remove("lease", client.kv.get(f"locks/{lock}").lease),)))


@pytest.mark.any_user
@pytest.mark.parametrize("heading", ["Plain scripts", "asyncio", "Registering members"])
def test_the_manuals_examples_print_the_documented_output(heading, place, monkeypatch, capsys) -> None:
    monkeypatch.chdir(place)
    section = (ROOT / "docs/guides/python.md").read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    examples = re.findall(r"```python\n(.*?)```", section, flags=re.DOTALL)
    text = "\n".join(examples)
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


def test_an_unclosed_connection_keeps_working_and_does_not_block_exit(place) -> None:
    script = (
        "import swarmtui; c = swarmtui.connect().__enter__(); lock = c.kv.lock('left'); lock.__enter__()\n"
        "events = c.events(since=1); next(events); assert list(c.events(follow=False))"
    )
    done = subprocess.run([sys.executable, "-c", script], cwd=place, capture_output=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (0, b"")


def test_a_type_checker_knows_parameters_and_results(tmp_path: Path) -> None:
    pytest.importorskip("mypy")
    (tmp_path / "user.py").write_text("""
from typing import assert_type
import swarmtui

with swarmtui.connect() as cluster, cluster.kv.lock("a", timeout_s=1) as fence:
    assert_type(cluster.kv.put("a", "b") + fence.version + next(cluster.kv.watch()).version, int)
    assert_type(cluster.secrets.inspect("a").fingerprint, str)
    cluster.kv.watch().close()
    cluster.kv.put(1, "b")  # type: ignore[arg-type]
    cluster.kw  # type: ignore[attr-defined]

with swarmtui.start("compose.yaml") as cluster:
    assert_type(cluster.services.address("web"), str)
    cluster.host.power("leader", "kill")
    cluster.host.power("leader", "kil")  # type: ignore[arg-type]
    cluster.tasks.signal("web", "restart")  # type: ignore[arg-type]

async def main() -> None:
    async with swarmtui.connect() as cluster:
        assert_type(await cluster.kv.put("a", "b"), int)
        await cluster.kv.watch().aclose()
""")
    words = [sys.executable, "-m", "mypy", "--follow-imports=silent", str(tmp_path / "user.py")]
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
