"""A restart is not an update, and an update's outcome survives a restart, a stop and a scale to 0."""

from functools import partial

import attrs
import pytest

from swarmtui.health.convergence import compute_convergence
from swarmtui.objects.matching import with_slots_revived
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, Service
from swarmtui.objects.specs import Dependency, RestartPolicy, UpdateConfig, with_forced_update
from swarmtui.objects.states import (
    Availability,
    DependencyCondition,
    FailureAction,
    TaskState,
    UpdateOrder,
    UpdateState,
)
from swarmtui.objects.updates import apply_force, apply_restart, apply_start, apply_stop
from tests.manager.minicluster import MiniCluster, Program
from tests.manager.orchestrator.update_helpers import (
    CRASHES,
    NEVER_RESTART,
    ROLL_BACK,
    ServiceChange,
    change_service,
    deploy,
    down_and_up,
    scale,
    start_old_version,
    status_of,
    versions,
    web,
)


def ids(cluster: MiniCluster, name: str = "web") -> set[str]:
    return {task.id for task in cluster.running(name)}


def updated(cluster: MiniCluster, replicas: int | None = 3, **options: object) -> None:
    """Create the service with version `old`, and complete an update to `new`."""
    cluster.overlap_allowed = True
    start_old_version(cluster, replicas)
    deploy(cluster, "new", replicas, **{"update": ROLL_BACK, **options})
    cluster.run(20.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.COMPLETED, ["new"] * 3)


@pytest.mark.parametrize("replicas", [3, None])
@pytest.mark.parametrize("order", list(UpdateOrder))
def test_a_failing_restart_keeps_the_version_and_goes_on_when_its_slot_recovers(
    cluster: MiniCluster, replicas: int | None, order: UpdateOrder
) -> None:
    updated(cluster, replicas, update=attrs.evolve(ROLL_BACK, order=order))
    status, before = status_of(cluster), ids(cluster)
    cluster.programs["web new"] = CRASHES
    change_service(cluster, apply_restart, 10.0)
    cluster.lead()
    cluster.run(10.0)
    assert len(before & ids(cluster)) == (3 if order is UpdateOrder.START_FIRST else 2)
    cluster.programs["web new"] = Program()
    cluster.run(60.0)
    assert (status_of(cluster), versions(cluster)) == (status, ["new"] * 3)
    assert before.isdisjoint(ids(cluster))


def test_a_permanently_failed_slot_blocks_the_restart_and_ends_the_wait(cluster: MiniCluster) -> None:
    updated(cluster, restart=NEVER_RESTART)
    cluster.programs["web new"] = CRASHES
    change_service(cluster, apply_restart, 20.0)
    standing = compute_convergence(web(cluster), cluster.tasks(), cluster.store.all(Node))
    assert (standing.outdated, len(standing.failures), standing.is_over) == (2, 1, True)


