"""Tasks wait for their dependencies, and no longer."""

import attrs
import pytest

from swarmtui.objects.operations import Update
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import Dependency, RestartPolicy, UpdateConfig
from swarmtui.objects.states import DependencyCondition, RestartCondition, TaskState, UpdateOrder
from tests.manager.minicluster import MiniCluster, Program

STARTED, HEALTHY, COMPLETED = DependencyCondition


def started_after(cluster: MiniCluster, name: str = "web") -> float:
    return round(cluster.run_until(lambda: any(cluster.running(name))), 1)


def held(cluster: MiniCluster) -> list[Task]:
    return [task for task in cluster.tasks("web") if task.desired_state is TaskState.READY]


@pytest.mark.parametrize(
    ("condition", "program", "expected_s"),
    [
        (STARTED, Program(starts_s=3.0), 0.0),
        (HEALTHY, Program(starts_s=3.0), 3.0),
        (HEALTHY, Program(), 1.0),  # no health check
        (COMPLETED, Program(ends=2.0), 2.0),
    ],
)
def test_a_task_starts_as_soon_as_its_condition_is_met(condition, program, expected_s) -> None:
    cluster = MiniCluster()
    cluster.run(0.5)
    cluster.programs["db"] = program
    cluster.service("web", 2, depends_on=(Dependency("db", condition),))
    cluster.service("db", restart=RestartPolicy(RestartCondition.ON_FAILURE), health=program.starts_s > 0)
    assert started_after(cluster) == pytest.approx(expected_s, abs=0.11)
    assert len(cluster.running("web")) == 2


def test_a_blocked_task_is_prepared_and_stays_blocked_under_a_new_leader() -> None:
    cluster = MiniCluster()
    cluster.programs["db"] = Program(starts_s=5.0)
    cluster.service("db", health=True)
    cluster.service("web", depends_on=(Dependency("db", HEALTHY),))
    cluster.run(2.0)
    (task,) = held(cluster)
    assert task.status.state is TaskState.READY
    cluster.lead()
    cluster.run(2.0)
    assert [one.id for one in held(cluster)] == [task.id]
    assert started_after(cluster) < 1.5


def test_a_failed_dependency_blocks_until_fixed_and_a_missing_one_does_not() -> None:
    cluster = MiniCluster()
    cluster.run(0.5)
    cluster.programs["migrate"] = Program(ends=0.5, code=1)
    never = RestartPolicy(RestartCondition.NONE)
    cluster.service("migrate", restart=never)
    cluster.service("web", depends_on=(Dependency("migrate", COMPLETED),))
    cluster.run(60.0)
    assert len(held(cluster)) == 1
    cluster.programs["migrate"] = Program(ends=0.5)
    cluster.respec("migrate", restart=never, args=("fixed",))
    assert started_after(cluster) < 1.0

    cluster.service("other", depends_on=(Dependency("late", HEALTHY),))
    assert started_after(cluster, "other") < 0.1  # a dependency on a missing service does not block


def test_while_a_service_is_updated_its_dependents_wait_for_the_new_one() -> None:
    cluster = MiniCluster()
    cluster.run(0.5)
    cluster.programs["db"] = Program(starts_s=2.0)
    cluster.service("db", health=True)
    cluster.service("web", depends_on=(Dependency("db", HEALTHY),))
    started_after(cluster)
    cluster.respec("db", force=1, health=True)
    cluster.respec("web", force=1, depends_on=(Dependency("db", HEALTHY),))
    cluster.run(1.0)
    assert cluster.running("web") == []
    assert started_after(cluster) < 1.5


def test_start_first_keeps_the_old_task_until_the_new_one_is_healthy() -> None:
    cluster = MiniCluster()
    cluster.overlap_allowed = True
    cluster.run(0.5)
    cluster.programs["web"] = Program(starts_s=2.0)
    start_first = UpdateConfig(order=UpdateOrder.START_FIRST)
    cluster.service("db")
    cluster.service("web", update=start_first, depends_on=(Dependency("db", HEALTHY),))
    started_after(cluster)
    (old,) = cluster.running("web")
    cluster.respec("web", update=start_first, force=1, depends_on=(Dependency("db", HEALTHY),))
    cluster.run(1.5)
    assert [task.id for task in cluster.running("web")] == [old.id]
    cluster.run(1.5)
    (new,) = cluster.running("web")
    assert new.id != old.id


