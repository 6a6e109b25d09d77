"""How a project file is compared with the cluster's nodes."""

import pytest

from swarmtui.commands.local.up.differences import describe_node_differences
from swarmtui.objects.manifest import Manifest, NodeEntry
from swarmtui.objects.states import Availability, NodeRole
from swarmtui.project.cluster_file import parse_cluster_file

UPDATE = "in the file; run: swarmtui node update"


@pytest.mark.parametrize(
    ("of_nodes", "expected"),
    [
        ("", []),
        ("[nodes.n2]\nrole = 'worker'", []),
        ("[nodes.n2]\nlabels = { disk = 'ssd' }", [f"n2 has different labels {UPDATE} --label-add disk=ssd n2"]),
        ("[nodes.n2]\nlabels = { zone = 'b' }", [f"n2 has different labels {UPDATE} --label-add zone=b n2"]),
        ("[nodes.n2]\navailability = 'active'", [f"n2 has availability active {UPDATE} --availability active n2"]),
    ],
)
def test_only_node_settings_written_in_the_file_are_compared(of_nodes, expected) -> None:
    file = parse_cluster_file(f"[cluster]\nmanagers = 1\nworkers = 1\n{of_nodes}", environment={}, name="test")
    nodes = (
        NodeEntry(id="1", name="n1", role=NodeRole.MANAGER, address="127.0.0.1:1"),
        NodeEntry(
            id="2", name="n2", role=NodeRole.WORKER, address="127.0.0.1:2", availability=Availability.DRAIN
        ),  # as after `swarm join --availability drain`
    )
    manifest = Manifest(id="c", name="test", profile="fast", created_at=0.0, nodes=nodes)
    assert describe_node_differences(file, manifest, []) == expected
