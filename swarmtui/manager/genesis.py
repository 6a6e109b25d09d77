"""Creates the Cluster record and the initial Node records when the first leader is elected.

Once the Cluster record exists the manifest is ignored, so a node that is removed later stays removed.
"""

from itertools import batched

from swarmtui.objects.manifest import Manifest, node_record
from swarmtui.objects.operations import OPERATIONS_MAX, Create, Operation, Transaction
from swarmtui.objects.records import Cluster, Node
from swarmtui.store import Store


def genesis(store: Store, manifest: Manifest) -> list[Transaction]:
    """Return the transactions that create the missing records.

    The Cluster record comes last, so that if this leader dies between transactions, the next one finishes the work.
    """
    if store.get(Cluster, manifest.id) is not None:
        return []
    new_entries = (entry for entry in manifest.nodes if store.get(Node, entry.id) is None)
    operations: list[Operation] = [Create(node_record(entry)) for entry in new_entries]
    operations.append(Create(cluster_record(manifest)))
    return [Transaction(batch) for batch in batched(operations, OPERATIONS_MAX, strict=False)]


def cluster_record(manifest: Manifest) -> Cluster:
    return Cluster(
        id=manifest.id,
        name=manifest.name,
        profile=manifest.profile,
        task_history_limit=manifest.task_history_limit,
        agent_heartbeat_s=manifest.agent_heartbeat_s,
        node_timeout_s=manifest.node_timeout_s,
        restart_delay_s=manifest.restart_delay_s,
        restart_delay_max_s=manifest.restart_delay_max_s,
        restart_delay_after_death_s=manifest.restart_delay_after_death_s,
        death_is_down=manifest.raft.hurry,
    )
