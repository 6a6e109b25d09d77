"""An update reaches the same verdict whatever happens to its node, the leader or the cluster meanwhile."""

from collections.abc import Callable

import attrs
import pytest

from swarmtui.health.convergence import compute_convergence
from swarmtui.objects.health import CHECK_FAILED, UNHEALTHY
from swarmtui.objects.operations import Advance, Update
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Node, Task
from swarmtui.objects.specs import UpdateConfig
from swarmtui.objects.states import TaskState, UpdateOrder, UpdateState
from swarmtui.objects.updates import apply_resume
from tests.manager.minicluster import MiniCluster, Program
from tests.manager.orchestrator.update_helpers import (
    NEVER_RESTART,
    ROLL_BACK,
    START_FIRST,
    deploy,
    down_and_up,
    power_cut,
    start_old_version,
    status_of,
    versions,
    web,
)

Interruption = Callable[[MiniCluster], None]


def newest(cluster: MiniCluster) -> Task:
    return max(cluster.tasks(), key=lambda task: task.spec_version)


def kill(cluster: MiniCluster) -> None:
    node = newest(cluster).node_id
    cluster.kill(node)
    cluster.run(10.0)
    cluster.start(node)


def drain(cluster: MiniCluster) -> None:
    node = newest(cluster).node_id
    cluster.drain(node)
    cluster.run(10.0)
    cluster.activate(node)


def one_slot(replicas: int | None) -> MiniCluster:
    cluster = MiniCluster(1, task_history_limit=1)
    cluster.overlap_allowed = True
    cluster.programs["web bad"] = Program(ends=3.0, code=1)
    cluster.service("web", replicas, args=("old",))
    cluster.run(1.0)
    return cluster


@pytest.mark.parametrize("interrupt", [kill, drain, power_cut, down_and_up])
@pytest.mark.parametrize("replicas", [1, None])
@pytest.mark.parametrize(
    ("version", "state", "left"),
    [("bad", UpdateState.ROLLBACK_COMPLETED, "old"), ("good", UpdateState.COMPLETED, "good")],
)
def test_the_replacement_of_a_lost_task_decides_the_outcome(
    interrupt: Interruption, replicas: int | None, version: str, state: UpdateState, left: str
) -> None:
    cluster = one_slot(replicas)
    deploy(cluster, version, replicas, update=ROLL_BACK)
    cluster.run(2.0)
    interrupt(cluster)
    cluster.run(2.5)
    assert status_of(cluster).state is UpdateState.UPDATING
    cluster.run(10.0)
    assert (status_of(cluster).state, versions(cluster)) == (state, [left])


@pytest.mark.parametrize("replicas", [1, None])
def test_an_update_ordered_while_the_only_node_is_down_is_judged_when_it_returns(replicas: int | None) -> None:
    cluster = one_slot(replicas)
    cluster.kill("n1")
    cluster.run(1.0)
    deploy(cluster, "bad", replicas, update=ROLL_BACK)
    cluster.run(10.0)
    cluster.start("n1")
    cluster.run(15.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.ROLLBACK_COMPLETED, ["old"])


@pytest.mark.parametrize("interrupt", [kill, drain, power_cut])
def test_a_lost_task_that_is_never_replaced_fails_the_update(interrupt: Interruption) -> None:
    cluster = one_slot(1)
    deploy(cluster, "good", 1, restart=NEVER_RESTART)
    cluster.run(2.0)
    interrupt(cluster)
    cluster.run(10.0)
    assert status_of(cluster).state is UpdateState.PAUSED
    assert status_of(cluster).message.endswith("the restart policy allows no replacement")


def test_a_lost_task_does_not_let_the_update_take_the_next_slot(cluster: MiniCluster) -> None:
    cluster.add_node("n4")
    start_old_version(cluster)
    cluster.programs["web slow"] = Program(starts_s=20.0)
    deploy(cluster, "slow", health=True)
    cluster.run(1.0)
    kill(cluster)
    assert versions(cluster) == ["old", "old"]


