"""Every kind of fault is complete. `objects/faults/fault_kinds.py` has the steps for adding one."""

import ast
import re
import time
from collections.abc import Iterator
from itertools import permutations
from pathlib import Path

import pytest

import swarmtui
from swarmtui.commands.framework.command import Risk
from swarmtui.commands.registry import REGISTRY
from swarmtui.console.keys.commands import KEYS_BY_COMMAND
from swarmtui.explain.faults import is_dropped
from swarmtui.objects.events.data import FaultAction, HostFault
from swarmtui.objects.faults.fault_kinds import FAULT_KINDS, FaultKind, FaultTarget, traits_of
from swarmtui.objects.records import Node
from swarmtui.objects.states import NodeState
from swarmtui.wire.host_calls import Power
from tests.system.virtual.world import World, simulated

PACKAGE = Path(swarmtui.__file__).parent
MANUAL = Path(__file__).parents[3] / "docs"

# The command that injects each kind, on three managers and the worker n4.
EXAMPLES = {
    FaultKind.KILL: "kill n4",
    FaultKind.PAUSE: "pause n4",
    FaultKind.STOP: "stop n4",
    FaultKind.PARTITION: "partition n4",
    FaultKind.CUT: "cut n1 n4",
    FaultKind.LINK: "link n1 n4 delay=10ms",
    FaultKind.PACE: "pace 2",
}


@pytest.mark.parametrize("kind", FaultKind)
def test_a_kind_has_a_row_an_example_and_a_status_word(kind: FaultKind):
    assert kind in FAULT_KINDS, "give it a row in FAULT_KINDS"
    assert kind in EXAMPLES, "give it a line in EXAMPLES"
    traits = FAULT_KINDS[kind]
    assert len(traits.glyph) == 1
    assert traits.ended_by in (KEYS_BY_COMMAND if traits.is_power else ("undo",))
    assert sum(other.word == traits.word for other in FAULT_KINDS.values()) == 1, "give it a word of its own"
    [status_words] = [line for line in (MANUAL / "reference/health.md").read_text().splitlines() if "`fault`" in line]
    assert f"{traits.word}`" in status_words, "list its word under Status words"


@pytest.mark.parametrize("kind", FaultKind)
def test_a_kind_has_a_command(kind: FaultKind):
    command = REGISTRY.get((kind.value,))
    assert command is not None, "give it a command of the same name"
    if traits_of(kind).is_harmful:
        assert command.risk is Risk.FAULT
        assert command.undo, "name the command that undoes it"
        assert command.effect is not None, "predict its effect, or nothing asks before it loses the quorum"


@pytest.mark.slow
@pytest.mark.parametrize("kind", FaultKind)
@simulated
async def test_a_fault_does_what_its_row_says(world: World, kind: FaultKind):
    traits = traits_of(kind)
    await world.must("up -d --managers 3 --workers 1")
    await world.must(EXAMPLES[kind])
    host = world.hosts[world.cluster_directory].host
    [report] = host.power.faults()
    power = host.power.supervisors["n4"].power
    assert traits.is_power == (power is not Power.RUNNING)
    assert traits.ends_process == (power not in (Power.RUNNING, Power.PAUSED))

    links = [link for links in host.power.link_faults_by_node().values() for link in links]
    assert traits.is_network == bool(links) == (report.traffic is not None), "give it wires and a rule for the tasks"
    assert traits.drops_all_messages == any(link.cut_out for link in links)
    assert traits.drops_all_messages == (report.traffic is not None and report.traffic.is_cut)
    if traits.target is FaultTarget.LINK:
        assert len(report.nodes) == 2, "it acts on more than one link, so add a FaultTarget"

    ids = {node.name: node.id for node in host.manifest.nodes}
    for source, target in permutations(ids, 2):
        links = host.power.link_faults_by_node()[ids[source]]
        is_cut = any(link.peer_id == ids[target] and link.cut_out for link in links)
        assert is_dropped(source, target, time.time(), world.events) == is_cut


@pytest.mark.slow
@pytest.mark.parametrize("kind", FaultKind)
@simulated
async def test_a_fault_is_reported_until_it_is_ended(world: World, kind: FaultKind):
    traits = traits_of(kind)
    own_ending = f"{traits.ended_by} n4" if traits.is_power else traits.ended_by
    await world.must("up -d --managers 3 --workers 1")
    for ending in (own_ending, "heal"):
        await world.must(EXAMPLES[kind])
        [status] = await world.rows("status")
        assert traits.word in status["headline"]
        await world.must(ending)
        await world.until(lambda: world.store.by_name(Node, "n4").status.state is NodeState.READY, 10, "n4's return")
        [status] = await world.rows("status")
        assert status["headline"] == "HEALTHY"
    reported = [(fault.kind, fault.action) for fault in map(HostFault.from_event, world.events) if fault]
    assert reported == [(kind, FaultAction.BEGIN), (kind, FaultAction.END)] * 2


def test_a_kind_of_a_later_release_is_still_shown():
    assert (traits_of("skew").word, traits_of("skew").glyph) == ("1 FAULT", "!")


def own_lists_of_kinds(tree: ast.AST) -> Iterator[int]:
    """Yield each line that compares a `kind` with a fault's name, or that collects several kinds."""
    names = set(map(str, FaultKind))
    for node in ast.walk(tree):
        if isinstance(node, ast.Compare) and isinstance(node.left, ast.Attribute) and node.left.attr == "kind":
            literals = {part.value for part in ast.walk(node) if isinstance(part, ast.Constant)}
            if literals & names:
                yield node.lineno
        if isinstance(node, ast.Tuple | ast.List | ast.Set | ast.Dict):
            members = [part for part in ast.iter_child_nodes(node) if ast.unparse(part).startswith("FaultKind.")]
            if len(members) > 1:
                yield node.lineno


@pytest.mark.slow
def test_only_the_table_says_which_kinds_are_alike():
    found = []
    for path in PACKAGE.rglob("*.py"):
        source = path.read_text()
        if path.name != "fault_kinds.py" and re.search(r"\bfault|Fault", source):
            found += [f"{path}:{line}" for line in own_lists_of_kinds(ast.parse(source))]
    assert found == [], "ask traits_of(kind) instead"
