"""The chart and "What happened" show what the users of a published port saw."""

import asyncio

import attrs
import pytest

from swarmtui.console.drawing.connection_graph import connection_legend, connection_row
from swarmtui.console.drawing.ink import to_ascii
from swarmtui.console.model.connection_history import ConnectionTotals
from swarmtui.console.model.dirty_flags import DirtyFlags
from swarmtui.console.model.happened.costs import describe_cost
from swarmtui.console.model.observations import ConnectionsSeen, EventSeen, RecordsSeen
from swarmtui.console.panes.happened.what_happened import WhatHappenedPane
from swarmtui.console.view import View
from swarmtui.objects.events import Event
from swarmtui.objects.events.data import TaskSignal
from swarmtui.objects.records import Service, UpdateStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.states import UpdateState
from swarmtui.wire.host_calls import ConnectionCounts, PortCount
from swarmtui.wire.node_calls import RecordsChanged
from tests.console.support.driver import lines_after
from tests.console.support.fake_cluster import ScriptedCluster
from tests.console.support.scenes import scripted
from tests.console.support.screen_helpers import costs_of

SERVED = PortCount(8080, "web", {"t1": 3})


def pass_seconds(cluster: ScriptedCluster, seconds: int, *ports: PortCount) -> None:
    for _ in range(seconds):
        cluster.step(0.8, writes=1)
        cluster.emit(ConnectionsSeen(ConnectionCounts(cluster.now, ports)))
        cluster.step(0.2)


def lose_quorum(cluster: ScriptedCluster) -> None:
    """Kill three managers, the last of which is n5, and go on to the next full second."""
    cluster.apply_command("kill", "n3", "n4", "n5")
    cluster.step(-cluster.now % 1)


def plain(spans) -> str:
    return "".join(text for text, _ in spans)


@pytest.mark.parametrize(
    ("connections", "text"),
    [
        (ConnectionTotals(accepted=41), "41 connections, none failed"),
        (ConnectionTotals(accepted=1, waited=1, longest_wait_s=2), "1 connection, none failed, 1 waited up to 2.0 s"),
        (ConnectionTotals(accepted=4, failed=2), "6 connections, 2 failed"),
        (ConnectionTotals(accepted=4, waiting=2), "6 connections, 2 kept waiting"),
        (ConnectionTotals(accepted=4, broken=1), "4 connections, 1 open connection broke"),
        (ConnectionTotals(broken=3), "3 open connections broke"),
        (ConnectionTotals(accepted=9, closed_s=1.5), "port closed for 1.5 s"),
        (
            ConnectionTotals(failed=1, closed_s=5, is_closed=True),
            "port closed for 5.0 s so far, at least 1 connection failed",
        ),
    ],
)
def test_a_cost_says_none_failed_only_if_every_connection_was_served(connections: ConnectionTotals, text: str) -> None:
    assert describe_cost(connections) == text


def test_each_outcome_has_its_own_symbol_also_in_ascii() -> None:
    outcomes = [
        ConnectionTotals(accepted=6),
        ConnectionTotals(accepted=6, to_old=6),
        ConnectionTotals(accepted=6, to_old=3, to_new=3),
        ConnectionTotals(accepted=6, to_new=6),
        ConnectionTotals(accepted=6, waited=1),
        ConnectionTotals(accepted=6, failed=1),
        ConnectionTotals(accepted=6, closed_s=0.5),
    ]
    row = plain(connection_row([None, {}, *({"web": outcome} for outcome in outcomes)], 9))
    assert row == "·_▇░▒▓◐✗╳"
    assert len(set(to_ascii(row))) == len(row)


def test_one_closed_port_does_not_hide_that_another_is_served() -> None:
    second = {"web": ConnectionTotals(accepted=6), "api": ConnectionTotals(closed_s=1.0)}
    assert connection_row([second], 1) == (("▇", "bad"),)
    assert plain(connection_legend([second])) == "port closed: api"


