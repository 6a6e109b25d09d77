"""Writes of several keys on a whole cluster: the command, the store's limits, and transfers under faults."""

import ast
import random
import re
import signal
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio

from swarmtui.client import Refused, Unknown
from swarmtui.client.cluster import connect_to
from swarmtui.objects.operations import OPERATIONS_MAX, TRANSACTION_BYTES_MAX
from swarmtui.sim.checkers import bank
from tests.system.nemesis.recorder import Record
from tests.system.nemesis.teller import Teller, open_bank
from tests.system.virtual.commands import count_writes
from tests.system.virtual.world import simulated

pytestmark = pytest.mark.slow
MANUAL = Path(__file__).parents[3] / "docs/guides/python.md"


def values(world) -> dict[str, str]:
    return {record.key: record.value.decode() for record in world.store.keys("")}


@simulated
async def test_the_command_makes_one_write_that_the_log_shows_with_its_conditions(world):
    await world.must("up -d --managers 3")
    first = int(await world.must("kv write a=b 1 c 2"))
    line = f"kv write --if a=b={first} --if paid=0 --delete c a=b 3"
    (result,) = await world.rows(line)
    assert result["keys"] == ["c", "a=b"]
    assert f"key a=b is at version {result['version']}, expected {first}" in await world.must_fail(line)
    assert "no such key: c" in await world.must_fail("kv write --delete c d 4")
    assert values(world) == {"a=b": "3"}

    text = f"atomic write (if paid is absent): put a=b = 3 if version {first}, remove key c"
    assert text in " ".join((await world.must(f"explain entry {result['version']}")).split())
    assert f"no change: {text}" in await world.must("raft log")
    await world.must("kill --yes n1 n2")
    await world.until(lambda: not world.leader, 5, "the loss of the quorum")
    await world.must_fail("kv write a 1 b 2", 4)


