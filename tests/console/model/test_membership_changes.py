"""Tests nodes that join, leave and change their role while the console is open."""

import attrs

from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import NodeLost, NodesSeen
from swarmtui.console.panes.nodes.node_table import node_table
from swarmtui.objects.manifest import NodeEntry
from swarmtui.objects.states import NodeRole
from swarmtui.wire.host_calls import Power
from tests.console.support.fake_nodes import BEGAN, fake_manifest

MANIFEST = fake_manifest(3, 1)
JOINED = NodeEntry(id="joined", name="n9", role=NodeRole.MANAGER, address="127.0.0.1:9")


def test_a_node_that_joins_is_shown_and_one_that_leaves_is_not():
    model = Model(MANIFEST)
    model.apply_observation(NodesSeen((*MANIFEST.nodes, JOINED)), BEGAN)
    assert [node.name for node in model.snapshot(BEGAN).nodes] == ["n1", "n2", "n3", "n9", "n4"]
    model.apply_observation(NodesSeen(MANIFEST.nodes[1:]), BEGAN)
    assert [node.name for node in model.snapshot(BEGAN).nodes] == ["n2", "n3", "n4"]
    model.apply_observation(NodeLost("n1", "a last word"), BEGAN)  # a late report about a removed node is ignored


def test_a_node_keeps_its_state_when_promoted_but_not_when_replaced():
    model = Model(MANIFEST)
    worker = MANIFEST.nodes[3]
    model.nodes["n4"].pid = 77
    model.apply_observation(NodesSeen((*MANIFEST.nodes[:3], attrs.evolve(worker, role=NodeRole.MANAGER))), BEGAN)
    assert (model.nodes["n4"].is_manager, model.nodes["n4"].pid) == (True, 77)
    model.apply_observation(NodesSeen((*MANIFEST.nodes[:3], attrs.evolve(worker, id="another"))), BEGAN)
    assert (model.nodes["n4"].id, model.nodes["n4"].pid) == ("another", 0)
    assert model.names[worker.id] == "n4"


def test_the_table_shows_killed_nodes_as_down_when_no_leader_can_record_it(observed) -> None:
    for name in ("n3", "n4", "n5"):
        observed.cluster.nodes[name].power = Power.KILLED
    observed.cluster.emit_host_report()
    snapshot = observed.snapshot()
    assert {node.record.status.state.value for node in snapshot.managers} == {"ready"}
    lines = node_table(snapshot.managers, snapshot, 100, "", lambda node, place: ())
    _, *rows = ("".join(text for text, _ in line) for line in lines)
    assert [row.split()[4] for row in rows] == ["ready", "ready", "down", "down", "down"]