def test_the_cost_of_an_outage_grows_while_it_lasts_and_then_stays(observed) -> None:
    cluster = observed.cluster
    pass_seconds(cluster, 5, SERVED)
    lose_quorum(cluster)
    pass_seconds(cluster, 100, SERVED)
    assert costs_of(observed.snapshot(), "n5") == ["web: 300 connections, none failed"]
    cluster.apply_command("start", "n3", "n4", "n5")
    cluster.elect(cluster.managers)
    pass_seconds(cluster, 5, SERVED)
    final = costs_of(observed.snapshot(), "n5 killed")
    pass_seconds(cluster, 5, PortCount(8080, "web", failed=3))
    assert costs_of(observed.snapshot(), "n5 killed") == final
    assert final[0].endswith("none failed")
    assert costs_of(observed.snapshot(), "n3 n4 n5 started") == []


def test_a_cost_lasts_as_long_as_the_trouble_and_ends_with_the_next_fault(observed) -> None:
    cluster = observed.cluster
    cluster.apply_command("kill", "n6")
    pass_seconds(cluster, 20, PortCount(8080, "web", failed=1))
    cluster.apply_command("kill", "n7")
    pass_seconds(cluster, 10, PortCount(8080, "web", failed=2))
    assert costs_of(observed.snapshot(), "n6") == ["web: 20 connections, 20 failed"]
    assert costs_of(observed.snapshot(), "n7") == ["web: 20 connections, 20 failed"]


def test_a_port_that_was_closed_before_is_not_blamed_on_a_fault(observed) -> None:
    closed = PortCount(9090, "api", closed_s=1.0, is_closed=True)
    observed.cluster.apply_command("kill", "n3", "n4")
    pass_seconds(observed.cluster, 3, SERVED, closed)
    observed.cluster.apply_command("kill", "n5")
    pass_seconds(observed.cluster, 3, SERVED, closed)
    assert costs_of(observed.snapshot(), "n5") == ["web: 9 connections, none failed"]


def test_a_closed_port_stays_with_its_fault_until_it_opens(observed) -> None:
    cluster = observed.cluster
    closed = PortCount(9090, "api", closed_s=1.0, is_closed=True)
    cluster.apply_command("kill", "n6")
    pass_seconds(cluster, 3, SERVED, closed)
    cluster.apply_command("kill", "n7")
    pass_seconds(cluster, 4, SERVED, closed)
    assert costs_of(observed.snapshot(), "n6") == [
        "api: port closed for 7.0 s so far",
        "web: 9 connections, none failed",
    ]
    pass_seconds(cluster, 1, SERVED, PortCount(9090, "api", closed_s=0.5))
    assert costs_of(observed.snapshot(), "n6")[0] == "api: port closed for 7.5 s"


def test_the_cost_of_a_paused_update_grows_while_it_is_paused(observed) -> None:
    cluster = observed.cluster
    web = next(service for service in observed.model.records.records_of(Service) if service.name == "web")

    def set_update(state: UpdateState) -> None:
        status = UpdateStatus(state, cluster.now, tasks="new")
        changed = attrs.evolve(web, update_status=status, updated_at=cluster.now)
        cluster.emit(RecordsSeen("n1", RecordsChanged(observed.model.records.index + 1, False, (changed,))))

    set_update(UpdateState.UPDATING)
    pass_seconds(cluster, 1, SERVED)
    set_update(UpdateState.PAUSED)
    pass_seconds(cluster, 19, SERVED)
    assert costs_of(observed.snapshot(), "web update") == ["web: 60 connections, none failed"]
    set_update(UpdateState.ROLLBACK_STARTED)
    pass_seconds(cluster, 10, SERVED)
    assert costs_of(observed.snapshot(), "web update") == ["web: 60 connections, none failed"]
    assert observed.snapshot().banner.parts[1:] == ("web: 30 connections, none failed",)


