"""The first screen answers a newcomer's questions: who leads, do writes work, what is broken, what runs where, which
key.
"""

import re

import attrs
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.console.arrangement import NODES, PaneNeeds, arrange
from swarmtui.console.layouts import EVENTS, OUTPUT, PANES, ScreenLayout
from swarmtui.console.modals.text import TextPage
from swarmtui.console.model.event_buffer import merge_repeats
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.observations import MarkSeen, NodeLost, TaskUsage, UsageSeen
from swarmtui.console.model.row_filter import RowFilter
from swarmtui.console.panes.nodes.node_cards import build_card
from swarmtui.console.panes.raft_log.log_figure import log_figure
from swarmtui.console.view import View
from swarmtui.objects.events import Event
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import FaultReport, Power
from tests.console.support.cards import card_rows, task_line
from tests.console.support.driver import lines_after, on_cluster, resize, settle, shown, wait_for_dialog
from tests.console.support.raft_rules import forbidden_statements, frame_of
from tests.console.support.scenes import troubled


@pytest.mark.slow
def test_80x24_shows_the_leader_the_tasks_the_log_and_the_first_key(ui) -> None:
    async def scene(app, cluster, pilot):
        lines = await lines_after(app, cluster, pilot)
        assert "n1 leads term 7 · writes work · 5 of 5 managers up" in lines[0]
        assert lines[3].count("follower") == 4
        assert not lines[1].strip()
        assert (lines[5].count("● web."), lines[7].count("● agent")) == (5, 5)
        assert sum("[7] [7] [7]" in line for line in lines) == 5
        assert "press K to kill the leader" in shown(app)
        assert [ink for _, ink in app.main_screen.key_bar._lines[0]].count("key") == 8
        await pilot.press("K")
        lines = await lines_after(app, cluster, pilot)
        assert "Try it" not in shown(app)
        assert "◐ DEGRADED" in lines[0]
        assert "won 4 votes" in shown(app)
        assert lines[9].count("voted") == 3
        assert lines[-1].split()[:5] == ["H", "heal", "all", "R", "start"]
        await resize(pilot, 160, 48)
        await settle(app, pilot)
        assert "╳ last gap 96 ms" in shown(app)

    ui(scene)


