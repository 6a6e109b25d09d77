"""An agent's report of how a task ended wins against a concurrent decision of the leader."""

import pytest

from swarmtui.manager.nodes import Orphaner
from swarmtui.manager.orchestrator.enforcer import Enforcer
from swarmtui.manager.reconciler import Moment, Reconciler
from swarmtui.objects.encoding import codec
from swarmtui.objects.encoding.transactions import encode_transactions
from swarmtui.objects.operations import Advance, Remove, Transaction
from swarmtui.objects.records import Node, Task, TaskStatus
from swarmtui.objects.states import TaskState
from tests.manager.minicluster import MiniCluster


@pytest.mark.parametrize("loop", [Enforcer, Orphaner])
def test_a_task_that_has_just_completed_is_neither_rejected_nor_orphaned(
    cluster: MiniCluster, loop: type[Reconciler]
) -> None:
    cluster.service("web", 1, constraints=("node.labels.zone == a",))
    cluster.run(1.0)
    store = cluster.store
    (task,) = cluster.running()
    if loop is Enforcer:
        cluster.edit_node(task.node_id, labels={})
    else:
        cluster.apply(Remove(Node.TABLE, task.node_id))
    decision = loop(store, str).decide(task.node_id, Moment(0.0, 0.0))
    cluster.apply(Advance(task.id, TaskStatus(TaskState.COMPLETE, exit_code=0)))
    store.apply(store.index + 1, store.term, encode_transactions([codec.encode(Transaction(decision.operations))], 0.0))
    assert store.get(Task, task.id).status.state is TaskState.COMPLETE
