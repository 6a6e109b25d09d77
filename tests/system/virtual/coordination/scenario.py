"""One seed: start the programs, inject faults, let everything settle, judge, and delete the cluster."""

import random
from collections.abc import Awaitable, Callable, Iterator
from functools import partial

import pytest
import trio

from swarmtui.client import Cluster, NoCluster, NoHost
from swarmtui.client.cluster import connect_to
from swarmtui.objects.records import KeyValue, Lease
from tests.system.virtual.coordination.faults import MANAGERS, WORKERS, Faults
from tests.system.virtual.coordination.observations import Observations
from tests.system.virtual.coordination.programs import CAS_COUNTER, LOCKED_COUNTER, PREFIX, Program
from tests.system.virtual.processes import CURRENT, Process
from tests.system.virtual.world import World, simulate

FAULTS = 6
SHORT_HISTORY = 20  # so that a watch that is cut off meets a gap
SETTLE_S = 60.0
CLUSTER_FILE = f"""
[cluster]
managers = {len(MANAGERS)}
workers = {len(WORKERS)}
profile = "fast"

[raft]
snapshot_every = 50
"""


def check(seed: int, fault_count: int = FAULTS) -> None:
    chance = random.Random(seed)
    with pytest.MonkeyPatch.context() as patch:
        if chance.random() < 0.5:
            patch.setattr("swarmtui.store.history.HISTORY_CHANGES_MAX", SHORT_HISTORY)
        simulate(partial(_play, chance=chance, fault_count=fault_count), seed)


async def _play(world: World, chance: random.Random, fault_count: int) -> None:
    world.write("cluster.toml", CLUSTER_FILE)
    await world.must("up -d")
    for key in (LOCKED_COUNTER, CAS_COUNTER):
        await world.must(f"kv put {key} start")
    seen = Observations()
    programs = _start_programs(world, seen, chance)

    faults = Faults(world, programs, chance)
    for _ in range(fault_count):
        await trio.sleep(chance.uniform(0, 4))
        await faults.inject_one()
    if chance.random() < 0.4:
        await faults.force_recovery(seen)

    await _settle(world, list(programs), seen)
    for key in (LOCKED_COUNTER, CAS_COUNTER):
        seen.check_counter(key, world.store.get(KeyValue, key).value)
    seen.check_gaps_were_announced()
    await _check_programs_end(world, programs)
    await _check_waits_end_with_the_cluster(world, chance.choice(["down", "down --volumes --yes"]))


def _start_programs(world: World, seen: Observations, chance: random.Random) -> dict[Program, Process]:
    credentials = {f"on-{node}": world.task_credentials(node) for node in (MANAGERS[0], *WORKERS)}
    credentials["admin"] = world.cluster_directory
    programs = [Program(name, path, seen, random.Random(chance.random())) for name, path in credentials.items()]
    return {program: world.start_process(program.name, program.run) for program in programs}


async def _settle(world: World, programs: list[Program], seen: Observations) -> None:
    """Wait until both counters work again, stop the writes, and wait until every copy equals the store."""
    earlier_count = len(seen.acknowledged)

    def both_counters_work() -> bool:
        return {LOCKED_COUNTER, CAS_COUNTER} <= {write.key for write in seen.acknowledged[earlier_count:]}

    def copies_are_equal() -> bool:
        stored = {record.key: record for record in world.store.keys(PREFIX)}
        return all(program.copy == stored for program in programs)

    await world.until(both_counters_work, SETTLE_S, "increments after the faults")
    for program in programs:
        program.is_winding_down = True
    await world.until(lambda: not any(program.busy_count for program in programs), SETTLE_S, "the last calls")
    await world.until(lambda: not world.store.count(Lease), SETTLE_S, "the last lease to end")
    await world.until(copies_are_equal, SETTLE_S, "the copies to equal the store")


def _all_tasks(task: trio.lowlevel.Task) -> Iterator[trio.lowlevel.Task]:
    yield task
    for nursery in task.child_nurseries:
        for child in nursery.child_tasks:
            yield from _all_tasks(child)


async def _check_programs_end(world: World, programs: dict[Program, Process]) -> None:
    def tasks_left() -> list[trio.lowlevel.Task]:
        tasks = _all_tasks(trio.lowlevel.current_root_task())
        return [task for task in tasks if task.context.get(CURRENT) in programs.values()]

    for program in programs:
        program.scope.cancel()
    await world.until(lambda: not tasks_left(), 1, "the programs' tasks to end")


async def _check_waits_end_with_the_cluster(world: World, command: str) -> None:
    async def wait_for_lock(cluster: Cluster) -> None:
        async with cluster.kv.lock("taken"):
            raise AssertionError("two holders")

    async def wait_for_change(cluster: Cluster) -> None:
        await anext(cluster.kv.watch("never"))

    async def expect_end(wait: Callable[[Cluster], Awaitable[None]]) -> None:
        with trio.move_on_after(SETTLE_S) as waiting, pytest.raises((NoHost, NoCluster)):
            await wait(cluster)
        assert not waiting.cancelled_caught, f"{wait.__name__} outlasted `{command}`"

    await world.must("kv put locks/taken someone")
    async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
        nursery.start_soon(expect_end, wait_for_lock)
        nursery.start_soon(expect_end, wait_for_change)
        await world.until(lambda: world.store.keys("locks/taken/"), SETTLE_S, "the waiter")
        await world.must(command)
