"""A start-first drain keeps a task running in every slot, and a rebalance makes exactly the planned moves."""

import attrs
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmtui.objects.operations import Advance, Create
from swarmtui.objects.records import Service, TaskStatus
from swarmtui.objects.specs import EndpointSpec, PortConfig, RestartPolicy, UpdateConfig
from swarmtui.objects.states import Availability, RestartCondition, TaskState, UpdateOrder
from tests.manager.minicluster import MiniCluster, Program, make_spec


def fewest_running(cluster: MiniCluster, seconds: float) -> int:
    counts = []
    for _ in range(round(seconds * 100)):
        cluster.run(0.01)
        counts.append(len({task.slot for task in cluster.running()}))
    return min(counts)


def wanted(cluster: MiniCluster) -> list[str]:
    return [task.id for task in cluster.tasks() if task.desired_state <= TaskState.RUNNING]


def one_task(cluster: MiniCluster, **options: object):
    cluster.service("web", 1, **options)
    cluster.run(5)
    (old,) = cluster.running()
    return old


def all_on_n1(cluster: MiniCluster, replicas: int, **options: object) -> None:
    others = [name for name in cluster.agents if name != "n1"]
    for name in others:
        cluster.drain(name)
    cluster.service("web", replicas, **options)
    cluster.run(5)
    for name in others:
        cluster.activate(name)
    cluster.run(1)


@pytest.mark.slow
@pytest.mark.parametrize(("order", "fewest"), [(UpdateOrder.START_FIRST, 1), (UpdateOrder.STOP_FIRST, 0)])
def test_only_a_start_first_drain_avoids_downtime_even_across_a_leader_change(cluster, order, fewest):
    cluster.programs["web"] = Program(starts_s=2.0)
    condition = RestartCondition.NONE if fewest else RestartCondition.ANY  # NONE is the default in Compose files
    old = one_task(cluster, health=True, restart=RestartPolicy(condition))
    cluster.drain(old.node_id, order)
    assert fewest_running(cluster, 1) == fewest
    cluster.lead()
    assert fewest_running(cluster, 3) == fewest
    (new,) = cluster.running()
    assert new.node_id != old.node_id
    assert len(cluster.tasks()) == 2


@pytest.mark.parametrize("attempts", [0, 2])
def test_the_old_task_keeps_running_until_a_successor_stops_crashing(cluster, attempts):
    old = one_task(cluster, restart=RestartPolicy(max_attempts=attempts))
    cluster.programs["web sleep"] = Program(ends=0.3, code=1)
    cluster.drain(old.node_id, UpdateOrder.START_FIRST)
    cluster.run(20)
    assert old.id in [task.id for task in cluster.running()]
    assert (wanted(cluster) == [old.id]) is bool(attempts)
    cluster.respec("web", 1, args=("mended",))
    assert fewest_running(cluster, 4) == 1
    assert [task.spec.container_spec.args for task in cluster.running()] == [("mended",)]


@pytest.mark.parametrize("way_out", ["activate", "drain", "kill"])
def test_a_task_that_fits_no_other_node_keeps_running_until_the_drain_is_cancelled_or_forced(cluster, way_out):
    old = one_task(cluster, constraints=("node.id == n1",))
    cluster.drain("n1", UpdateOrder.START_FIRST)
    cluster.run(10)
    assert cluster.running() == [old]
    getattr(cluster, way_out)("n1")
    cluster.run(10)
    assert len(wanted(cluster)) == 1
    assert cluster.running() == ([old] if way_out == "activate" else [])


@pytest.mark.parametrize("history", [1, 5])
def test_a_successor_that_may_not_be_restarted_is_tried_once_in_each_drain(cluster, history):
    cluster.edit_cluster(task_history_limit=history)
    old = one_task(cluster, restart=RestartPolicy(RestartCondition.NONE))
    cluster.programs["web"] = Program(ends=0.3, code=1)
    for drains in (1, 2):
        cluster.drain(old.node_id, UpdateOrder.START_FIRST)
        cluster.run(5)
        assert (len(cluster.placed), cluster.running()) == (1 + drains, [old])
        cluster.activate(old.node_id)


