"""Large amounts of work are done in batches, so that the leader keeps sending heartbeats."""

import attrs
import pytest

from swarmtui.manager.reconciler import BATCH_SIZE
from swarmtui.manager.tasks import new_task
from swarmtui.objects.operations import OPERATIONS_MAX, Create
from swarmtui.objects.records import Service, TaskStatus
from swarmtui.objects.states import TaskState
from tests.manager.minicluster import MiniCluster

MANY = 10 * BATCH_SIZE


@pytest.fixture
def large() -> MiniCluster:
    """A cluster with many running tasks, and a new leader that has not reconciled yet."""
    cluster = MiniCluster(5)
    cluster.settle()
    service = cluster.service("web", MANY)
    tasks = [running(service, slot) for slot in range(1, MANY + 1)]
    for first in range(0, MANY, OPERATIONS_MAX):
        cluster.apply(*map(Create, tasks[first : first + OPERATIONS_MAX]))
    cluster.lead()
    return cluster


def running(service: Service, slot: int):
    task = new_task(
        service, f"t{slot}", slot=slot, node_id=f"n{slot % 5 + 1}", history=(), desired=TaskState.RUNNING, wall=1.0
    )
    return attrs.evolve(task, status=TaskStatus(TaskState.RUNNING, timestamp=2.0))


@pytest.mark.slow
def test_a_new_leader_pauses_after_each_batch(large: MiniCluster):
    looked = list(large.manager.reconcile_incrementally(large.moment))
    assert looked.count(None) > 2 * MANY // BATCH_SIZE
    assert not any(looked)


@pytest.mark.slow
def test_a_change_during_a_pause_is_reconciled_afterwards(large: MiniCluster):
    """The service is scaled down during a reconciliation, whose decision is then rejected and made again."""
    steps = large.manager.reconcile_incrementally(large.moment)
    for _ in range(20):
        next(steps)
    large.scale("web", 3)
    large.in_flight.extend(batch for batch in steps if batch is not None)
    large.run(10.0)
    assert len([task for task in large.store.tasks() if task.desired_state <= TaskState.RUNNING]) == 3


@pytest.mark.slow
def test_many_services_at_once_do_not_flood_the_log():
    """Applying 10,000 tasks at once would delay every manager's heartbeats."""
    cluster = MiniCluster(5)
    cluster.settle()
    for number in range(20):
        cluster.service(f"s{number}", 40)
    batches = cluster.manager.reconcile(cluster.moment)
    assert sum(len(batch.transaction.operations) for batch in batches) < 3 * OPERATIONS_MAX
    cluster.in_flight.extend(batches)
    cluster.run(1.0)
    assert sum(task.status.state is TaskState.RUNNING for task in cluster.store.tasks()) == 800


def test_assignments_above_the_rate_limit_are_delayed_but_all_sent(monkeypatch: pytest.MonkeyPatch):
    cluster = MiniCluster(20)
    cluster.run(1.0)
    monkeypatch.setattr("swarmtui.manager.dispatcher.dispatcher.ASSIGNMENT_BURST_S", 0.06)
    cluster.service("web", 20)
    cluster.run(0.02)
    assert 0 < len(cluster.running()) < 20
    assert cluster.moment.now < cluster.manager.deadline < cluster.moment.now + 0.1
    cluster.run(0.3)
    assert len(cluster.running()) == 20
