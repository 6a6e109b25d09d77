"""Tracks a cluster shutdown, during which task exits are not failures and no node is marked Down.

The flag is in the Cluster record, so it survives leader changes and power loss. `up` clears it, and every orchestrator
then reconciles all services.
"""

import attrs

from swarmtui.manager.reconciler import get_cluster
from swarmtui.objects.records import TaskStatus
from swarmtui.objects.states import TaskState
from swarmtui.store import Store


def is_shutting_down(store: Store) -> bool:
    return get_cluster(store).shutting_down


def with_exit_as_shutdown(status: TaskStatus) -> TaskStatus:
    """Turn an exit during a cluster shutdown into SHUTDOWN, so that it does not count as a failure."""
    if status.state in (TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED):
        return attrs.evolve(status, state=TaskState.SHUTDOWN)
    return status