def test_a_successor_that_runs_but_is_unhealthy_does_not_take_over(cluster):
    old = one_task(cluster, health=True)
    cluster.programs["web"] = Program(starts_s=60)
    cluster.drain(old.node_id, UpdateOrder.START_FIRST)
    cluster.run(1)
    for error, stays in (("unhealthy: no answer", True), ("", False)):
        cluster.apply(Advance(wanted(cluster)[-1], TaskStatus(TaskState.RUNNING, cluster.moment.wall, error=error)))
        cluster.run(2)
        assert (old.id in wanted(cluster)) is stays


def test_a_program_with_a_fixed_port_stops_first(cluster):
    ports = EndpointSpec(ports=(PortConfig(target_port=8000, published_port=8000),))
    cluster.apply(Create(Service(id="id-web", spec=attrs.evolve(make_spec("web", 1), endpoint_spec=ports))))
    cluster.run(1)
    (old,) = cluster.running()
    cluster.drain(old.node_id, UpdateOrder.START_FIRST)
    cluster.overlap_allowed = False
    cluster.run(0.5)
    assert [task.node_id != old.node_id for task in cluster.running()] == [True]


@pytest.mark.parametrize(("order", "fewest"), [(UpdateOrder.START_FIRST, 6), (UpdateOrder.STOP_FIRST, 4)])
def test_a_rebalance_follows_the_update_config_and_continues_under_a_new_leader(cluster, order, fewest):
    cluster.programs["web"] = Program(starts_s=0.5)
    cluster.overlap_allowed = order is UpdateOrder.START_FIRST
    all_on_n1(cluster, 6, health=True, update=UpdateConfig(parallelism=2, delay_ns=2 * 10**9, order=order))
    assert len(cluster.rebalance("web")) == 4
    assert fewest_running(cluster, 2) == fewest
    assert cluster.spread()["n1"] == 4
    cluster.lead()
    assert fewest_running(cluster, 4) == fewest
    assert cluster.spread() == {"n1": 2, "n2": 2, "n3": 2}
    service = cluster.store.get(Service, "id-web")
    assert (service.moves, service.update_status, service.previous_spec) == ((), None, None)


def test_a_rebalance_ends_at_the_first_task_that_fails(cluster):
    all_on_n1(cluster, 6)
    cluster.programs["web"] = Program(ends=0.3, code=1)
    cluster.rebalance("web")
    assert fewest_running(cluster, 3) == 5
    assert "rebalance of web aborted: web.6 exited: exit status 1" in cluster.logged


def test_a_rebalance_respects_constraints_and_paused_nodes(cluster):
    all_on_n1(cluster, 5, constraints=("node.id != n2",))
    cluster.edit_node("n1", availability=Availability.PAUSE)
    assert cluster.rebalance("web") == ()
    cluster.activate("n1")
    assert [move.node_id for move in cluster.rebalance("web")] == ["n3", "n3"]


@pytest.mark.slow
@settings(max_examples=20, deadline=None)
@given(replicas=st.integers(1, 12), zones=st.text("abc", min_size=2, max_size=5), by_zone=st.booleans())
def test_a_rebalance_makes_the_planned_moves_and_a_second_makes_none(replicas, zones, by_zone):
    cluster = MiniCluster(len(zones), zones=zones)
    cluster.overlap_allowed = True
    update = UpdateConfig(parallelism=0, order=UpdateOrder.START_FIRST)
    all_on_n1(cluster, replicas, spread=("node.labels.zone",) * by_zone, update=update)
    moves = cluster.rebalance("web")
    cluster.run(3)
    moved = {task.slot: task.node_id for task in cluster.running() if task.node_id != "n1"}
    assert moved == {move.slot: move.node_id for move in moves}
    counts = list(cluster.spread().values())
    if by_zone:
        counts = [sum(count for count, its in zip(counts, zones, strict=True) if its == zone) for zone in zones]
    assert max(counts) - min(counts) <= 1
    assert cluster.rebalance("web") == ()
