"""A node's identity, and a snapshot that arrives in chunks."""

import hashlib

from swarmtui.objects.manifest import Manifest, NodeBirth, NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.raft.messages import SnapshotMark

N1 = NodeEntry(id="abc", name="n1", role=NodeRole.MANAGER, address="127.0.0.1:7101", labels={"zone": "a"})
BIRTH = NodeBirth(node_id="abc", manifest=Manifest(id="c", name="dev", profile="fast", created_at=1.5, nodes=(N1,)))
STATE = bytes(range(256)) * 20


def arriving(node, index: int = 50, state: bytes = STATE) -> SnapshotMark:
    return SnapshotMark(index, 3, node.configuration, len(state), hashlib.sha256(state).hexdigest())