@pytest.mark.parametrize(
    ("port", "cost", "ink"),
    [
        (SERVED, "web: 6 connections, none failed", ""),
        (PortCount(8080, "web", failed=3), "web: 6 connections, 6 failed", "warn"),
    ],
)
def test_only_connections_that_failed_are_drawn_as_a_warning(observed, port: PortCount, cost: str, ink: str) -> None:
    signal = TaskSignal(task="web.1", signal="kill")
    observed.cluster.emit(
        EventSeen(Event(observed.now, "you", 1, "fault", "kill web.1", object="t1", data=signal.as_dict()))
    )
    pass_seconds(observed.cluster, 2, port)
    view = View(observed.snapshot(), observed.model.log, (), observed.model.output, observed.now)
    assert (cost, ink) in [span for row in WhatHappenedPane().draw(view, 100, 6) for span in row]


def test_a_stop_during_a_fault_is_not_blamed_on_it(observed) -> None:
    cluster = observed.cluster
    cluster.apply_command("kill", "n6")
    pass_seconds(cluster, 3, PortCount(8080, "web", failed=1))
    web = next(service for service in observed.model.records.records_of(Service) if service.name == "web")
    stopped = attrs.evolve(web, run_state=RunState.STOPPED)
    cluster.emit(RecordsSeen("n1", RecordsChanged(observed.model.records.index + 1, False, (stopped,))))
    pass_seconds(cluster, 3, PortCount(8080, "web", closed_s=1.0))
    assert costs_of(observed.snapshot(), "n6") == ["web: 3 connections, 3 failed"]


def test_a_repeated_report_is_counted_once(observed) -> None:
    cluster = observed.cluster
    lose_quorum(cluster)
    cluster.step(1.0)
    for _ in range(2):
        cluster.emit(ConnectionsSeen(ConnectionCounts(cluster.now, (SERVED,))))
    cluster.step(1.0)
    assert costs_of(observed.snapshot(), "n5") == ["web: 3 connections, none failed"]


def test_without_traffic_there_is_no_row_and_no_cost(observed) -> None:
    pass_seconds(observed.cluster, 2, SERVED)
    assert observed.snapshot().has_connections
    observed.cluster.step(62)
    observed.cluster.apply_command("kill", "n1")
    observed.cluster.step(5)
    assert not observed.snapshot().has_connections
    assert costs_of(observed.snapshot(), "n1") == []


@pytest.mark.parametrize("width", [58, 78, 118])
def test_failed_connections_are_left_out_last(observed, width: int) -> None:
    lose_quorum(observed.cluster)
    closed = PortCount(8080, "web", failed=2, broken=1, closed_s=1.0, is_closed=True)
    pass_seconds(observed.cluster, 3, PortCount(8081, "api", {"t2": 3}), closed)
    view = View(observed.snapshot(), observed.model.log, (), observed.model.output, observed.now)
    for room in range(1, 8):
        rows = [plain(row) for row in WhatHappenedPane().rows(view, width, room)]
        assert len(rows) <= room
        assert "web: port closed" in " ".join(rows)


def test_connection_counts_cause_no_extra_repaint() -> None:
    news = DirtyFlags()
    news.add(ConnectionsSeen(ConnectionCounts(1.8, (SERVED,))), 1.8)
    assert not news.anything_else


@pytest.mark.slow
@pytest.mark.parametrize("size", [(80, 24), (100, 30), (120, 30), (120, 36), (160, 48)])
def test_the_chart_shows_writes_stopping_and_connections_continuing_without_a_quorum(size: tuple[int, int]) -> None:
    app, cluster = scripted()

    async def watch() -> list[str]:
        async with app.run_test(size=size) as pilot:
            await cluster.wait_until_started()
            cluster.open()
            pass_seconds(cluster, 5, SERVED)
            lose_quorum(cluster)
            pass_seconds(cluster, 6, SERVED)
            return await lines_after(app, cluster, pilot, 0)

    lines = asyncio.run(watch())
    writes = next(line for line in lines if "╳ stopped" in line)
    connections = lines[lines.index(writes) + 1]
    assert "3/s served" in connections
    last_seconds = slice(writes.index(" 0/s") - 5, writes.index(" 0/s"))
    assert (writes[last_seconds], connections[last_seconds]) == ("╳" * 5, "▇" * 5)
    assert any("web: 18 connections, none failed" in line for line in lines)
