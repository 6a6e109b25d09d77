"""Rolling updates on three real managers and a worker. The tasks run on the worker, so they outlive every leader."""

import json
from collections.abc import Iterator

import attrs
import pytest
import trio

import swarmtui
from swarmtui.client.changes import change_spec
from swarmtui.client.errors import Conflict
from swarmtui.client.requests.writes import outcome_to_error
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec
from swarmtui.objects.updates import with_spec
from swarmtui.wire.node_calls import Fate, Propose
from tests.cluster.conftest import BARE, RealCluster, ended, is_whole
from tests.waiting import wait_for

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.timeout(180)]

PROGRAM = ("sh", "-c", 'test -z "$BAD" || { echo no database >&2; exit 3; }; echo ready; exec sleep 600')
QUICK = ("--update-monitor", "2s", "--rollback-monitor", "1s")


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    real = RealCluster(tmp_path_factory.mktemp("updates"))
    real.up(workers=1)
    yield real
    ended(real)


@pytest.fixture
def real(three: RealCluster) -> Iterator[RealCluster]:
    yield three
    three.run("heal")
    wait_for("a whole cluster", lambda: is_whole(three))
    three.run("service", "rm", "shop")
    wait_for("its end", lambda: not three.running("shop"))


def create(real: RealCluster, *policy: str) -> set[str]:
    where = ("--constraint", "node.role==worker")
    real.run("service", "create", "--name", "shop", "--replicas", "4", *where, *QUICK, *policy, "--", *PROGRAM)
    return ids(real)


def ids(real: RealCluster) -> set[str]:
    return {task.id for task in real.running("shop").values()}


def shop(real: RealCluster):
    return real.ask(lambda cluster: cluster.services.inspect("shop"))


def wait_state(real: RealCluster, state: str) -> None:
    wait_for(state, lambda: (status := shop(real).update_status) and status.state == state, 60)


@pytest.mark.parametrize(
    ("action", "state", "untouched"),
    [("pause", "paused", 2), ("continue", "completed", 0), ("rollback", "rollback_completed", 2)],
)
def test_a_failing_update_applies_its_failure_action_after_one_batch(
    real: RealCluster, action: str, state: str, untouched: int
):
    before = create(real, "--update-parallelism", "2", "--update-delay", "2s", "--update-failure-action", action)
    done = real.run("service", "update", "--env-add", "BAD=1", "shop", expect=1)
    assert "no database" in done.stderr
    wait_state(real, state)
    assert len(before & ids(real)) == untouched


@pytest.mark.parametrize("check", [("--health-cmd", 'test -z "$BAD"'), ()], ids=["checked", "unchecked"])
def test_start_first_keeps_the_old_tasks_while_the_new_ones_fail(real: RealCluster, check: tuple[str, ...]):
    before = create(real, "--update-order", "start-first", *check)
    real.run("service", "update", "--env-add", "BAD=1", "shop", "--", "sh", "-c", "sleep 0.1; exit 3", expect=1)
    wait_state(real, "paused")
    real.run("service", "rollback", "shop")
    assert ids(real) == before


def test_an_update_and_its_rollback_each_survive_a_killed_leader(real: RealCluster):
    create(real, "--update-delay", "3s", "--rollback-delay", "3s")
    for words, state in ((("update", "--env-add", "V=2"), "completed"), (("rollback",), "rollback_completed")):
        before = ids(real)
        real.run("service", *words, "-d", "shop")
        first = wait_for("the first new task", lambda before=before: ids(real) - before)
        real.run("kill", "-y", "leader")
        assert ids(real) & before, "it is under way"
        wait_state(real, state)
        assert first < ids(real)
        assert len(ids(real) - before) == 4
        real.run("heal")
        wait_for("a whole cluster", lambda: is_whole(real))
    assert len(real.tasks("shop")) == 12, "no slot was done twice"
    assert shop(real).spec.task_template.container_spec.env == ()


class SingleManagerClient:
    """A client that sends all its writes to one manager."""

    def __init__(self, cluster: swarmtui.Cluster, manager: str) -> None:
        self._cluster, self._manager, self.records = cluster, manager, cluster.records

    async def transact(self, transaction):
        (outcome,) = (await self._cluster.ask(self._manager, Propose.of(transaction))).outcomes
        if outcome.fate is not Fate.DONE:
            raise outcome_to_error(outcome)


def change_concurrently(real: RealCluster, *changes) -> int:
    """Submit the changes concurrently from one version, each through another manager. Return the number refused."""
    found, conflicts = shop(real), []

    async def person(manager: SingleManagerClient, change) -> None:
        try:
            await change_spec(manager, found, change, with_spec)
        except Conflict as conflict:
            conflicts.append(conflict)

    async def people(cluster: swarmtui.Cluster) -> None:
        async with trio.open_nursery() as nursery:
            for manager, change in zip(cluster.manifest.managers, changes, strict=False):
                nursery.start_soon(person, SingleManagerClient(cluster, manager.name), change)

    real.ask(people)
    return len(conflicts)


def scaling(replicas: int):
    return lambda spec: attrs.evolve(spec, mode=ReplicatedMode(replicas))


def adding(variable: str):
    def change(spec: ServiceSpec) -> ServiceSpec:
        container = spec.task_template.container_spec
        container = attrs.evolve(container, env=(*container.env, variable))
        return attrs.evolve(spec, task_template=attrs.evolve(spec.task_template, container_spec=container))

    return change


def test_concurrent_changes_through_different_managers_merge_or_conflict(real: RealCluster):
    create(real, "--update-failure-action", "rollback")
    assert change_concurrently(real, scaling(2), scaling(3)) == 1
    assert change_concurrently(real, adding("A=1"), adding("B=2"), scaling(5)) == 0
    wait_state(real, "completed")
    real.wait_running("shop", 5)
    assert change_concurrently(real, adding("BAD=1"), scaling(4)) == 0
    wait_state(real, "rollback_completed")
    real.wait_running("shop", 4)
    assert sorted(shop(real).spec.task_template.container_spec.env) == ["A=1", "B=2"]


def test_up_keeps_a_manual_scale_until_reset_and_retries_a_rolled_back_version(real: RealCluster):
    def up(variable: str, *words: str, expect: int = 0) -> str:
        service = f"[services.shop]\ncommand = {json.dumps(PROGRAM).replace('$', '$$')}\nenvironment = ['{variable}']\n"
        policy = "deploy.update_config = { failure_action = 'rollback', monitor = '1s' }\n"
        (real.directory / "cluster.toml").write_text(BARE.format(name="test", managers=3, workers=1) + service + policy)
        done = real.run("up", "-d", *words, expect=expect)
        return done.stdout + done.stderr

    up("V=1")
    real.run("service", "scale", "shop=2")
    assert "shop differs from the file: replicas 2 (the file says 1)" in up("V=2")
    wait_state(real, "completed")
    for _ in range(2):  # a version that was rolled back is tried again
        assert "no database" in up("BAD=1", expect=1)
        wait_state(real, "rollback_completed")
    real.wait_running("shop", 2)
    assert "differs" not in up("V=2", "--reset", "shop")
    real.wait_running("shop", 1)
