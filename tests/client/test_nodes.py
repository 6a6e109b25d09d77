"""Demoting a manager while the leadership changes."""

import pytest

from swarmtui.client import NoLeader, Refused
from swarmtui.objects.states import NodeRole
from swarmtui.wire.node_calls import Done
from swarmtui.wire.rpc import CallRejected
from swarmtui.wire.rules import NOT_A_MANAGER, NOT_LEADER


@pytest.mark.parametrize("rule", [NOT_LEADER, NOT_A_MANAGER])
@pytest.mark.parametrize("verdict", ["", "quorum would be lost"])
async def test_the_new_leader_decides_whether_a_manager_may_leave(world, cluster, rule: str, verdict: str):
    async def answer(node, call):
        if node.entry.name == "n1":
            world.elect("n2")
            raise CallRejected(rule, "n1 is not the leader")
        return Done(refused=verdict)

    world.answer = answer
    if verdict:
        with pytest.raises(Refused, match=f"n4 cannot be demoted: {verdict}"):
            await cluster.nodes.demote("n4", timeout_s=0)
    else:
        assert await cluster.nodes.demote("n4", timeout_s=0)
    assert (await cluster.nodes.inspect("n4")).spec.role is (NodeRole.MANAGER if verdict else NodeRole.WORKER)


async def test_a_demotion_that_no_leader_confirms_changes_nothing(world, cluster, monkeypatch):
    async def answer(node, call):
        raise CallRejected(NOT_LEADER, "n1 is not the leader")

    world.answer = answer
    monkeypatch.setattr("swarmtui.client.nodes.LEADER_TIMEOUT_S", 0.3)
    with pytest.raises(NoLeader):
        await cluster.nodes.demote("n4", timeout_s=0)
    assert (await cluster.nodes.inspect("n4")).spec.role is NodeRole.MANAGER
