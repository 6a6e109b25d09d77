"""The header, the keys and the dialogs while faults are active."""

from itertools import combinations

import attrs
import pytest

from swarmtui.console.actions.risk import predict
from swarmtui.console.keys.commands import Invocation, KeyTarget, NotApplicable, describe_partition_side, invocation_for
from swarmtui.console.model.observations import HostSeen
from swarmtui.console.panes.bars.badge import health_badge
from swarmtui.console.panes.bars.status_line import StatusLine
from swarmtui.console.view import View
from swarmtui.host.faults import FaultTable
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.objects.specs import RestartPolicy
from swarmtui.objects.states import RestartCondition, TaskState
from tests.console.support.driver import lines_after
from tests.console.support.scenes import project_header
from tests.console.support.service_faults import CUT, SLOW, inject


def pause(cluster, name: str, *, paused: bool = True) -> str:
    task = next(task for task in cluster.tasks.values() if task.name == name)
    status = attrs.evolve(task.status, paused_at=cluster.now if paused else 0.0)
    cluster.tasks[task.id] = attrs.evolve(task, status=status)
    cluster.emit_records()
    return task.id


@pytest.mark.parametrize(
    ("add", "badge"),
    [
        (lambda table, now: table, (" ● HEALTHY ", "good-fill")),
        (lambda table, now: table.add_power_fault(FaultKind.KILL, "n7", now), (" ✗ n7 KILLED ", "warn-fill")),
        (lambda table, now: table.add_traffic_fault(CUT, now), (" ╳ LINK CUT ", "warn-fill")),
        (lambda table, now: table.add_traffic_fault(SLOW, now), (" ~ BAD LINK ", "warn-fill")),
        (lambda table, now: table.partition([["n7"]], now), (" ╳ PARTITIONED ", "warn-fill")),
        (lambda table, now: table.with_pace(5, now), (" ~ SLOW MOTION ", "warn-fill")),
        (lambda table, now: table.with_pace(5, now).cut("n6", "n7", now), (" ╳ 2 FAULTS ", "warn-fill")),
    ],
)
def test_the_badge_is_green_only_without_faults(observed, add, badge) -> None:
    cluster = observed.cluster
    cluster.faults = list(add(FaultTable(tuple(cluster.nodes)), cluster.now).reports())
    cluster.emit_host_report()
    assert health_badge(observed.snapshot()) == badge


def test_the_header_lists_a_paused_task_and_a_cut_between_services(observed) -> None:
    inject(observed.cluster, CUT)
    observed.cluster.step(1.0)
    pause(observed.cluster, "ticker.1")
    assert "‖ ticker PAUSED   ticker.1 paused, no link between web and ticker" in project_header(observed)


def test_the_header_s_text_never_touches_a_filled_label(observed) -> None:
    inject(observed.cluster, CUT)
    model = observed.model
    view = View(observed.snapshot(), model.log, (), model.output, observed.now, is_earlier_page=True)
    for width in range(60, 130):
        *before, label = StatusLine().draw(view, width, 1)[0]
        assert "PAST" in label[0]
        assert "".join(text for text, _ in before).endswith(" "), width


def test_p_pauses_and_resumes_a_task_or_its_service_and_heal_says_that_it_does_not(observed) -> None:
    task_id = pause(observed.cluster, "web.2")
    targets = KeyTarget("task", "web.2", task_id), KeyTarget("service", "web")
    snapshot = observed.snapshot()
    assert [invocation_for("pause", one, snapshot).words for one in targets] == [("resume", "web.2"), ("resume", "web")]
    assert (snapshot.service("web").running, snapshot.service("web").text) == (4, "1 of 5 paused")
    advice = NotApplicable("web.2 stays paused; resume it with: swarmtui resume web.2")
    assert invocation_for("heal", None, snapshot) == invocation_for("undo", None, snapshot) == advice
    pause(observed.cluster, "web.2", paused=False)
    snapshot = observed.snapshot()
    assert [invocation_for("pause", one, snapshot).words for one in targets] == [("pause", "web.2"), ("pause", "web")]
    assert snapshot.faults == ()


