"""Calls to a host with dummy nodes, and their effects on processes and links. All tests share one cluster."""

import json
import os
import signal

import pytest
import trio

from swarmtui.datadir.host_info import running_host
from swarmtui.objects.events import Event
from swarmtui.wire.host_calls import CutLinks, GetHost, Heal, PowerNode, SetLink, SetPace, Undo
from swarmtui.wire.node_calls import GetStatus, Observe
from swarmtui.wire.rpc import CallRefused
from tests.host.helpers import Machine, alive, stopped
from tests.support.waiting import PATIENCE_S, until

pytestmark = [pytest.mark.cluster, pytest.mark.slow, pytest.mark.any_user]


# ------------------------------------------------------------------------------------------------------------- commands


async def test_kill_ends_every_process_of_the_node_and_start_brings_it_back(shared: Machine) -> None:
    await shared.heal_all()
    await until(lambda: len(shared.tasks("n1")) == 2, "the task and its child that left its session")
    pids = [(await shared.node("n1")).pid, *(process.pid for process in shared.tasks("n1"))]
    assert await shared.command(PowerNode("n1", "kill")) == "n1 is killed"
    await until(lambda: not any(alive(pid) for pid in pids), "all are gone")
    report = await shared.report()
    assert [(node.name, node.power, node.pid != 0) for node in report.nodes] == [
        ("n1", "killed", False),
        ("n2", "running", True),
        ("n3", "running", True),
    ]
    assert [fault.text for fault in report.faults] == ["kill n1"]
    assert await shared.command(PowerNode("n1", "kill")) == "n1 is already killed"
    await shared.command(PowerNode("n1", "start"))
    await shared.until_power("running", "n1")
    assert (await shared.report()).faults == ()


async def test_pause_stops_the_tasks_too_and_resume_continues_them(shared: Machine) -> None:
    await shared.heal_all()
    await until(lambda: len(shared.tasks("n1")) == 2, "the task and its child")
    pids = [(await shared.node("n1")).pid, *(process.pid for process in shared.tasks("n1"))]
    await shared.command(PowerNode("n1", "pause"))
    await until(lambda: all(stopped(pid) for pid in pids), "all are stopped")
    assert (await shared.node("n1")).power == "paused"
    await shared.command(PowerNode("n1", "pause"))
    await shared.command(PowerNode("n1", "resume"))
    await until(lambda: not any(stopped(pid) for pid in pids), "all continue")
    assert all(alive(pid) for pid in pids)
    assert (await shared.report()).faults == ()


async def test_healing_one_node_of_a_partition_reports_what_remains(shared: Machine) -> None:
    await shared.heal_all()
    await shared.command(CutLinks((("n1",), ("n2",), ("n3",))))
    assert await shared.command(Heal(("n2",))) == "healed: n2 of partition n1 / n2 / n3"
    again = await shared.command(Heal(("n2",)))
    assert again == "nothing to heal for n2 (still active: partition n1 / n2 / n3, healed: n2)"
    assert await shared.command(Heal()) == "healed: partition n1 / n2 / n3, healed: n2"
    assert await shared.command(Heal(("n2",))) == "nothing to be healed"


@pytest.mark.parametrize(("order", "word"), [(Heal(), "healed"), (Undo(), "undone")])
async def test_heal_and_undo_report_a_node_that_cannot_start(shared: Machine, order: Heal | Undo, word: str) -> None:
    """The node's directory is lost while it is killed."""
    await shared.heal_all()
    await shared.command(PowerNode("n2", "kill"))
    directory = shared.layout.node("n2").directory
    beside = directory.with_name("n2.lost")
    directory.rename(beside)
    said = await shared.command(order)
    beside.rename(directory)
    assert said.startswith(f"{word}: kill n2; n2 is refused: its directory {directory} is gone; ")
    assert "swarmtui node rm --force n2" in said
    await shared.command(PowerNode("n2", "start"))


async def test_a_power_fault_ends_at_its_time_limit(shared: Machine) -> None:
    await shared.heal_all()
    await shared.command(PowerNode("n1", "kill", for_s=0.3))
    await shared.command(PowerNode("n2", "pause", for_s=0.3))
    await shared.until_power("running", "n1", "n2")
    await until(lambda: "healed kill n1: time is up" in shared.layout.host_log.read_text(), "it is an event")


