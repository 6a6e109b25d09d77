"""`node promote | demote | rm` and `swarm join | leave`: Docker's messages, and the advice in each refusal."""

import pytest

from swarmtui.client.errors import NoLeader, NoQuorum, Refused, Unknown
from swarmtui.commands.framework.errors import CommandFailed, FailedWith, SomeFailed
from swarmtui.commands.framework.output import Failure, Line, Note
from swarmtui.objects.records import Node
from swarmtui.objects.states import Availability, NodeRole
from swarmtui.raft.configuration import MEMBERS_MAX
from swarmtui.wire.host_calls import FaultReport
from tests.commands.fakes import FakeCluster

ARITHMETIC = "after this change 2 voters decide, 2 of them are needed, and n1 hears 1 (n1; not n2)"


@pytest.fixture
def converging(cluster: FakeCluster) -> FakeCluster:
    """A cluster whose leader applies role changes at once."""
    cluster.play = FakeCluster.keep_roles
    return cluster


def lines(out) -> list[str]:
    return [item.text for item in out.items if isinstance(item, Line | Failure)]


async def test_promote_and_demote_print_dockers_messages(run_command, converging):
    assert lines(await run_command("node promote n4")) == ["Node n4 promoted to a manager in the swarm."]
    assert converging.find_node("n4").role is NodeRole.MANAGER
    assert lines(await run_command("node promote n4")) == ["Node n4 is already a manager."]
    assert lines(await run_command("node demote n4 n3")) == [
        "Manager n4 demoted in the swarm.",
        "Manager n3 demoted in the swarm.",
    ]
    assert lines(await run_command("node demote n4")) == ["Node n4 is already a worker."]


async def test_node_update_role_promotes_and_demotes(run_command, converging):
    await run_command("node update --role manager --label-add disk=ssd n4")
    found = converging.find_node("n4")
    assert (found.role, found.spec.labels["disk"]) == (NodeRole.MANAGER, "ssd")
    await run_command("node update --role worker n4")
    assert converging.find_node("n4").role is NodeRole.WORKER


async def test_a_demotion_that_would_lose_the_quorum_is_refused(run_command, converging):
    converging.may_not_leave = ARITHMETIC
    with pytest.raises(
        FailedWith, match="n2 cannot be demoted: after this change 2 voters decide, 2 of them"
    ) as refused:
        await run_command("node demote n2")
    assert refused.value.exit_code == 1
    assert converging.find_node("n2").spec.role is NodeRole.MANAGER
    assert not converging.transactions


async def test_a_demotion_fails_without_a_leader(run_command, converging, autojump_clock):
    converging.leader = None
    with pytest.raises(FailedWith, match="no leader is available") as refused:
        await run_command("node demote n2")
    assert refused.value.exit_code == NoLeader.exit_code


async def test_a_demotion_that_times_out_has_an_unknown_outcome(run_command, cluster, autojump_clock):
    with pytest.raises(
        FailedWith,
        match="timed out after 5 s waiting for n2 to become a worker; the change continues in the background",
    ) as late:
        await run_command("node demote --timeout 5s n2")
    assert late.value.exit_code == Unknown.exit_code
    assert lines(await run_command("node demote -d n3")) == ["Manager n3 demoted in the swarm."]


async def test_a_slow_role_change_reports_what_it_is_waiting_for(run_command, cluster, autojump_clock):
    cluster.states["n4"] = "unknown"
    with pytest.raises(
        FailedWith,
        match="timed out after 5 s waiting for n4 to become a voter: it is unreachable; "
        "the change continues in the background",
    ):
        await run_command("node promote --timeout 5s n4")
    assert [item.text for item in run_command.out.items if isinstance(item, Note)] == [
        "waiting for n4 to become a voter: it is unreachable"
    ]
    cluster.states.clear()
    cluster.faults = ["partition n4"]
    cluster.host.active = (FaultReport(1, "partition", "partition n4", 0.0, None, ("n4",)),)
    with pytest.raises(
        FailedWith, match="for n4 to become a voter: active faults: partition n4; clear them with swarmtui heal;"
    ):
        await run_command("node promote --timeout 5s n4")
    cluster.play = lambda cluster: setattr(cluster, "may_not_leave", ARITHMETIC)
    with pytest.raises(FailedWith, match="timed out after 5 s waiting for n2 to become a worker"):
        await run_command("node demote --timeout 5s n2")
    assert f"waiting for n2 to become a worker: {ARITHMETIC}" in [
        item.text for item in run_command.out.items if isinstance(item, Note)
    ]