@pytest.mark.slow
def test_a_partition_shows_a_divider_and_the_index_where_the_logs_diverge(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.apply_command("partition", "n1", "n4")
        lines = await lines_after(app, cluster, pilot, 40)
        assert re.findall(r"n\d|╳", lines[2]) == ["n2", "n3", "n5", "╳", "n1", "n4"]
        assert re.search(r"n1 .*\[7\] !7! !7! .* ! conflicts", shown(app))

    ui(scene)


@pytest.mark.slow
def test_a_node_that_catches_up_does_not_scroll_the_log_back(ui) -> None:
    async def scene(app, cluster, pilot):
        await lines_after(app, cluster, pilot)
        cluster.apply_command("kill", "n5")
        await lines_after(app, cluster, pilot, 20)
        newest = cluster.leader.last
        cluster.fetch_log = lambda *_: None  # n5 gets the entries before the console can fetch them
        cluster.apply_command("start", "n5")
        cluster.step(0.1)
        await settle(app, pilot)
        assert f"newest: {newest} " in shown(app)

    ui(scene)


@pytest.mark.slow
def test_panes_that_a_wider_window_reveals_are_current(ui) -> None:
    async def scene(app, cluster, pilot):
        await resize(pilot, 80, 24)
        cluster.scale("web", 9)
        cluster.emit_records()
        await lines_after(app, cluster, pilot)
        await resize(pilot, 160, 48)
        await pilot.pause()
        assert re.search(r"web +5/9", shown(app))

    ui(scene, size=(160, 48))


@pytest.mark.slow
def test_a_service_in_trouble_is_shown_once_beside_a_fault_at_80x24(ui) -> None:
    async def scene(app, cluster, pilot):
        await troubled(app, cluster, pilot)
        await lines_after(app, cluster, pilot)
        assert "n5 paused → " in shown(app)
        assert shown(app).count("constraints not satisfied") == 1
        assert re.search("waiting +web.6 no node fits", shown(app))
        await pilot.press("v")  # this layout has no row for waiting tasks
        assert "✗ web: no node fits" in "".join(await lines_after(app, cluster, pilot))

    ui(scene)


@pytest.mark.slow
def test_earlier_faults_stay_in_the_timeline_of_a_large_screen(ui) -> None:
    async def scene(app, cluster, pilot):
        for order in (("kill", "n1"), ("heal",), ("pause", "n5")):
            cluster.apply_command(*order)
            await lines_after(app, cluster, pilot)
        assert re.findall(r"│ \d\d:\d\d:\d\d  (n\d \w+)", shown(app)) == ["n5 paused", "n1 started", "n1 killed"]
        assert all(title in shown(app) for title in ("Writes", "Services", "Events"))

    ui(scene, size=(160, 48))


@pytest.mark.slow
def test_one_manager_shows_no_raft_until_asked_and_a_crash_once() -> None:
    async def scene(app, cluster, pilot):
        cluster.end_without_restart("ticker", TaskState.FAILED, "task: non-zero exit (1): KeyError: 'SMTP_HOST'", 1)
        cluster.emit_records()
        lines = await lines_after(app, cluster, pilot)
        assert not re.search(r"(?i)leader|leads|term|needed|writes|quorum|n1", shown(app))
        assert "ticker failed: exit 1: KeyError: 'SMTP_HOST'" in lines[0]
        assert shown(app).count("KeyError") == 1
        assert re.search(r"● web +:8080", shown(app))
        assert app.main_screen.output_view.window >= 18
        await pilot.press("v")
        assert "n1 leads term 7" in (await lines_after(app, cluster, pilot))[0]

    on_cluster(scene, 1, 0)


@pytest.mark.slow
def test_more_than_seven_managers_get_a_table() -> None:
    async def scene(app, cluster, pilot):
        await lines_after(app, cluster, pilot)
        assert re.search(r"▸◆ n1 +LEADER +7 +ready +active +● web.1 ● agent", shown(app))

    on_cluster(scene, 9, 0, (120, 36))


@pytest.mark.slow
def test_colon_describes_commands_before_anything_is_typed(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("colon")
        await settle(app, pilot)
        assert re.search(r"kill +Kill nodes", shown(app))
        await pilot.press(*"service s")
        await settle(app, pilot)
        assert re.search(r"service scale +Scale", shown(app))
        assert "Kill nodes" not in shown(app)
        await pilot.press("escape")
        await settle(app, pilot)
        assert "Commands" not in shown(app)

    ui(scene)


@pytest.mark.slow
def test_help_opens_with_an_introduction_and_ends_with_the_legend(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("question_mark")
        await wait_for_dialog(app, pilot, TextPage)
        assert all(text in shown(app) for text in ("WHAT YOU SEE", "heal all faults", "a node that only runs tasks"))
        assert all(text in app.screen.text for text in ("kill with SIGKILL", "start or restart"))
        assert "[3] committed" in app.screen.text

    ui(scene)


def test_repeated_events_share_a_row_until_the_user_scrolls(ui) -> None:
    async def scene(app, cluster, pilot):
        for number in range(30):
            cluster.event("n4", "election", f"pre-vote asked again ({number} ms)", what="pre-vote asked again")
        await pilot.press("5")
        await settle(app, pilot)
        assert "×30 pre-vote asked again (29 ms)" in shown(app)
        await pilot.press("up")
        assert app.main_screen.event_stream.count == 30

    ui(scene)


def test_a_tasks_events_are_merged_into_its_latest_report() -> None:
    steps = [
        ("n1", "assigned", "a", {"recorded": "assigned"}),
        ("n2", "started", "a", {"state": "running"}),
        ("n1", "recorded as running", "a", {"recorded": "running"}),
        ("n3", "started", "b", {"state": "running"}),
        ("n1", "recorded as orphaned", "b", {"recorded": "orphaned"}),
    ]
    events = [
        Event(at, node, at, "task", text, object=id, data=data) for at, (node, text, id, data) in enumerate(steps)
    ]
    assert merge_repeats(events, 10) == ([events[1], events[4]], {})


def test_cards_label_unknown_and_lost_tasks(observed) -> None:
    cluster = observed.cluster
    cluster.apply_command("partition", "n2")
    cluster.count_down("n2")
    for name in ("n3", "n4", "n1"):
        cluster.apply_command("kill", name)
    snapshot = observed.snapshot()
    words = {node.name: task_line(snapshot, node.name) for node in snapshot.nodes}
    assert re.fullmatch(r"\? web.2 unknown.* \? agent unknown", words["n2"])
    assert re.fullmatch("✗ web.1 lost.* ✗ agent lost", words["n1"])
    assert words["n5"].endswith("● web.5 ● agent")


def test_tasks_on_a_silent_node_are_unknown(observed) -> None:
    observed.cluster.silent.add("n2")
    observed.cluster.step(10.0)
    snapshot = observed.snapshot()
    assert task_line(snapshot, "n2") == "? web.2 unknown ? agent unknown"


def test_a_starting_task_is_not_shown_as_running(observed) -> None:
    observed.cluster.place("flaky", 2, "n2", observed.now, TaskState.READY)
    observed.cluster.emit_records()
    snapshot = observed.snapshot()
    assert task_line(snapshot, "n2") == "◐ flaky.2 starting ● web.2 ● agent"
    assert card_rows(snapshot, "n2", 18, 3) == ["◐ flaky.2 starting", "● web.2", "● agent"]
    assert card_rows(snapshot, "n2", 10) == ["◐ flaky.2", "● web.2 +1"]


def test_a_task_on_a_cut_off_node_still_runs_while_its_process_is_measured(observed) -> None:
    observed.cluster.apply_command("partition", "n2")
    observed.cluster.count_down("n2")
    tasks = observed.snapshot().node("n2").tasks
    assert card_rows(observed.snapshot(), "n2", 22) == ["? web.2 unknown, to n5", "? agent unknown"]
    observed.cluster.emit(UsageSeen(tuple(TaskUsage(task.id, 0.0, 1) for task in tasks)))
    narrow = card_rows(observed.snapshot(), "n2", 11, 5)
    assert narrow == ["● web.2", "still runs", "copy on n5", "● agent", "still runs"]
    assert card_rows(observed.snapshot(), "n2", 30) == ["● web.2 still runs, copy on n5", "● agent still runs"]


def test_a_dead_node_names_its_lost_tasks_after_they_are_replaced(observed) -> None:
    observed.cluster.apply_command("kill", "n2")
    observed.cluster.step(5.0)
    assert observed.snapshot().service("web").running == 5
    assert card_rows(observed.snapshot(), "n2", 19) == ["✗ web.2 lost, to n5", "✗ agent lost"]


def test_a_narrow_card_with_three_tasks_names_two_and_counts_the_third(observed) -> None:
    observed.cluster.place("flaky", 2, "n2", observed.now)
    observed.cluster.emit_records()
    assert card_rows(observed.snapshot(), "n2", 10) == ["● flaky.2", "● web.2 +1"]


def test_a_global_service_names_every_dead_node(observed) -> None:
    for name in ("n1", "n2", "n3"):
        observed.cluster.apply_command("kill", name)
        observed.cluster.step(2.0)
    assert observed.snapshot().service("agent").text == "lost with n1 n2 n3"


def test_a_pre_vote_has_the_same_label_on_every_card_with_cut_off_as_a_note(observed) -> None:
    observed.cluster.apply_command("partition", "n2")
    snapshot = observed.snapshot()
    node = attrs.evolve(snapshot.node("n2"), condition=NodeCondition.PRE_CANDIDATE)
    card = build_card(node, snapshot)
    assert (card.role, card.note) == ("△ pre-vote", ("cut off", "bad"))
    assert build_card(attrs.evolve(node, cut_off=False), snapshot).role == "△ pre-vote"


@pytest.mark.slow
def test_the_keys_always_offer_explain_and_no_drain_of_a_dead_node(ui) -> None:
    async def scene(app, cluster, pilot):
        for order in (("partition", "n4", "n5"), ("kill", "n1")):
            cluster.apply_command(*order)
            keys = (await lines_after(app, cluster, pilot))[-1]
            assert keys.count("e explain") == 1
        assert "R start n1" in keys
        assert "drain" not in keys

    ui(scene)


@pytest.mark.slow
def test_the_write_rate_shown_is_that_of_the_last_bar(ui) -> None:
    async def scene(app, cluster, pilot):
        await lines_after(app, cluster, pilot, 3)
        for writes in (9, 2, 2):
            cluster.step(1.0, writes=writes)
        await settle(app, pilot)
        assert "now 2 per second, peak 9" in shown(app)

    ui(scene, size=(160, 48))


@pytest.mark.parametrize("size", [(80, 24), (160, 48)])
def test_a_procfile_line_shows_its_port(size: tuple[int, int]) -> None:
    async def scene(app, cluster, pilot):
        service = next(service for service in cluster.services if service.name == "ticker")
        template = service.spec.task_template
        program = attrs.evolve(template.container_spec, image="", env=("PORT={{add 4999 .Task.Slot}}",))
        spec = attrs.evolve(service.spec, task_template=attrs.evolve(template, container_spec=program))
        cluster.services = tuple(attrs.evolve(one, spec=spec) if one is service else one for one in cluster.services)
        cluster.emit_records()
        cluster.emit(UsageSeen(tuple(TaskUsage(id, 0.0, 0) for id in cluster.tasks)))
        await lines_after(app, cluster, pilot)
        assert re.search(r"● ticker +:5000", shown(app))
        assert bool(re.search(r"service +state +cpu +memory", shown(app))) == (size[0] == 160)

    on_cluster(scene, 1, 0, size)


def test_tables_are_sorted_by_keys(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("2")
        await settle(app, pilot)
        await pilot.press("greater_than_sign", "greater_than_sign")
        assert [service.name for service in app.main_screen.service_list.services] == [
            "web",
            "ticker",
            "flaky",
            "agent",
        ]
        await pilot.press("less_than_sign", "less_than_sign")
        assert app.main_screen.service_list.sorting.order == ("", False)

    ui(scene)


def test_an_exception_in_a_command_is_reported_as_an_internal_error(ui) -> None:
    async def scene(app, cluster, pilot):
        async def broken(words):
            raise KeyError("n1")

        cluster.run = broken
        await pilot.press("K")
        await settle(app, pilot)
        assert "internal error: KeyError" in next(iter(app._notifications)).message

    ui(scene)


@pytest.mark.parametrize(("order", "cause"), [("abc", "n3 n4 killed"), ("", "n4 killed")])
def test_one_command_is_one_incident_however_long_it_takes(observed, order: str, cause: str) -> None:
    cluster = observed.cluster
    for number, name in enumerate(("n3", "n4"), 1):
        cluster.nodes[name].power = Power.KILLED
        cluster.faults.append(FaultReport(number, "kill", f"kill {name}", cluster.now, None, (name,), order=order))
        cluster.emit_host_report()
        cluster.step(2.0)
    assert observed.snapshot().banner.cause == cause


def test_unreachable_nodes_are_not_drawn_as_missing_a_committed_entry(observed) -> None:
    cluster, model = observed.cluster, observed.model
    for name in ("n3", "n4"):
        cluster.emit(NodeLost(name, "connection closed"))
    for member in cluster.managers[:2]:
        member.log[149], member.commit = 7, 149
        cluster.emit(MarkSeen(member.name, cluster.mark(member)))
    for member in cluster.managers:
        cluster.fetch_log(member.name, 100, 149)
    view = View(observed.snapshot(), model.log, (), model.output, observed.now)
    figure = log_figure(view, 76, 8)
    assert [row.boxes[-1].entry.name for row in figure.rows] == ["COMMITTED"] * 2 + ["UNKNOWN"] * 2 + ["MISSING"]
    assert not list(forbidden_statements(frame_of(view), view.snapshot.voters))


def test_locating_a_hit_gives_up_on_a_slow_pattern() -> None:
    search = RowFilter(r"web|(\w+\s?)+$")
    assert search.match_offset("a" * 60 + "!") == 0
    assert search.problem == "pattern too slow"


@pytest.mark.slow
@given(st.data(), st.sampled_from(ScreenLayout), st.integers(60, 220), st.integers(7, 60), st.sampled_from(PANES))
def test_panes_fill_the_screen_without_overlap(
    data, layout: ScreenLayout, width: int, height: int, active: int
) -> None:
    if layout is ScreenLayout.SWARM:
        active, height = max(2, active), max(14, height)  # this layout has no log and no lesson panel
    needs = PaneNeeds(
        layout=layout,
        width=width,
        height=height,
        active=active,
        lower=active if active in (OUTPUT, EVENTS) else EVENTS,
        is_full=False,
        nodes=range(6, data.draw(st.integers(7, 9))),
        shows_nodes=False,
        is_at_nodes=True,
        managers=data.draw(st.integers(1, 9)),
        lists_entries=data.draw(st.booleans()),
        services=data.draw(st.none() | st.integers(0, 30)),
        program_list_width=25,
        notice=data.draw(st.integers(0, 2)),
    )
    regions = arrange(needs)
    assert {NODES, active} <= regions.keys()
    assert sum(region.area for region in regions.values()) == width * height
    assert not any(one is not other and one.overlaps(other) for one in regions.values() for other in regions.values())


def test_refusals_share_a_row_only_if_the_voter_and_the_reason_are_the_same() -> None:
    refusals = [
        ("n1", "living-leader", {"age_ms": 5}),
        ("n3", "living-leader", {"age_ms": 6}),
        ("n3", "voted", {"vote": "n4"}),
        ("n3", "voted", {"vote": "n5"}),
        ("n1", "living-leader", {"age_ms": 7}),
    ]
    data = [{"what": "vote refused", "by": by, "rule": rule, "operands": more} for by, rule, more in refusals]
    events = [Event(at, "n2", at, "election", f"refused {at}", data=one) for at, one in enumerate(data)]
    rows, repeats = merge_repeats(events, 10)
    assert rows == events[1:]
    assert [repeats[id(row)] for row in rows] == [1, 1, 1, 2]
