"""In few rows, "What happened" keeps what ranks highest: its title, the newest cause, and why an update failed."""

import itertools

import attrs
import pytest

from swarmtui.console.arrangement import HEADER_AND_KEY_ROWS, NODES, WHAT_HAPPENED, PaneNeeds, arrange
from swarmtui.console.layouts import EVENTS, RAFT, ScreenLayout
from swarmtui.console.model.observations import ConnectionsSeen
from swarmtui.console.panes.happened.ranking import Item, Rank, fit_items
from swarmtui.console.panes.happened.what_happened import WhatHappenedPane
from swarmtui.console.view import View
from swarmtui.objects.records import UpdateStatus
from swarmtui.objects.states import UpdateState
from swarmtui.wire.host_calls import ConnectionCounts, PortCount

ERRORS = ["web.1: exit 1: KeyError", "web.1: exit 1: ZeroDivisionError: division by zero in the tax"]
TRAFFIC = [PortCount(8080, "web", {"t1": 3}), PortCount(8080, "web", {"t1": 3}, failed=2)]


def drawn(observed, width: int, height: int) -> list[str]:
    view = View(observed.snapshot(), observed.model.log, (), observed.model.output, observed.now)
    return ["".join(text for text, _ in row) for row in WhatHappenedPane().draw(view, width, height)]


def report_update(cluster, traffic: PortCount, status: UpdateStatus) -> None:
    """Give web this status, and let its port count connections for two seconds."""
    cluster.services = tuple(
        attrs.evolve(service, update_status=status, updated_at=cluster.now) if service.name == "web" else service
        for service in cluster.services
    )
    cluster.emit_records()
    for _ in range(2):
        cluster.step(1.0)
        cluster.emit(ConnectionsSeen(ConnectionCounts(cluster.now, (traffic,))))
    cluster.step(1.0)


@pytest.mark.parametrize("state", [UpdateState.PAUSED, UpdateState.ROLLBACK_STARTED, UpdateState.ROLLBACK_COMPLETED])
@pytest.mark.parametrize(("error", "traffic"), list(itertools.product(ERRORS, TRAFFIC)))
def test_why_an_update_failed_outranks_its_connections(observed, state, error, traffic):
    cluster = observed.cluster
    report_update(cluster, traffic, UpdateStatus(UpdateState.UPDATING, cluster.now, tasks="new"))
    failed = UpdateStatus(state, cluster.now, cluster.now, failure=error, tasks="new")
    if state.is_rollback:
        report_update(cluster, traffic, attrs.evolve(failed, state=UpdateState.ROLLBACK_STARTED))
    report_update(cluster, traffic, failed)
    assert "connections" in " ".join(observed.snapshot().banner.steps)
    for height in range(1, 9):
        text = " ".join(drawn(observed, 80, height))
        assert text.count("web.1: exit 1: ") == 1, height
        assert "paused" in text or "roll" in text
        if height > 1:
            assert error in text


@pytest.mark.parametrize("has_connections", [False, True])
@pytest.mark.parametrize("managers", [3, 5, 6, 7])
def test_at_80x24_the_pane_has_its_title_and_two_rows_below_cards_with_tasks(observed, managers, has_connections):
    cards_with_worker_line = range(6, 10)
    needs = PaneNeeds(
        layout=ScreenLayout.RAFT,
        width=80,
        height=24 - HEADER_AND_KEY_ROWS,
        active=RAFT,
        lower=EVENTS,
        is_full=False,
        nodes=cards_with_worker_line,
        shows_nodes=True,
        is_at_nodes=True,
        managers=managers,
        lists_entries=False,
        services=2,
        program_list_width=25,
        notice=0,
        has_connections=has_connections,
    )
    regions = arrange(needs)
    assert regions[NODES].height > cards_with_worker_line[0]
    observed.cluster.apply_command("kill", "n1")
    observed.cluster.step(3)
    title, headline, step, *_ = drawn(observed, 80, regions[WHAT_HAPPENED].height)
    assert "What happened" in title
    assert "n1 killed → " in headline
    assert "writes stopped" in step


def test_rows_go_to_the_highest_ranks_and_each_item_is_drawn_once():
    draws = []

    def item(name: str, rank: Rank, details_rank: Rank, rows: int, **options) -> Item:
        def draw(room: int):
            draws.append(name)
            return [((name, ""),)] * min(rows, room)

        return Item(rank, details_rank, draw, **options)

    items = [
        item("b", Rank.HEADLINE, Rank.CONSEQUENCES, 2),
        item("f", Rank.FIRST_FAULT, Rank.FAULT_WARNINGS, 2),
        item("e", Rank.HISTORY, Rank.HISTORY_DETAILS, 2, wants_gap=True),
        item("h", Rank.HINT, Rank.HINT, 2, rows_min=2),
    ]
    for room, expected in enumerate(
        ["", "b", "bf", "bff", "bbff", "bbffe", "bbffhh", "bbffehh", "bbff ehh", "bbff eehh", "bbff eehh"]
    ):
        draws.clear()
        assert "".join(row[0][0] if row else " " for row in fit_items(items, room)) == expected
        assert sorted(draws) == sorted(set(expected) - {" "})