@pytest.mark.parametrize(("state", "verb"), [("stopped", "start"), ("down", "start"), ("paused", "resume")])
async def test_promoting_a_node_that_is_not_running_fails_at_once(run_command, cluster, state, verb):
    cluster.states["n4"] = state
    with pytest.raises(
        FailedWith,
        match=f"n4 is {state}; it must be running to become a manager: swarmtui {verb} n4; or .* promote -d n4",
    ):
        await run_command("node promote n4")
    assert not cluster.transactions
    assert lines(await run_command("node promote -d n4")) == ["Node n4 promoted to a manager in the swarm."]
    with pytest.raises(
        FailedWith, match=f"n4 is {state}; its promotion is pending until it is running: swarmtui {verb} n4$"
    ):
        await run_command("node promote n4")


async def test_a_demotion_without_a_quorum_fails_quickly(run_command, converging, autojump_clock):
    converging.leader, converging.states = None, {"n1": "down", "n3": "down"}
    with pytest.raises(FailedWith, match="no quorum: 1 of 3 managers reachable, 2 needed") as refused:
        await run_command("node demote n3")
    assert refused.value.exit_code == NoLeader.exit_code
    assert autojump_clock.current_time() < 1.5


async def test_promoting_a_node_is_refused_while_it_is_being_demoted(run_command, cluster):
    await run_command("node demote -d n2")
    with pytest.raises(FailedWith, match="n2 is being demoted; try again"):
        await run_command("node promote n2")


async def test_a_manager_beyond_rafts_limit_is_refused_before_anything_is_written(run_command, converging):
    for _ in range(MEMBERS_MAX - 3):
        await run_command("swarm join --role manager")
    converging.transactions.clear()
    refusal = "a cluster can have at most 31 managers"
    with pytest.raises(Refused, match=refusal):
        await run_command("swarm join --role manager")
    for line in ("node promote n4", "node promote -d n4"):
        with pytest.raises(FailedWith, match=refusal):
            await run_command(line)
    assert not converging.transactions

    assert lines(await run_command("node promote n3")) == ["Node n3 is already a manager."]
    assert lines(await run_command("swarm join")) == ["n33 joined the swarm as a worker."]
    await run_command("node demote n3")
    assert lines(await run_command("node promote n4")) == ["Node n4 promoted to a manager in the swarm."]


async def test_rm_of_a_manager_or_a_ready_node_is_refused_with_advice(run_command, converging):
    with pytest.raises(FailedWith, match="must be demoted to worker before removal: swarmtui node demote n2"):
        await run_command("node rm n2")
    with pytest.raises(FailedWith, match="must be demoted to worker before removal: swarmtui node demote n2"):
        await run_command("node rm --force n2")
    with pytest.raises(FailedWith, match="node n4 is not down and can't be removed; stop it first: swarmtui stop n4"):
        await run_command("node rm n4")
    assert converging.find_node("n2") is not None
    assert converging.find_node("n4") is not None


async def test_rm_force_removes_a_ready_worker(run_command, converging):
    assert lines(await run_command("node rm --force n4")) == ["n4"]
    assert converging.find_node("n4") is None
    assert converging.host.orders == ["forget n4"]


async def test_rm_force_of_a_manager_that_is_down_demotes_it_first_if_the_quorum_permits(run_command, converging):
    converging.turn_off("n3")
    with pytest.raises(FailedWith, match="swarmtui node rm --force n3"):
        await run_command("node rm n3")
    converging.may_not_leave = ARITHMETIC
    with pytest.raises(FailedWith, match="n3 cannot be demoted"):
        await run_command("node rm --force n3")
    assert converging.find_node("n3").spec.role is NodeRole.MANAGER
    converging.may_not_leave = ""
    assert lines(await run_command("node rm --force n3")) == ["n3"]
    assert converging.find_node("n3") is None
    assert converging.manifest.node("n3") is None


