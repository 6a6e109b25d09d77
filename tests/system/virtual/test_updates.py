"""Rolling updates on three managers and a worker. The tasks run on the worker, so they outlive every leader."""

import json

import attrs
import pytest
import trio

import swarmtui
from swarmtui.client.changes import change_spec
from swarmtui.client.cluster import connect_to
from swarmtui.client.errors import Conflict
from swarmtui.client.requests.writes import outcome_to_error
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec
from swarmtui.objects.updates import with_spec
from swarmtui.wire.node_calls import Fate, Propose
from tests.system.virtual.projects import compose
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow

CLUSTER = "[cluster]\nmanagers = 3\nworkers = 1\n"
QUICK = "--replicas 4 --update-monitor 2s --rollback-monitor 1s"


async def serve(task: TaskProcess) -> int:
    if "BAD" not in task.environment:
        await trio.sleep_forever()
    await trio.sleep(0.1)
    task.last_line = "no database"
    return 3


async def check_health(task: TaskProcess) -> int:
    return int("BAD" in task.environment)


async def start(world: World) -> None:
    world.programs |= {"serve.sh": serve, "check.sh": check_health}
    world.write("cluster.toml", CLUSTER)
    await world.must("up -d")


async def create(world: World, options: str) -> set[TaskProcess]:
    await start(world)
    await world.must(f"service create --name shop --constraint node.role==worker {options} -- sh serve.sh")
    return running(world)


def running(world: World) -> set[TaskProcess]:
    return set(world.running("shop"))


def shop(world: World) -> Service:
    return world.store.by_name(Service, "shop")


async def wait_state(world: World, state: str) -> None:
    await world.until(lambda: (status := shop(world).update_status) and status.state == state, 60, state)


async def wait_running(world: World, count: int) -> None:
    await world.until(lambda: len(running(world)) == count, 10, f"{count} tasks")


@pytest.mark.parametrize(
    ("action", "state", "untouched"),
    [("pause", "paused", 2), ("continue", "completed", 0), ("rollback", "rollback_completed", 2)],
)
@simulated
async def test_a_failing_update_applies_its_failure_action_after_one_batch(world, action, state, untouched):
    before = await create(world, f"{QUICK} --update-parallelism 2 --update-delay 2s --update-failure-action {action}")
    assert "no database" in await world.must_fail("service update --env-add BAD=1 shop")
    await wait_state(world, state)
    assert len(before & running(world)) == untouched


@pytest.mark.parametrize("check", ["--health-cmd 'sh check.sh'", ""], ids=["checked", "unchecked"])
@simulated
async def test_start_first_keeps_the_old_tasks_while_the_new_ones_fail(world, check):
    before = await create(world, f"{QUICK} --update-order start-first {check}")
    await world.must_fail("service update --env-add BAD=1 shop")
    await wait_state(world, "paused")
    await world.must("service rollback shop")
    assert running(world) == before


@simulated
async def test_an_update_and_its_rollback_each_survive_a_killed_leader(world):
    await create(world, f"{QUICK} --update-delay 3s --rollback-delay 3s")
    for words, state in (("update --env-add V=2", "completed"), ("rollback", "rollback_completed")):
        before = running(world)
        await world.must(f"service {words} -d shop")
        await world.until(lambda before=before: running(world) - before, 10, "the first new task")
        first = running(world) - before
        await world.must("kill -y leader")
        assert running(world) & before, "it is under way"
        await wait_state(world, state)
        assert first < running(world)
        assert len(running(world) - before) == 4
        await world.must("heal")
    assert len(world.tasks) == 12, "no slot was done twice"
    assert shop(world).spec.task_template.container_spec.env == ()


@simulated
async def test_the_next_leader_keeps_the_failure_count_and_rolls_back(world):
    """One failure in three is allowed. The leader dies after the first, and its successor rolls back at the second."""
    policy = "--update-failure-action rollback --update-max-failure-ratio 0.5 --update-delay 3s"
    before = await create(world, f"--replicas 3 {policy}")

    def failed_slots() -> set[int]:
        return {task.slot for task in world.store.all(Task) if "no database" in task.status.error}

    await world.must("service update -d --env-add BAD=1 shop")
    await world.until(failed_slots, 10, "the first failure")
    await world.must("kill -y leader")
    await wait_state(world, "rollback_completed")
    (inspected,) = json.loads(await world.must("service inspect shop"))
    assert "no database" in inspected["UpdateStatus"]["Message"]
    await wait_running(world, 3)
    assert len(before & running(world)) == 1
    assert failed_slots() == {1, 2}


class SingleManagerClient:
    """A client that sends all its writes to one manager."""

    def __init__(self, cluster: swarmtui.Cluster, manager: str) -> None:
        self._cluster, self._manager, self.records = cluster, manager, cluster.records

    async def transact(self, transaction):
        (outcome,) = (await self._cluster.ask(self._manager, Propose.of(transaction))).outcomes
        if outcome.fate is not Fate.DONE:
            raise outcome_to_error(outcome)


async def change_concurrently(world: World, *changes) -> int:
    """Submit the changes concurrently from one version, each through another manager. Return the number refused."""
    found, conflicts = shop(world), []

    async def person(manager: SingleManagerClient, change) -> None:
        try:
            await change_spec(manager, found, change, with_spec)
        except Conflict as conflict:
            conflicts.append(conflict)

    async with connect_to(world.cluster_directory) as cluster, trio.open_nursery() as nursery:
        for manager, change in zip(cluster.manifest.managers, changes, strict=False):
            nursery.start_soon(person, SingleManagerClient(cluster, manager.name), change)
    return len(conflicts)


