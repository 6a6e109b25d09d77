"""An old task that has outlasted a failed start-first update ends as if that update had never been tried."""

import attrs
import pytest

from swarmtui.objects.matching import with_slots_revived
from swarmtui.objects.records import Node, Task
from swarmtui.objects.slots.account import Outlook, account_for_slots
from swarmtui.objects.specs import RestartPolicy
from swarmtui.objects.states import RestartCondition, TaskState, UpdateOrder, UpdateState
from tests.manager.minicluster import MiniCluster
from tests.manager.orchestrator.update_helpers import (
    NEVER_RESTART,
    ROLL_BACK,
    change_service,
    deploy,
    scale,
    start_old_version,
    status_of,
    versions,
    web,
)

UPDATE = attrs.evolve(ROLL_BACK, order=UpdateOrder.START_FIRST)
ON_FAILURE = RestartPolicy(RestartCondition.ON_FAILURE)
SETTLE_S = 15.0
in_both_modes = pytest.mark.parametrize("replicas", [3, None], ids=["replicated", "global"])


def fail_update(cluster: MiniCluster, replicas: int | None, policy: RestartPolicy) -> Task:
    """Roll a bad version back, and return the old task beside which it was tried."""
    cluster.overlap_allowed = True
    deploy(cluster, "bad", replicas, restart=policy, update=UPDATE)
    cluster.run(SETTLE_S)
    assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED
    assert versions(cluster) == ["old"] * 3
    return cluster.running()[0]


def survivor(cluster: MiniCluster, replicas: int | None, policy: RestartPolicy) -> Task:
    start_old_version(cluster, replicas, restart=policy, update=UPDATE)
    old = fail_update(cluster, replicas, policy)
    assert [task.spec.container_spec.args for task in later_tasks(cluster, old)] == [("bad",)]
    return old


def later_tasks(cluster: MiniCluster, old: Task) -> list[Task]:
    same_slot = (task for task in cluster.tasks() if task.name == old.name)
    return [task for task in same_slot if task.spec_version > old.spec_version]


def end(cluster: MiniCluster, task: Task, code: int) -> None:
    agent = cluster.agents[task.node_id]
    state = TaskState.FAILED if code else TaskState.COMPLETE
    agent.set(agent.tasks[task.id], state, exit_code=code, healthy_s=SETTLE_S)
    cluster.run(SETTLE_S)


def outlooks(cluster: MiniCluster) -> list[Outlook]:
    return [slot.outlook for slot in account_for_slots(web(cluster), cluster.tasks(), cluster.store.all(Node))]


@in_both_modes
@pytest.mark.parametrize(
    ("policy", "code", "outlook"),
    [
        (NEVER_RESTART, 1, Outlook.FAILED),
        (NEVER_RESTART, 0, Outlook.COMPLETED),
        (ON_FAILURE, 0, Outlook.COMPLETED),
    ],
)
def test_it_is_not_replaced_against_its_policy(cluster, replicas, policy, code, outlook):
    old = survivor(cluster, replicas, policy)
    status = status_of(cluster)
    end(cluster, old, code)
    assert versions(cluster) == ["old"] * 2
    assert status_of(cluster) == status
    assert outlook in outlooks(cluster)


@in_both_modes
@pytest.mark.parametrize("policy", [RestartPolicy(), ON_FAILURE])
def test_its_restart_is_no_update(cluster, replicas, policy):
    old = survivor(cluster, replicas, policy)
    status = status_of(cluster)
    end(cluster, old, 1)
    assert versions(cluster) == ["old"] * 3
    assert status_of(cluster) == status
    new = later_tasks(cluster, old)[-1]
    assert (new.by_update, new.monitor_s, new.restarts) == (False, 0, 1)


@in_both_modes
def test_its_slot_keeps_the_count_of_restarts(cluster, replicas):
    policy = attrs.evolve(ON_FAILURE, max_attempts=1)
    start_old_version(cluster, replicas, restart=policy, update=UPDATE)
    end(cluster, cluster.running()[0], 1)
    old = fail_update(cluster, replicas, policy)
    assert old.restarts == 1
    end(cluster, old, 1)
    assert versions(cluster) == ["old"] * 2
    assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED


@in_both_modes
def test_the_loss_of_its_node_begins_no_update(cluster, replicas):
    old = survivor(cluster, replicas, NEVER_RESTART)
    cluster.kill(old.node_id)
    cluster.run(60.0)
    cluster.start(old.node_id)
    cluster.run(SETTLE_S)
    assert versions(cluster) == ["old"] * 2
    assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED


def test_its_slot_stays_finished_after_pruning_scaling_and_a_new_leader(cluster):
    end(cluster, survivor(cluster, 3, NEVER_RESTART), 1)
    cluster.edit_cluster(task_history_limit=1)
    change_service(cluster, scale(4), SETTLE_S)
    cluster.lead()
    cluster.run(SETTLE_S)
    assert versions(cluster) == ["old"] * 3
    assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED


@in_both_modes
def test_start_replaces_it_without_an_update(cluster, replicas):
    end(cluster, survivor(cluster, replicas, NEVER_RESTART), 1)
    change_service(cluster, lambda service: with_slots_revived(service, cluster.tasks()), SETTLE_S)
    assert versions(cluster) == ["old"] * 3
    assert status_of(cluster).state is UpdateState.ROLLBACK_COMPLETED


@in_both_modes
def test_the_next_update_replaces_it(cluster, replicas):
    end(cluster, survivor(cluster, replicas, NEVER_RESTART), 1)
    deploy(cluster, "good", replicas, restart=NEVER_RESTART, update=UPDATE)
    cluster.run(60.0)
    assert versions(cluster) == ["good"] * 3
    assert status_of(cluster).state is UpdateState.COMPLETED