async def test_rm_completes_an_interrupted_removal(run_command, converging):
    converging.write(*(_remove(converging, "n4"),))
    assert lines(await run_command("node rm n4")) == ["n4"]
    assert converging.manifest.node("n4") is None


async def test_rm_continues_with_other_nodes_after_a_refusal(run_command, converging):
    converging.turn_off("n4")
    with pytest.raises(SomeFailed):
        await run_command("node rm n1 n4")
    said = lines(run_command.out)
    assert said[0] == "n4"
    assert "node n1 is a cluster manager" in said[1]


async def test_join_picks_the_next_name_and_can_reuse_a_removed_one(run_command, converging):
    assert lines(await run_command("swarm join")) == ["n5 joined the swarm as a worker."]
    command = "swarm join --role manager --name n8 --availability drain --label zone=b --label disk=ssd"
    assert lines(await run_command(command)) == ["n8 joined the swarm as a manager."]
    found = converging.find_node("n8")
    assert (found.role, found.spec.availability) == (NodeRole.MANAGER, Availability.DRAIN)
    assert dict(found.spec.labels) == {"zone": "b", "disk": "ssd"}
    converging.turn_off("n2")
    before = converging.find_node("n2").id
    await run_command("node rm --force n2")
    await run_command("swarm join --role manager --name n2")
    assert converging.find_node("n2").id != before


async def test_join_refuses_a_name_that_is_taken_and_leaves_nothing_behind_when_the_host_refuses(
    run_command, converging
):
    with pytest.raises(Refused, match="node n1 already exists"):
        await run_command("swarm join --name n1")
    converging.host.refuses["n9"] = "no free port"
    with pytest.raises(Refused, match="no free port"):
        await run_command("swarm join --name n9")
    assert converging.find_node("n9") is None


async def test_leave_stops_the_node_first_and_needs_force_for_a_manager(run_command, converging):
    assert lines(await run_command("swarm leave n4")) == ["n4 left the swarm."]
    assert converging.host.orders == ["stop n4", "forget n4"]
    with pytest.raises(
        FailedWith, match="swarmtui node demote n2, or demote and remove it with: swarmtui swarm leave --force n2"
    ):
        await run_command("swarm leave n2")
    assert lines(await run_command("swarm leave --force n2")) == ["n2 left the swarm."]
    assert converging.find_node("n2") is None


async def test_an_address_changes_while_the_node_is_stopped(run_command, converging):
    converging.host.refuses["n1"] = "n1 runs and cannot change its address so; stop it first: swarmtui stop n1"
    with pytest.raises(Refused, match="stop it first"):
        await run_command("node update --address 127.0.0.1:7555 n1")
    await run_command("node update --address 127.0.0.1:7555 n2")
    assert converging.manifest.node("n2").address == "127.0.0.1:7555"
    await run_command("node update --address auto n2")
    assert converging.manifest.node("n2").address == "127.0.0.1:7198"


async def test_an_address_changes_though_no_manager_answers(run_command, converging, monkeypatch):
    async def nobody(*tables, **how):
        raise NoQuorum(0, 2, 3)

    monkeypatch.setattr(converging, "records", nobody)
    assert lines(await run_command("node update --address auto n2")) == ["n2"]
    assert converging.manifest.node("n2").address == "127.0.0.1:7198"


@pytest.mark.parametrize("word", ["7555", "host:", "127.0.0.1:99999", "0.0.0.0:7555", "10.0.0.1:7555"])
@pytest.mark.parametrize("line", ["node update --address {} n2", "swarm join --address {}"])
async def test_a_non_loopback_address_is_refused(run_command, cluster, line, word):
    with pytest.raises(Exception, match="expected a loopback address") as wrong:
        await run_command(line.format(word))
    assert not isinstance(wrong.value, CommandFailed | Refused) or wrong.value.exit_code == 2


def _remove(cluster: FakeCluster, name: str):
    from swarmtui.objects.operations import Remove

    return Remove("node", cluster.find_node(name).id)


async def test_concurrent_joins_get_different_names(run_command, converging):
    write = converging.transact

    async def late(transaction):
        converging.transact = write
        await run_command("swarm join -d")
        return await write(transaction)

    converging.transact = late
    assert lines(await run_command("swarm join -d")) == ["n6 joined the swarm as a worker."]
    assert {"n5", "n6"} <= {found.name for found in converging.store.all(Node)}