def test_down_and_up_gives_a_slot_with_two_tasks_one_replacement() -> None:
    cluster = one_slot(1)
    deploy(cluster, "good", 1, update=START_FIRST)
    cluster.run(0.5)
    down_and_up(cluster)
    cluster.placed.clear()
    cluster.run(10.0)
    assert cluster.placed == [("web.1", "n1")]


@pytest.mark.parametrize(
    ("message", "state"), [(CHECK_FAILED, UpdateState.PAUSED), ("the engine is silent", UpdateState.UPDATING)]
)
def test_an_unhealthy_task_that_keeps_running_fails_the_update(message: str, state: UpdateState) -> None:
    cluster = one_slot(1)
    cluster.programs["web sick"] = Program(starts_s=999.0)
    deploy(cluster, "sick", 1, restart=NEVER_RESTART, health=True)
    cluster.run(2.0)
    task = newest(cluster)
    status = attrs.evolve(task.status, timestamp=cluster.moment.wall, message=message, error=f"{UNHEALTHY}no answer")
    cluster.apply(Advance(task.id, status=status))
    cluster.run(10.0)
    assert status_of(cluster).state is state


def test_the_old_task_does_not_complete_a_paused_update() -> None:
    cluster = one_slot(1)
    cluster.programs["web bad"] = Program(rejected=True)
    deploy(cluster, "bad", 1, restart=NEVER_RESTART, update=START_FIRST)
    cluster.run(20.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.PAUSED, ["old"])


@pytest.mark.parametrize("order", list(UpdateOrder))
def test_a_resumed_update_tries_its_failed_slot_again(cluster: MiniCluster, order: UpdateOrder) -> None:
    cluster.overlap_allowed = True
    start_old_version(cluster)
    deploy(cluster, "bad", restart=NEVER_RESTART, update=UpdateConfig(order=order))
    cluster.run(5.0)
    assert status_of(cluster).state is UpdateState.PAUSED
    cluster.programs["web bad"] = Program()
    cluster.apply(Update(apply_resume(web(cluster)), version=web(cluster).version))
    cluster.run(15.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.COMPLETED, ["bad"] * 3)


def test_a_slot_stays_passed_when_its_restarted_agent_omits_passed_monitor(cluster: MiniCluster) -> None:
    start_old_version(cluster)
    deploy(cluster, "good", restart=NEVER_RESTART, update=UpdateConfig(delay_ns=7 * SECOND_NS))
    cluster.run(6.0)
    task = newest(cluster)
    agent = cluster.agents[task.node_id]
    agent.set(agent.tasks[task.id], TaskState.FAILED, error="node was restarted", passed_monitor=False)
    cluster.run(20.0)
    assert status_of(cluster).state is UpdateState.COMPLETED


def test_old_tasks_count_as_serving_at_every_step_of_a_failing_start_first_update(cluster: MiniCluster) -> None:
    cluster.overlap_allowed = True
    start_old_version(cluster)
    deploy(cluster, "bad", update=START_FIRST)
    for _ in range(30):
        cluster.now += 0.1
        while cluster.round():
            assert compute_convergence(web(cluster), cluster.tasks(), cluster.store.all(Node)).serving_count == 3


def test_a_task_permanently_lost_while_starting_does_not_block_the_other_slots(cluster: MiniCluster) -> None:
    cluster.add_node("n4")
    start_old_version(cluster)
    cluster.programs["web slow"] = Program(starts_s=2.0)
    deploy(cluster, "slow", restart=NEVER_RESTART, health=True, update=UpdateConfig(max_failure_ratio=0.5))
    cluster.run(1.0)
    cluster.kill(newest(cluster).node_id)
    cluster.run(15.0)
    assert (status_of(cluster).state, versions(cluster)) == (UpdateState.COMPLETED, ["slow"] * 2)