def test_a_restart_stops_at_the_first_slot_that_loses_its_node(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    for node in cluster.agents:
        cluster.edit_node(node, availability=Availability.PAUSE)
    change_service(cluster, apply_restart, 20.0)
    assert versions(cluster) == ["old"] * 2


def test_a_restart_respects_the_update_delay(cluster: MiniCluster) -> None:
    start_old_version(cluster, update=UpdateConfig(delay_ns=10 * SECOND_NS))
    before, left = ids(cluster), []
    change_service(cluster, apply_restart)
    for _ in range(3):
        cluster.run(8.0)
        left.append(len(before & ids(cluster)))
    assert (left, web(cluster).update_status) == ([2, 1, 0], None)


@pytest.mark.parametrize("orders", [(apply_restart,), (apply_stop, apply_start)])
def test_a_crash_soon_after_a_restart_pauses_nothing(cluster: MiniCluster, orders: tuple[ServiceChange, ...]) -> None:
    start_old_version(cluster, restart=NEVER_RESTART)
    cluster.programs["web old"] = Program(ends=4.0, code=1)
    for order in orders:
        change_service(cluster, order, 1.0)
    cluster.run(20.0)
    assert web(cluster).update_status is None
    assert not any(task.monitor_s or task.by_update for task in cluster.tasks())


def test_a_failing_forced_update_pauses_and_keeps_its_version(cluster: MiniCluster) -> None:
    updated(cluster)
    cluster.programs["web new"] = CRASHES
    change_service(cluster, lambda service: apply_force(service, with_forced_update(service.spec)), 20.0)
    assert (status_of(cluster).state, set(versions(cluster))) == (UpdateState.PAUSED, {"new"})


def test_a_dependent_is_restarted_once_and_without_an_update(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    cluster.service("app", depends_on=(Dependency("web", restart=True),))
    cluster.run(5.0)
    before = ids(cluster, "app")
    change_service(cluster, apply_restart, 20.0)
    app = cluster.store.by_name(Service, "app")
    assert (app.spec.task_template.force_update, app.update_status) == (1, None)
    assert len(ids(cluster, "app") - before) == 1


def test_a_node_that_missed_a_completed_update_does_not_roll_it_back(cluster: MiniCluster) -> None:
    start_old_version(cluster, None)
    cluster.edit_node("n3", availability=Availability.PAUSE)
    deploy(cluster, "new", None, update=ROLL_BACK)
    cluster.run(20.0)
    status = status_of(cluster)
    cluster.programs["web new"] = CRASHES
    cluster.activate("n3")
    cluster.run(5.0)
    cluster.programs["web new"] = Program()
    cluster.run(30.0)
    assert (status_of(cluster), versions(cluster)) == (status, ["new"] * 3)


@pytest.mark.parametrize(
    ("pause", "resume"), [(apply_stop, apply_start), (scale(0), scale(3)), (apply_restart, apply_restart)]
)
@pytest.mark.parametrize(
    "after_s", [None, 0.0, 0.2], ids=["before the update", "before the leader's look", "in the update"]
)
@pytest.mark.parametrize(
    ("version", "action", "state", "left"),
    [
        ("bad", FailureAction.ROLLBACK, UpdateState.ROLLBACK_COMPLETED, "old"),
        ("bad", FailureAction.PAUSE, UpdateState.PAUSED, "bad"),
        ("good", FailureAction.ROLLBACK, UpdateState.COMPLETED, "good"),
    ],
)
def test_an_interrupted_update_still_completes_or_fails(
    cluster: MiniCluster,
    pause: ServiceChange,
    resume: ServiceChange,
    after_s: float | None,
    version: str,
    action: FailureAction,
    state: UpdateState,
    left: str,
) -> None:
    start_old_version(cluster)
    if after_s is None:
        change_service(cluster, pause, 5.0)
    deploy(cluster, version, web(cluster).mode.replicas, update=UpdateConfig(failure_action=action))
    if after_s is not None:
        if after_s:
            cluster.run(after_s)
        change_service(cluster, pause)
    if web(cluster).wants_none:
        cluster.run(10.0)
        down_and_up(cluster)
        cluster.run(10.0)
        assert status_of(cluster).state is UpdateState.UPDATING
    change_service(cluster, resume, 30.0)
    assert (status_of(cluster).state, web(cluster).spec.task_template.container_spec.args) == (state, (left,))
    assert state is UpdateState.PAUSED or versions(cluster) == [left] * 3


@pytest.mark.slow
@pytest.mark.parametrize(("pause", "resume"), [(apply_stop, apply_start), (scale(0), scale(3))])
@pytest.mark.parametrize(("program", "state"), [(CRASHES, UpdateState.PAUSED), (Program(), UpdateState.COMPLETED)])
def test_a_paused_update_is_over_only_when_its_version_works(
    cluster: MiniCluster, pause: ServiceChange, resume: ServiceChange, program: Program, state: UpdateState
) -> None:
    start_old_version(cluster)
    deploy(cluster, "bad")
    cluster.run(5.0)
    change_service(cluster, pause, 10.0)
    assert status_of(cluster).state is UpdateState.PAUSED
    cluster.programs["web bad"] = program
    change_service(cluster, resume, 20.0)
    assert status_of(cluster).state is state


@pytest.mark.parametrize("order", list(UpdateOrder))
def test_an_old_version_that_waits_for_a_dependency_is_never_started(cluster: MiniCluster, order: UpdateOrder) -> None:
    """After `down` and an `up` with a new version, the old version must not run against the migrated database."""
    cluster.programs["db"] = Program(starts_s=5.0)
    cluster.service("db", health=True)
    needs = (Dependency("db", DependencyCondition.HEALTHY),)
    cluster.service("web", 3, args=("old",), depends_on=needs)
    cluster.run(1.0)
    deploy(cluster, "new", depends_on=needs, update=UpdateConfig(order=order))
    cluster.run(20.0)
    assert [task.spec.container_spec.args for task in cluster.tasks() if task.status.pid] == [("new",)] * 3
    assert status_of(cluster).state is UpdateState.COMPLETED


def test_used_attempts_still_count_after_their_tasks_have_left_the_history(cluster: MiniCluster) -> None:
    def crash() -> None:
        (task,) = cluster.running()
        agent = cluster.agents[task.node_id]
        agent.set(agent.tasks[task.id], TaskState.FAILED)
        cluster.run(5.0)

    cluster.edit_cluster(task_history_limit=1)
    cluster.service("web", 1, restart=RestartPolicy(max_attempts=1))
    cluster.run(1.0)
    crash()
    down_and_up(cluster)
    cluster.run(5.0)
    crash()
    assert not cluster.running()


@pytest.mark.parametrize("replicas", [3, None])
def test_reviving_one_slot_leaves_the_others_ended(cluster: MiniCluster, replicas: int | None) -> None:
    cluster.programs["web"] = Program(ends=0.1)
    cluster.service("web", replicas, restart=NEVER_RESTART)
    cluster.run(5.0)
    cluster.programs["web"] = Program()
    names = sorted(task.name for task in cluster.tasks())
    for count, name in enumerate(names, start=1):
        change_service(cluster, partial(with_slots_revived, service_tasks=cluster.tasks(), only_slot=name), 5.0)
        assert sorted(task.name for task in cluster.running()) == names[:count]
