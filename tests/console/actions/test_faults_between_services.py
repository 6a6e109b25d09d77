"""Network faults between services and tasks: the key, the marks and the warnings."""

import re

import pytest

from swarmtui.console.modals.partition import Partition
from swarmtui.console.modals.text import TextPage
from swarmtui.host.faults import FaultTable
from swarmtui.objects.faults.traffic import End, EndKind, TrafficRule
from swarmtui.wire.host_calls import Bypass
from tests.console.support.cards import task_line
from tests.console.support.driver import lines_after, on_cluster, settle, shown, wait_for_dialog
from tests.console.support.service_faults import CUT, SLOW, WEB_2, inject

ALL_WEB = [f"web.{slot}" for slot in range(1, 6)]


def marks(observed) -> dict[str, str]:
    snapshot = observed.snapshot()
    return {task.name: word for task in snapshot.tasks if (word := snapshot.traffic_summary([task]))}


@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        ([CUT], dict.fromkeys([*ALL_WEB, "ticker.1"], "cut")),
        ([SLOW], {"web.2": "+100ms", "flaky.1": "+100ms"}),
        ([CUT, SLOW], {**dict.fromkeys([*ALL_WEB, "ticker.1"], "cut"), "flaky.1": "+100ms"}),
        ([TrafficRule(((WEB_2,), ()), has_rest=True)], {"web.2": "cut"}),
        ([TrafficRule(((End(EndKind.SERVICE, "agent", "n3"),), ()), has_rest=True)], {"agent.n3": "cut"}),
    ],
)
def test_the_tasks_that_a_fault_names_are_marked_and_the_cluster_is_not(observed, rules, expected) -> None:
    inject(observed.cluster, *rules)
    assert marks(observed) == expected
    (text, *_), snapshot = (fault.text for fault in observed.cluster.faults), observed.snapshot()
    assert len(snapshot.sides) == 1
    assert [row.steps for row in (*snapshot.earlier_banners, snapshot.banner)] == [()] * len(rules)
    observed.cluster.step(1)
    inject(observed.cluster)
    snapshot = observed.snapshot()
    assert marks(observed) == {}
    assert {text, f"healed {text}"} <= {row.cause for row in (*snapshot.earlier_banners, snapshot.banner)}


def test_a_partition_of_nodes_marks_the_tasks_on_its_smaller_side(observed) -> None:
    cluster = observed.cluster
    cluster.faults = list(FaultTable(tuple(cluster.nodes)).partition([["n2"]], cluster.now).reports())
    cluster.emit_host_report()
    assert marks(observed) == {task.name: "cut" for task in observed.snapshot().node("n2").tasks} != {}


@pytest.mark.slow
def test_x_cuts_off_a_service_or_some_tasks(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.apply_command = lambda *words: None
        for keys in (("2", "end", "X", "enter"), ("3", "end", "X", "left", "space", "enter")):
            await pilot.press(*keys[:3])
            await wait_for_dialog(app, pilot, Partition)
            await pilot.press(*keys[3:])
            await settle(app, pilot)
        assert cluster.ran == [("partition", "service/web"), ("partition", "task/web.4", "task/web.5")]

    ui(scene)


@pytest.mark.slow
def test_cards_services_and_tasks_show_the_fault(ui) -> None:
    async def scene(app, cluster, pilot):
        inject(cluster, SLOW)
        await pilot.press("3", "end")
        await lines_after(app, cluster, pilot)
        snapshot = app.state.live_snapshot()
        assert task_line(snapshot, "n2") == "● web.2 +100ms ● agent"
        assert re.search(r"web .* 1 of 5 \+100ms", shown(app))
        assert re.search(r"web\.2 .* \+100ms", shown(app))
        assert "~ link web.2 flaky delay=100ms" in shown(app)

    ui(scene, size=(160, 48))


@pytest.mark.parametrize("managers", [1, 5])
def test_a_bypass_is_named_with_its_remedy_at_80x24(managers: int) -> None:
    bypasses = tuple(Bypass(f"web.{slot}", "ticker.1", 6302, 6202) for slot in range(1, 6))

    async def scene(app, cluster, pilot):
        inject(cluster, CUT, held=2, bypasses=bypasses)
        text = " ".join(" ".join(await lines_after(app, cluster, pilot)).replace("│", "").split())
        assert re.search(r"╳ cut web ticker; 2 connections held; \+\d warnings \(enter\)", text)
        assert bypasses[0].text in text
        assert managers > 1 or re.search(r"● web +cut", text)
        await pilot.press("enter")
        await wait_for_dialog(app, pilot, TextPage)
        assert shown(app).count("warning") >= len(bypasses)

    on_cluster(scene, managers, 0)
