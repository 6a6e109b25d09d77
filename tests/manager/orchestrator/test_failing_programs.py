"""What the orchestrators do when a program fails, exits with 0, or is slow to report."""

import attrs
import pytest

from swarmtui.objects.operations import Create
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Service
from swarmtui.objects.slots.outcomes import has_completed
from swarmtui.objects.specs import Dependency, EndpointSpec, PortConfig, RestartPolicy, UpdateConfig, with_forced_update
from swarmtui.objects.states import DependencyCondition, FailureAction, RestartCondition, UpdateOrder, UpdateState
from swarmtui.objects.updates import apply_force, apply_restart, with_spec
from tests.manager.minicluster import MiniCluster, Program, make_spec
from tests.manager.orchestrator.update_helpers import (
    NEVER_RESTART,
    ROLL_BACK,
    START_FIRST,
    change_service,
    deploy,
    start_old_version,
    status_of,
    versions,
)

ON_FAILURE = RestartPolicy(RestartCondition.ON_FAILURE)
PRINTS_USAGE = Program(ends=0.1)


@pytest.fixture(autouse=True)
def allow_start_first(cluster: MiniCluster) -> None:
    cluster.overlap_allowed = True


def start_server(cluster: MiniCluster, **options) -> None:
    start_old_version(cluster, restart=ON_FAILURE, **options)
    cluster.run(2.0)
    cluster.programs["web usage"] = PRINTS_USAGE


@pytest.mark.parametrize(
    ("update", "state", "left"),
    [
        (ROLL_BACK, UpdateState.ROLLBACK_COMPLETED, 3),
        (START_FIRST, UpdateState.PAUSED, 3),
        (UpdateConfig(), UpdateState.COMPLETED, 0),  # nothing says that this is a server
    ],
)
def test_exit_code_0_fails_only_a_servers_update(cluster, update, state, left):
    start_server(cluster, update=update)
    deploy(cluster, "usage", restart=ON_FAILURE, update=update)
    cluster.run(30.0)
    assert (status_of(cluster).state, versions(cluster)) == (state, ["old"] * left)


def test_a_published_port_makes_a_service_a_server(cluster):
    def with_port(version: str):
        spec = make_spec("web", 3, args=(version,), restart=ON_FAILURE)
        return attrs.evolve(spec, endpoint_spec=EndpointSpec((PortConfig(published_port=8080),)))

    start_server(cluster)
    change_service(cluster, lambda service: with_spec(service, with_port("old")), 30.0)
    change_service(cluster, lambda service: with_spec(service, with_port("usage")), 30.0)
    assert versions(cluster) == ["old"] * 2
    assert status_of(cluster).failure == "web.1: exited with code 0, but a server must keep running"


@pytest.mark.parametrize("update", [ROLL_BACK, START_FIRST])
def test_an_update_succeeds_if_a_running_migration_is_replaced_by_one_that_completes(cluster, update):
    waits = (Dependency("web", DependencyCondition.COMPLETED),)
    cluster.apply(Create(Service(id="id-api", spec=attrs.evolve(make_spec("api", 0), depends_on=waits))))
    start_server(cluster, update=update)
    deploy(cluster, "usage", restart=ON_FAILURE, update=update)
    cluster.run(30.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.COMPLETED, [])


def test_a_script_that_has_ended_may_complete_again_whatever_its_update_config(cluster):
    cluster.programs["web"] = PRINTS_USAGE
    cluster.service("web", 3, restart=ON_FAILURE, update=ROLL_BACK)
    cluster.run(5.0)
    deploy(cluster, "other", restart=ON_FAILURE, update=ROLL_BACK)
    cluster.run(30.0)
    assert status_of(cluster).state is UpdateState.COMPLETED


@pytest.mark.parametrize("update", [ROLL_BACK, START_FIRST])
def test_a_task_that_exits_with_0_after_a_restart_has_completed(cluster, update):
    start_server(cluster, update=update)
    cluster.programs["web old"] = PRINTS_USAGE
    change_service(cluster, apply_restart, 30.0)
    assert versions(cluster) == []
    assert sum(map(has_completed, cluster.tasks())) == 3


def test_a_forced_update_stops_at_a_server_that_exits_with_0(cluster):
    start_server(cluster, update=ROLL_BACK)
    cluster.programs["web old"] = PRINTS_USAGE
    change_service(cluster, lambda service: apply_force(service, with_forced_update(service.spec)), 30.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.PAUSED, ["old"] * 2)