@simulated
async def test_a_write_over_the_limits_is_refused_whole(world):
    await world.must("up -d --managers 1")
    async with connect_to(world.cluster_directory) as cluster:
        most = {str(number): "x" for number in range(OPERATIONS_MAX)}
        half = bytes(TRANSACTION_BYTES_MAX // 2)
        with pytest.raises(Refused, match=r"1 to 200 operations, not 201$"):
            await cluster.kv.write(most, expected={"other": 0})
        async with cluster.kv.lock("job"):
            with pytest.raises(Refused, match="1 to 200 operations, not 201; each lock that guards the write counts"):
                await cluster.kv.write(most)
        with pytest.raises(Refused, match="at most 1572864 bytes"):
            await cluster.kv.write({"a": half, "b": half})
        with pytest.raises(Refused, match="a key cannot be empty"):
            await cluster.kv.write({"a": "1", "": "2"})
        assert values(world) == {}
        await cluster.kv.write(most, expected=dict.fromkeys(most, 0))
        await cluster.kv.write({"a": half, "b": half[200:]})
        assert len(values(world)) == OPERATIONS_MAX + 2


@simulated
async def test_transfers_keep_the_total_through_faults_and_cancellations(world):
    async def transfer_impatiently(teller):
        while not enough.is_set():
            with trio.move_on_after(teller.rng.uniform(0, 0.05)):
                await teller.run(enough)

    await world.must("up -d --managers 3 --workers 1")
    record = Record()
    enough = trio.Event()
    async with connect_to(world.task_credentials("n4")) as cluster, trio.open_nursery() as nursery:
        opened_at = await open_bank(cluster)
        for seed, run in enumerate((transfer_impatiently, lambda teller: teller.run(enough)) * 2):
            nursery.start_soon(run, Teller(cluster, record, random.Random(seed), opened_at))
        for line in ("partition leader", "heal", "kill --yes leader"):
            await world.must(line)
            record.counts.clear()
            await world.until(lambda: record.counts["transfer done"] > 20, 20, "more transfers")
        enough.set()
    bank.check_total(world.store.keys(bank.PREFIX))


@pytest.mark.parametrize("is_applied", [True, False])
@simulated
async def test_the_manuals_transfer_pays_once_after_an_unknown_outcome(world, monkeypatch, is_applied):
    async def lose_the_outcome(changes, expected):
        monkeypatch.undo()
        if is_applied:
            await cluster.kv.write(changes, expected=expected)
        raise Unknown("outcome unknown")

    example = {}
    exec(re.search(r"### A transfer.*?```python\n(.*?)```", MANUAL.read_text(), re.DOTALL)[1], example)
    await world.must("up -d --managers 1")
    await world.must("kv write accounts/alice 100 accounts/bob 100")
    async with connect_to(world.cluster_directory) as cluster:
        monkeypatch.setattr(cluster.kv, "write", lose_the_outcome)
        assert await example["transfer"](cluster, "7", "accounts/alice", "accounts/bob", 60)
        assert not await example["transfer"](cluster, "8", "accounts/alice", "accounts/bob", 60)
    assert values(world) == {"accounts/alice": "40", "accounts/bob": "160", "receipts/7": "60"}


@simulated
async def test_the_command_warns_if_a_key_and_its_value_both_look_like_assignments(world):
    await world.must("up -d --managers 1")
    assert "wrote the key 'a=1'" in (await world.run("kv write a=1 b=2")).error
    assert "wrote the key" not in (await world.run("kv write c=1 2 d e=3")).error
    assert values(world) == {"a=1": "b=2", "c=1": "2", "d": "e=3"}


@simulated
async def test_the_manuals_copy_of_the_keys_never_shows_half_a_write(world):
    async def look_between_changes(*arguments, **options):
        async for change in watch(*arguments, **options):
            yield change
            seen.add(tuple(sorted((key, job.value) for key, job in example["jobs"].items())))

    code = re.search(r"To keep a copy of the keys.*?```python\n(.*?)```", MANUAL.read_text(), re.DOTALL)[1]
    program = compile(code, "python.md", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    seen = set()
    await world.must("up -d --managers 1")
    async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
        await cluster.kv.write({"jobs/a": "0", "jobs/b": "0"})
        watch = cluster.kv.watch
        example = {"cluster": SimpleNamespace(kv=SimpleNamespace(list=cluster.kv.list, watch=look_between_changes))}
        nursery.start_soon(lambda: eval(program, example))
        await world.until(lambda: "jobs" in example, 5, "the list")
        await cluster.kv.write({"jobs/a": "1", "jobs/b": "1"})
        await world.must("kv write --delete jobs/a jobs/b 2 jobs/c 2")
        last = (("jobs/b", b"2"), ("jobs/c", b"2"))
        await world.until(lambda: last in seen, 5, "the last write")
        nursery.cancel_scope.cancel()
    assert seen == {(("jobs/a", b"0"), ("jobs/b", b"0")), (("jobs/a", b"1"), ("jobs/b", b"1")), last}


@pytest.mark.parametrize("line", ["kv put a 1", "kv cas a 0 1", "kv write a 1 b 2", "kv delete a"])
@simulated
async def test_ctrl_c_says_that_a_write_may_still_be_applied(world, line):
    await world.must("up -d --managers 2")
    await world.must("kv put a 0" if "delete" in line else "kv put other 0")
    await world.must("link n1 n2 delay=50ms")
    before = values(world)
    sent = []
    command = world.start(line)
    command.process.on_send = sent.append
    await world.until(lambda: any(map(count_writes, sent)), 5, "the request")
    await trio.sleep(0.01)  # it arrives, but is not committed yet
    command.send_signal(signal.SIGINT)
    result = await command.wait()
    assert result.code == 130
    assert "interrupted; the write may still be applied; check with: swarmtui kv get a" in result.error
    await world.until(lambda: values(world) != before, 5, "the write")
