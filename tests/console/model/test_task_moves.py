"""The model says which task moved from which node to which, and why."""

import pytest

from swarmtui.console.model.task_moves import MOVE_SHOWN_S, MoveReason
from tests.console.support.virtual_console import watching
from tests.system.virtual.world import World, simulated

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("command", "undo", "reason"),
    [
        ("drain {}", "node update --availability active {}", MoveReason.DRAINED),
        ("kill {}", "start {}", MoveReason.NODE_DOWN),
        ("service update --constraint-add node.hostname!={} --env-add V=2 web", "status", MoveReason.UPDATED),
    ],
)
@simulated
async def test_a_move_has_both_nodes_and_keeps_its_reason(world: World, command, undo, reason):
    await world.must("up -d --managers 1 --workers 2")
    await world.must("service create --name web --constraint node.role==worker -- sleep infinity")
    await world.must("service create --name agent --mode global -- sleep infinity")
    source = world.running("web")[0].node
    async with watching(world) as console:
        assert not console.snapshot.moves
        await world.must(command.format(source))
        await console.until("the arrival", lambda snapshot: snapshot.moves and snapshot.moves[0].settled_at)
        await world.must(undo.format(source))
        (move,) = console.model.moves.moves
        target = world.running("web")[-1].node
        assert (move.name, move.source, move.target, move.reason) == ("web.1", source, target, reason)
        assert console.model.snapshot(move.settled_at + MOVE_SHOWN_S - 1).moves == (move,)
        assert not console.model.snapshot(move.settled_at + MOVE_SHOWN_S + 1).moves