def test_heal_names_a_killed_service_that_stays_down(observed) -> None:
    cluster = observed.cluster
    task = next(task for task in cluster.tasks.values() if task.name == "web.2")
    status = attrs.evolve(task.status, state=TaskState.FAILED, ended_by_user=True)
    spec = attrs.evolve(task.spec, restart_policy=RestartPolicy(condition=RestartCondition.NONE))
    web = next(service for service in cluster.services if service.name == "web")
    unrestarted = attrs.evolve(web, spec=attrs.evolve(web.spec, task_template=spec))
    cluster.services = tuple(unrestarted if service is web else service for service in cluster.services)
    cluster.tasks[task.id] = attrs.evolve(task, spec=spec, status=status, desired_state=TaskState.SHUTDOWN)
    cluster.emit_records()
    advice = NotApplicable("web was killed and is still down; start it with: swarmtui start web")
    assert invocation_for("heal", None, observed.snapshot()) == advice


def test_a_paused_task_that_died_with_its_node_is_no_fault(observed) -> None:
    node = observed.snapshot().task(pause(observed.cluster, "web.2")).node
    observed.cluster.apply_command("kill", node)
    assert [fault.text for fault in observed.snapshot().faults] == [f"{node} killed"]


@pytest.mark.slow
def test_the_key_bar_says_how_to_resume(ui) -> None:
    async def scene(app, cluster, pilot):
        pause(cluster, "web.2")
        *above, key_bar = await lines_after(app, cluster, pilot)
        assert key_bar.startswith(" : resume web.2 ")
        assert not [line for line in above if "press P" in line]
        await pilot.press("2", "end")
        assert (await lines_after(app, cluster, pilot))[-1].startswith(" P resume web ")

    ui(scene)


@pytest.mark.parametrize("earlier", [(), ("partition", "n2"), ("partition", "n2", "n3"), ("kill", "n4")])
def test_the_partition_dialog_agrees_with_the_confirmation(observed, earlier) -> None:
    if earlier:
        observed.cluster.apply_command(*earlier)
    snapshot = observed.snapshot()
    usable = {node.name for node in snapshot.managers} - set(earlier)
    for side in (side for size in (1, 2, 3) for side in combinations([node.name for node in snapshot.managers], size)):
        rest = [node.name for node in snapshot.nodes if node.name not in side]
        promises = any("writes continue" in describe_partition_side(one, snapshot) for one in (side, rest))
        effect = predict(Invocation(("partition", *side)), observed.model, snapshot).effect
        assert promises == (not effect.loses_quorum) == any(len(usable & set(one)) >= 3 for one in (side, rest))


def header(observed, width: int) -> str:
    view = View(observed.snapshot(), observed.model.log, (), observed.model.output, observed.now)
    return "".join(text for text, _ in StatusLine().draw(view, width, 1)[0])


def spoil_links(observed, node: str, **settings) -> None:
    """Report a link fault between `node` and each other manager, which no node has noticed yet."""
    cluster, table = observed.cluster, FaultTable(tuple(observed.cluster.nodes))
    for peer in (one.name for one in cluster.managers if one.name != node):
        table = table.add_delay_and_loss(node, peer, cluster.now, **settings)
    links = table.link_faults_by_node({name: one.id for name, one in cluster.nodes.items()})
    cluster.emit(HostSeen(attrs.evolve(observed.model.host.report, faults=table.reports(), links=links)))


@pytest.mark.parametrize(
    ("settings", "writes"),
    [({"loss": 1.0}, "stopped"), ({"loss": 1.0, "one_way": True}, "stopped"), ({"loss": 0.5}, "work")],
)
def test_a_leader_whose_links_lose_every_message_takes_no_writes(observed, settings, writes) -> None:
    spoil_links(observed, "n1", **settings)
    assert f"writes {writes}" in header(observed, 300)


def test_a_worker_is_not_cut_off_by_loss_because_its_calls_are_sent_again(observed) -> None:
    spoil_links(observed, "n7", loss=1.0)
    assert not observed.snapshot().node("n7").cut_off


@pytest.mark.parametrize("width", [80, 110, 140])
def test_several_faults_leave_room_for_the_leader_and_writes_in_the_header(observed, width) -> None:
    spoil_links(observed, "n1", delay_ms=1000)
    assert "n1 leads term 7 · writes work" in header(observed, width)