async def fault_texts(machine: Machine) -> list[str]:
    return [fault.text for fault in (await machine.report()).faults]


async def test_a_held_pace_has_no_time_limit_and_ends_with_its_connection(shared: Machine) -> None:
    await shared.heal_all()
    async with shared.calling() as console:
        await console.call(SetPace(10, hold=True), PATIENCE_S)
        assert [(fault.text, fault.until) for fault in (await shared.report()).faults] == [("pace 10", None)]
    ending = "pace 10: the client that set it has disconnected"
    await until(lambda: ending in shared.layout.host_log.read_text(), "the end of slow motion")
    assert await fault_texts(shared) == []


@pytest.mark.parametrize("hold", [False, True])
async def test_a_closed_connection_does_not_end_a_pace_that_another_has_set_since(shared: Machine, hold: bool) -> None:
    await shared.heal_all()
    async with shared.calling() as second:
        async with shared.calling() as first:
            await first.call(SetPace(20, hold=True), PATIENCE_S)
            await second.call(SetPace(20, hold=hold), PATIENCE_S)
        assert await fault_texts(shared) == ["pace 20"]
        await shared.heal_all()


async def test_heal_ends_slow_motion_unless_it_is_to_keep_the_pace(shared: Machine) -> None:
    await shared.heal_all()
    await shared.command(CutLinks((("n1", "n2"), ("n3",))))
    await shared.command(SetPace(5))
    assert await shared.command(Heal(keeps_pace=True)) == "healed: partition n1 n2 / n3"
    assert await shared.command(Heal()) == "healed: pace 5"


async def test_restart_gives_the_node_a_new_process(shared: Machine) -> None:
    await shared.heal_all()
    pid = (await shared.node("n1")).pid
    assert await shared.command(PowerNode("n1", "restart")) == "n1 is running"
    await shared.until_power("running", "n1")
    assert (await shared.node("n1")).pid != pid


async def test_a_node_killed_from_outside_stays_down_until_heal(shared: Machine) -> None:
    await shared.heal_all()
    await until(lambda: len(shared.tasks("n1")) == 2, "the task and its child")
    strays = [process.pid for process in shared.tasks("n1")]
    os.kill((await shared.node("n1")).pid, signal.SIGKILL)
    await shared.until_power("exited", "n1")
    assert (await shared.node("n1")).text == "killed by SIGKILL"
    await until(lambda: not any(alive(pid) for pid in strays), "what it left behind is swept")
    assert await shared.command(Heal()) == "healed: start n1"
    await shared.until_power("running", "n1")


@pytest.mark.parametrize(
    ("order", "said"),
    [
        (PowerNode("n9", "kill"), "no such node: n9; the nodes are n1 n2 n3"),
        (PowerNode("n1", "explode"), "unknown action 'explode': expected kill, stop"),
        (PowerNode("n1", "start", for_s=3.0), "start does not accept a time limit"),
        (CutLinks((("n1", "n9"),)), "no such node: n9"),
        (SetLink("n1", "n1", cut=True), "n1 has no link to itself"),
        (Heal(("n9",)), "no such node: n9"),
    ],
)
async def test_an_invalid_call_is_refused(shared: Machine, order: object, said: str) -> None:
    await shared.heal_all()
    assert said in await shared.refused(order)  # type: ignore[arg-type]


# ---------------------------------------------------------------------------------------------------------- link faults


async def test_a_partition_is_enforced_at_every_node_when_the_call_returns(shared: Machine) -> None:
    await shared.heal_all()
    ids = {node.name: node.id for node in shared.manifest.nodes}
    assert await shared.command(CutLinks((("n1",), ("n2", "n3")), for_s=60.0)) == "partition n1 / n2 n3"
    assert {fault["peer_id"] for fault in shared.recorded("n1", "links.json")} == {ids["n2"], ids["n3"]}
    (fault,) = shared.recorded("n2", "links.json")
    assert (fault["peer_id"], fault["cut_out"], fault["cut_in"]) == (ids["n1"], True, True)
    assert fault["until"] is not None
    report = await shared.report()
    assert set(report.links) == set(ids.values())
    assert await shared.command(Undo()) == "undone: partition n1 / n2 n3"
    assert shared.recorded("n1", "links.json") == shared.recorded("n2", "links.json") == []