def test_an_update_restarts_dependents_that_ask_for_it_once_it_is_healthy() -> None:
    cluster = MiniCluster()
    cluster.run(0.5)
    cluster.programs["db"] = Program(starts_s=2.0)
    cluster.service("db", health=True)
    cluster.service("web", 2, depends_on=(Dependency("db", HEALTHY, restart=True),))
    cluster.service("other", depends_on=(Dependency("db", HEALTHY),))
    started_after(cluster)
    before = {task.id for name in ("web", "other") for task in cluster.running(name)}
    cluster.programs["db"] = Program(ends=1.0, code=1)  # a crash does not restart dependents
    cluster.agents[cluster.running("db")[0].node_id].tasks[cluster.running("db")[0].id].ends_at = cluster.now
    cluster.run(1.0)
    assert {task.id for name in ("web", "other") for task in cluster.running(name)} == before
    cluster.programs["db"] = Program(starts_s=2.0)
    cluster.respec("db", force=1, health=True)
    cluster.run(5.0)  # any longer, and the end of the monitor period would change db's timestamp
    assert {task.id for task in cluster.running("other")} <= before
    assert before.isdisjoint(task.id for task in cluster.running("web"))
    assert len(cluster.running("web")) == 2
    since = min(task.status.timestamp for task in cluster.running("web"))
    assert since >= cluster.running("db")[0].status.timestamp


@pytest.mark.slow
def test_an_update_that_fills_its_first_transaction_still_restarts_every_dependent() -> None:
    cluster = MiniCluster()
    all_at_once = UpdateConfig(parallelism=0)
    cluster.service("db", 100, update=all_at_once)
    dependents = [f"app{number}" for number in range(12)]
    for name in dependents:
        cluster.service(name, depends_on=(Dependency("db", restart=True),))
    cluster.run(3.0)
    cluster.respec("db", 100, force=1, update=all_at_once)
    cluster.run(1.0)
    assert [name for name in dependents if not cluster.store.by_name(Service, name).restarted] == []


def test_a_migration_that_completed_earlier_does_not_let_a_task_start_before_the_database() -> None:
    """This happens at every `up` after `down`."""
    cluster = MiniCluster()
    cluster.run(0.5)
    cluster.programs |= {"db": Program(starts_s=3.0), "migrate": Program(ends=0.5)}
    cluster.service("db", health=True)
    cluster.service("migrate", restart=RestartPolicy(RestartCondition.NONE), depends_on=(Dependency("db", HEALTHY),))
    cluster.run(10)
    cluster.respec("db", force=1, health=True)
    cluster.service("web", depends_on=(Dependency("migrate", COMPLETED),))
    assert started_after(cluster) == pytest.approx(3.0, abs=0.3)


def test_a_task_stops_waiting_for_a_dependency_that_is_skipped() -> None:
    cluster = MiniCluster()
    cluster.programs["db"] = Program(starts_s=500.0)
    cluster.service("db", health=True)
    web = cluster.service("web", depends_on=(Dependency("db", HEALTHY),))
    cluster.run(2.0)
    assert held(cluster)
    cluster.apply(Update(attrs.evolve(web, skipped_dependencies=("db",)), version=web.version))
    assert started_after(cluster) < 0.1


def test_restarting_a_dependency_does_not_spread_a_version_whose_update_is_paused() -> None:
    cluster = MiniCluster()
    needs, no_delay = (Dependency("db", restart=True),), RestartPolicy(delay_ns=0)
    cluster.service("db")
    cluster.service("web", 3, depends_on=needs, restart=no_delay)
    cluster.run(2.0)
    cluster.programs["web bad"] = Program(ends=0.5, code=1)
    cluster.respec("web", 3, args=("bad",), depends_on=needs, restart=no_delay)
    cluster.run(5.0)
    cluster.run_until(lambda: len(cluster.running()) == 3)
    paused = cluster.store.get(Service, "id-web")
    assert paused.update_status.state.is_paused
    cluster.respec("db", force=1)
    cluster.run(5.0)
    assert cluster.store.get(Service, "id-web") == paused


@pytest.mark.parametrize("condition", [STARTED, HEALTHY])
@pytest.mark.parametrize("late_s", [0.0, 0.5])
def test_after_all_nodes_were_killed_a_task_waits_for_its_dependency_to_run_again(condition, late_s) -> None:
    """Until its node reports, the store still says that the old task of the dependency is running."""
    cluster = MiniCluster(death_is_down=False)
    cluster.programs["db"] = Program(starts_s=3.0)
    no_delay = RestartPolicy(delay_ns=0)
    cluster.service("db", health=True, restart=no_delay, constraints=("node.hostname==n2",))
    cluster.service("web", depends_on=(Dependency("db", condition),), restart=no_delay, constraints=("node.id==n1",))
    cluster.run(5.0)
    for name in cluster.agents:
        cluster.kill(name)
    cluster.lead()
    cluster.start("n1")
    cluster.run(late_s)
    assert not cluster.agents["n1"].running()
    cluster.start("n2")
    cluster.run_until(lambda: bool(cluster.agents["n1"].running()))
    (db,) = cluster.agents["n2"].running()
    assert condition is STARTED or cluster.agents["n2"].tasks[db.id].status.state is TaskState.RUNNING


def test_a_task_starts_once_the_node_of_its_dependency_has_reported_to_the_new_leader() -> None:
    cluster = MiniCluster()
    cluster.service("db")
    cluster.run(5.0)
    cluster.lead()
    cluster.service("web", depends_on=(Dependency("db", HEALTHY),))
    assert started_after(cluster) < 0.5