@pytest.mark.parametrize("restart", [NEVER_RESTART, RestartPolicy(max_attempts=1)])
@pytest.mark.parametrize("wait_s", [0.0, 10.0], ids=["during the rollback", "after it"])
def test_a_version_that_was_rolled_back_is_tried_again(cluster, restart, wait_s):
    options = {"restart": restart, "update": attrs.evolve(START_FIRST, failure_action=FailureAction.ROLLBACK)}
    start_old_version(cluster, **options)
    deploy(cluster, "bad", **options)
    cluster.run_until(lambda: (status := cluster.store.get(Service, "id-web").update_status) and status.failure)
    cluster.run(wait_s)
    del cluster.programs["web bad"]
    deploy(cluster, "bad", **options)
    cluster.run(30.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.COMPLETED, ["bad"] * 3)


@pytest.mark.parametrize("order", list(UpdateOrder))
def test_a_node_that_is_slow_to_report_does_not_prove_a_new_version_healthy(cluster, order):
    update = UpdateConfig(order=order)
    start_old_version(cluster, update=update)
    deploy(cluster, "bad", update=update)
    cluster.run_until(lambda: "bad" in versions(cluster))
    cluster.settle()
    (new,) = (task for task in cluster.running() if task.spec.container_spec.args == ("bad",))
    cluster.pause(new.node_id)
    cluster.run(1.8)
    cluster.resume(new.node_id)
    cluster.run(5.0)
    assert versions(cluster).count("old") == (3 if order is UpdateOrder.START_FIRST else 2)


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "is_kept"), [(5, True), (4, True), (3, False)])
def test_the_history_keeps_the_task_that_began_the_failures(cluster, limit, is_kept):
    cluster.edit_cluster(task_history_limit=limit)
    cluster.programs["web"] = Program(ends=100.0, code=1)
    cluster.service("web", 1)
    cluster.run(150.0)
    (began,) = cluster.running()
    cluster.programs["web"] = Program(ends=0.1, code=1)
    cluster.run(100.0)
    cluster.drain(began.node_id)
    cluster.lead()
    cluster.run(100.0)
    change_service(cluster, apply_restart, 100.0)
    assert len(cluster.tasks()) == limit
    assert (began.id in {task.id for task in cluster.tasks()}) == is_kept


@pytest.mark.slow
def test_the_first_failure_does_not_displace_an_attempt_in_the_window(cluster):
    cluster.programs["web"] = Program(ends=20.0, code=1)
    cluster.service("web", 1, restart=RestartPolicy(max_attempts=5, window_ns=60 * SECOND_NS))
    cluster.run(300.0)
    assert len(cluster.running()) + len(cluster.tasks()) == 8
    cluster.programs["web"] = Program(ends=0.1, code=1)
    cluster.run(100.0)
    assert len(cluster.placed) < 22
    assert cluster.running() == []


@pytest.mark.parametrize("replicas", [1, None], ids=["replicated", "global"])
@pytest.mark.parametrize("seed", range(8))
def test_leaving_a_node_that_lost_its_label_is_no_restart_attempt(seed, replicas):
    cluster = MiniCluster(3, seed=seed)
    cluster.settle()
    cluster.service("web", replicas, constraints=("node.labels.zone == a",), restart=RestartPolicy(max_attempts=1))
    for _ in range(4):
        cluster.run(5.0)
        cluster.edit_node("n1", labels={})
        cluster.run(5.0)
        cluster.edit_node("n1", labels={"zone": "a"})
    cluster.run(5.0)
    assert [task.restarts for task in cluster.running()] == [0]


def test_a_global_update_goes_on_past_a_node_that_never_had_room(cluster):
    whole_node = cluster.description("n1").resources.nano_cpus / 1e9
    cluster.service("hog", 1, constraints=("node.id == n1",), cpus=whole_node)
    cluster.run(2.0)
    cluster.service("web", None, args=("old",), cpus=0.1)
    cluster.run(2.0)
    assert versions(cluster) == ["old"] * 2
    deploy(cluster, "new", None, cpus=0.1)
    cluster.run(30.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.COMPLETED, ["new"] * 2)


def test_a_task_that_waits_for_its_restart_delay_at_down_starts_after_up(cluster):
    cluster.programs["web"] = Program(ends=1.0, code=1)
    cluster.service("web", 1)
    cluster.run(1.5)
    del cluster.programs["web"]
    cluster.edit_cluster(shutting_down=True)
    cluster.lead()
    cluster.run(5.0)
    cluster.edit_cluster(shutting_down=False)
    cluster.run(5.0)
    assert len(cluster.running()) == 1


def test_a_task_whose_node_changed_during_down_is_evicted_after_up(cluster):
    cluster.service("web", 1, constraints=("node.labels.zone == a",))
    cluster.run(2.0)
    cluster.edit_cluster(shutting_down=True)
    cluster.edit_node("n1", labels={})
    cluster.run(2.0)
    cluster.edit_cluster(shutting_down=False)
    cluster.run(2.0)
    assert cluster.running() == []