def scaling(replicas: int):
    return lambda spec: attrs.evolve(spec, mode=ReplicatedMode(replicas))


def adding(variable: str):
    def change(spec: ServiceSpec) -> ServiceSpec:
        container = spec.task_template.container_spec
        container = attrs.evolve(container, env=(*container.env, variable))
        return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, container_spec=container))

    return change


@simulated
async def test_concurrent_changes_through_different_managers_merge_or_conflict(world):
    await create(world, f"{QUICK} --update-failure-action rollback")
    assert await change_concurrently(world, scaling(2), scaling(3)) == 1
    assert await change_concurrently(world, adding("A=1"), adding("B=2"), scaling(5)) == 0
    await wait_state(world, "completed")
    await wait_running(world, 5)
    assert await change_concurrently(world, adding("BAD=1"), scaling(4)) == 0
    await wait_state(world, "rollback_completed")
    await wait_running(world, 4)
    assert sorted(shop(world).spec.task_template.container_spec.env) == ["A=1", "B=2"]


@simulated
async def test_up_keeps_a_manual_scale_until_reset_and_retries_a_rolled_back_version(world):
    async def up(variable: str, options: str = "", expect: int = 0) -> str:
        service = f"[services.shop]\ncommand = ['sh', 'serve.sh']\nenvironment = ['{variable}']\n"
        policy = "deploy.update_config = { failure_action = 'rollback', monitor = '1s' }\n"
        world.write("cluster.toml", CLUSTER + service + policy)
        result = await world.run(f"up -d {options}")
        assert result.code == expect, result.error
        return result.out + result.error

    await start(world)
    await up("V=1")
    await world.must("service scale shop=2")
    assert "shop differs from the file: replicas 2 (the file says 1)" in await up("V=2")
    await wait_state(world, "completed")
    for _ in range(2):  # a version that was rolled back is tried again
        assert "no database" in await up("BAD=1", expect=1)
        await wait_state(world, "rollback_completed")
    await wait_running(world, 2)
    assert "differs" not in await up("V=2", "--reset shop")
    await wait_running(world, 1)


@pytest.mark.parametrize("order", ["stop-first", "start-first"])
@simulated
async def test_an_update_that_fits_no_node_advises_a_rollback(world, order):
    await create(world, f"{QUICK} --update-order {order} --update-failure-action rollback")
    advice = "the update waits for a suitable node; roll back with: swarmtui service rollback shop"
    assert advice in await world.must_fail("service update --constraint-add node.labels.zoen==a shop")
    assert advice in await world.must("status")
    await world.must("service rollback shop")
    await wait_running(world, 4)


@simulated
async def test_only_updates_and_restarts_mark_a_task_as_replacing_a_healthy_one(world: World):
    def newest() -> Task:
        return max(world.store.tasks(), key=lambda task: task.spec_version)

    await create(world, "--health-cmd 'sh check.sh' --update-monitor 1s --rollback-monitor 1s")
    assert not newest().replaces_healthy
    for line in ("service update --env-add A=1 shop", "restart -y shop", "restart -y shop.1"):
        await world.must(line)
        assert newest().replaces_healthy, line

    await world.must_fail("service update --env-add BAD=1 shop")
    await world.until(lambda: newest().restarts == 2, 30, "two more attempts")
    assert newest().replaces_healthy
    await world.must("service rollback shop")
    assert newest().replaces_healthy

    await world.must("stop -y shop")
    await world.must("start shop")
    assert not newest().replaces_healthy


@pytest.mark.parametrize("mode", ["replicated", "global"])
@simulated
async def test_a_change_of_constraints_that_replaces_no_task_is_a_completed_update(world: World, mode: str):
    before = await create(world, f"--mode {mode} --health-cmd 'sh check.sh'")
    await world.must("service update --label-add team=a shop")
    assert shop(world).update_status is None
    await world.must("service update --constraint-add node.hostname!=n1 shop")
    (inspected,) = json.loads(await world.must("service inspect shop"))
    assert inspected["UpdateStatus"]["State"] == "completed"
    assert running(world) == before


@pytest.mark.release
@pytest.mark.parametrize(("kilobytes", "parallelism"), [(500, 1), (340, 2)])
@simulated
async def test_services_near_the_size_limit_are_updated_and_rolled_back(world: World, kilobytes, parallelism):
    world.write("large.env", "".join(f"PART{number}={'x' * 10_000}\n" for number in range(kilobytes // 10)))
    deploy = {"replicas": 2, "update_config": {"parallelism": parallelism}}
    for version in ("1", "2"):
        service = {"env_file": "large.env", "environment": {"V": version}, "deploy": deploy}
        compose(world, web=service, api=service)
        await world.must("up --wait --wait-timeout 60")
    await world.must("service rollback web")
    versions = sorted((task.service, task.environment["V"]) for task in world.running())
    assert versions == [("api", "2")] * 2 + [("web", "1")] * 2


@pytest.mark.release
@pytest.mark.parametrize("line", ["service update --env-add V=2 db", "restart db"])
@simulated
async def test_large_dependents_are_each_restarted_once(world: World, line: str):
    world.write("large.env", "".join(f"PART{number}={'x' * 10_000}\n" for number in range(40)))
    large = {"env_file": "large.env"}
    dependent = {**large, "depends_on": {"db": {"condition": "service_started", "restart": True}}}
    compose(world, db=large, api=dependent, web=dependent)
    await world.must("up --wait")
    with trio.fail_after(60):
        await world.must(line)
    await world.must("status --wait")
    assert sorted(task.service for task in world.tasks) == ["api", "api", "db", "db", "web", "web"]
    assert min(world.running(), key=lambda task: task.started_at).service == "db"