async def test_a_starting_node_has_its_faults_before_its_port_is_open(shared: Machine) -> None:
    await shared.heal_all()
    await shared.command(PowerNode("n1", "kill"))
    await shared.command(SetLink("n1", "n2", delay_ms=50.0))
    await shared.command(PowerNode("n1", "start"))
    await shared.until_power("running", "n1")
    (fault,) = shared.recorded("n1", "handover.json")["faults"]
    assert fault["delay_ms"] == 50.0
    assert shared.recorded("n1", "links.json") is None


async def test_a_resumed_node_receives_the_faults_that_it_missed(shared: Machine) -> None:
    await shared.heal_all()
    await shared.command(PowerNode("n2", "pause"))
    await shared.command(SetLink("n1", "n2", cut=True))
    assert not shared.recorded("n2", "links.json")
    await shared.command(PowerNode("n2", "resume"))
    await until(lambda: shared.recorded("n2", "links.json"), "n2 is told")


# ------------------------------------------------------------------------------------------- permissions and robustness


async def test_an_observer_can_read_the_report_but_not_kill_a_node(shared: Machine) -> None:
    await shared.heal_all()
    assert (await shared.ask(GetHost(), role="observer")) is not None
    with pytest.raises(BaseExceptionGroup) as refused:
        await shared.ask(PowerNode("n1", "kill"), role="observer")
    assert refused.group_contains(CallRefused, match="may not make the call PowerNode")
    with pytest.raises(BaseExceptionGroup) as refused:
        await shared.ask(GetStatus())
    assert refused.group_contains(CallRefused, match="must be sent to a node")


async def test_the_host_refuses_invalid_data_and_keeps_serving(shared: Machine) -> None:
    await shared.heal_all()
    info = running_host(shared.layout.directory)
    assert info is not None
    host, _, port = info.address.rpartition(":")
    stream = await trio.open_tcp_stream(host, int(port))
    await stream.send_all(b"GET / HTTP/1.0\r\n\r\n" * 100)
    await stream.aclose()
    assert len((await shared.report()).nodes) == 3
    await until(lambda: "refused" in shared.layout.host_log.read_text(), "it is logged")


async def test_the_processes_file_lists_the_running_nodes(shared: Machine) -> None:
    await shared.heal_all()
    said = json.loads(shared.layout.processes.read_text())
    running = {node.node_id: node.pid for node in (await shared.report()).nodes}
    assert {id: name["pid"] for id, name in said.items()} == running


async def test_faults_are_events_with_an_actor(shared: Machine) -> None:
    await shared.heal_all()
    found: list[Event] = []
    await shared.command(CutLinks((("n1",),)))
    await shared.command(Undo())
    async with shared.calling() as caller, caller.stream(Observe(after_seq=-1)) as events:
        with trio.fail_after(PATIENCE_S):
            async for event in events:
                assert isinstance(event, Event)
                found.append(event)
                if event.text == "healed partition n1 / n2 n3":
                    break
    begun, ended = [event for event in found if event.kind == "fault"][-2:]
    assert (begun.node, begun.kind, begun.text) == ("you", "fault", "partition n1 / n2 n3")
    assert (begun.data["action"], begun.data["kind"], begun.data["nodes"]) == ("begin", "partition", ["n1", "n2", "n3"])
    assert (ended.text, ended.data["action"]) == ("healed partition n1 / n2 n3", "end")


async def test_nodes_keep_running_while_the_host_is_suspended(shared: Machine) -> None:
    await shared.heal_all()
    info = running_host(shared.layout.directory)
    assert info is not None
    pids = [node.pid for node in (await shared.report()).nodes]
    os.kill(info.pid, signal.SIGSTOP)
    try:
        os.kill(pids[0], signal.SIGKILL)
        await until(lambda: not alive(pids[0]), "n1 is dead")
        assert all(alive(pid) for pid in pids[1:])
    finally:
        os.kill(info.pid, signal.SIGCONT)
    await shared.until_power("exited", "n1")
    assert (await shared.node("n1")).text == "killed by SIGKILL"
