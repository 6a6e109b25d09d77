"""Tasks on the cards: how they fit, how they are selected, and where the Tasks pane opens."""

import re

import attrs
import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.console.drawing.ink import to_ascii
from swarmtui.console.drawing.move_arrows import Arrow, arrow_row
from swarmtui.console.drawing.node_card import CARD_WIDTH_MIN, FOOTER_EDGES, Card, CardStyle, node_card
from swarmtui.console.drawing.task_boxes import Rank, TaskBox, boxes_on_card, boxes_on_line, row_width
from swarmtui.console.facts import ScreenFacts
from swarmtui.console.panes.nodes.node_tasks import why_moved, with_selection
from swarmtui.console.panes.nodes.task_notes import WaitingRows
from swarmtui.console.panes.services.task_list import TaskList
from swarmtui.console.view import View
from swarmtui.objects.causes import why_no_node_fits
from swarmtui.objects.records import TaskStatus, UpdateStatus
from swarmtui.objects.specs import Placement, TaskSpec
from swarmtui.objects.states import TaskCause, TaskState, UpdateState
from tests.console.support.cards import card_rows, row_text
from tests.console.support.driver import lines_after, on_cluster, press, settle, shown
from tests.console.support.screen_helpers import text_of

ARRIVED = TaskBox("db", "db.1", "db", "●", "", Rank.MOVED, ("from n2",), "←n2")


def steady(count: int, service: str = "web") -> tuple[TaskBox, ...]:
    return tuple(TaskBox(str(slot), f"{service}.{slot}", service, "●", "", Rank.STEADY) for slot in range(1, count + 1))


@pytest.mark.parametrize(
    ("count", "rows"),
    [
        (1, ["● web.1", "● db.1", "from n2"]),
        (2, ["● web.1", "● web.2", "● db.1 ←n2"]),
        (3, ["● web.1", "● db.1 ←n2", "● web.2 +1"]),
        (6, ["● db.1", "from n2", "● web×6"]),
        (500, ["● db.1", "from n2", "● web×500"]),
    ],
)
def test_crowded_tasks_are_counted_but_a_moved_task_keeps_its_name(count, rows) -> None:
    assert list(map(row_text, boxes_on_card((*steady(count), ARRIVED), 11, 3).rows)) == rows


@pytest.mark.parametrize(
    ("height", "rows", "more"),
    [(1, ["● db.1 ←n2"], 4), (2, ["● db.1 ←n2", "ticker.1←n2"], 3), (3, ["● db.1 ←n2", "ticker.1←n2", "+3 more"], 0)],
)
def test_a_count_does_not_take_the_row_of_a_moved_task(height, rows, more) -> None:
    second = ARRIVED._replace(id="ticker", name="ticker.1")
    fitted = boxes_on_card((*steady(3, "newsletter"), ARRIVED, second), 11, height)
    assert list(map(row_text, fitted.rows)) == rows
    assert fitted.more == more


@pytest.mark.parametrize(
    ("width", "more", "edge"),
    [
        (11, 2, "╰─+2─ t3 ─╯"),
        (15, 2, "╰─+2─ term 3 ─╯"),
        (15, 120, "╰─ +120 ─ t3 ─╯"),
        (22, 2, "╰─ +2 more ─ term 3 ─╯"),
    ],
)
def test_the_bottom_edge_counts_the_tasks_that_have_no_row(width, more, edge) -> None:
    card = Card("n1", CardStyle.FOLLOWER, "follower", term=3, more_tasks=more)
    assert text_of(node_card(card, width))[-1] == edge


@pytest.mark.parametrize(("height", "rows"), [(1, ["◐ web.1 new"]), (2, ["◐ web.1 new", "starting"])])
def test_a_spare_row_says_that_a_new_task_does_not_run_yet(height, rows) -> None:
    box = TaskBox("t", "web.1", "web", "◐", "", Rank.CHANGED, ("new",), "new", "starting")
    assert list(map(row_text, boxes_on_card((box,), 11, height).rows)) == rows


@st.composite
def mixed_boxes(draw) -> tuple[TaskBox, ...]:
    """Return a few groups of tasks, each of one service, state and rank."""
    services = st.sampled_from(["a", "web", "界" * 9, "long" * 9])
    groups = st.tuples(services, st.sampled_from("●◐✗◎"), st.sampled_from(list(Rank)[1:]), st.integers(1, 20))
    boxes = []
    for service, glyph, rank, count in draw(st.lists(groups, min_size=1, max_size=4)):
        box = ARRIVED._replace(service=service, glyph=glyph, rank=rank)
        slots = range(len(boxes), len(boxes) + count)
        boxes += [box._replace(id=str(slot), name=f"{service}.{slot}") for slot in slots]
    return tuple(boxes)


@pytest.mark.slow
@given(mixed_boxes(), st.integers(9, 24), st.integers(1, 8), st.sampled_from(["", "0"]))
def test_every_task_is_named_or_counted_and_no_mark_stands_alone(boxes, width, height, selected_id) -> None:
    boxes = tuple(with_selection(box, selected_id) for box in boxes)
    for rows, more in (boxes_on_card(boxes, width, height), ([boxes_on_line(boxes, width)], 0)):
        assert len(rows) <= height
        assert max(map(row_width, rows)) <= width
        pieces = [piece for row in rows for piece in row if piece.text.strip()]
        assert all(re.search(r"\w", piece.text) for piece in pieces)
        ids = {piece.task_id for piece in pieces if piece.task_id}
        counts = [int(re.search(r"\d+", piece.text)[0]) for piece in pieces if not piece.task_id]
        assert len(ids) + sum(counts) + more == len(boxes)
        assert {piece.task_id for piece in pieces if "▸" in piece.text} == {selected_id} - {""}


def test_one_arrow_row_points_to_every_destination() -> None:
    arrow = Arrow((0, 12, 16, 28), ("db.1, web.2, web.3", "3 tasks"), "")
    assert text_of([arrow_row(arrow, 30)]) == ["┏━ 3 tasks ━┳━━━┳━━━━━━━━━━━┓"]


@given(st.integers(1, 10**12), st.integers(CARD_WIDTH_MIN, 26))
def test_a_term_is_shown_whole_or_not_at_all(term, width) -> None:
    footer = text_of(node_card(Card("n1", CardStyle.FOLLOWER, "follower", term), width))[-1]
    assert re.findall(r"\d+…?", footer) == [str(term)] * (width >= len(f" t{term} ") + FOOTER_EDGES)


@given(st.integers(1, 9999), st.integers(9, 16), st.sampled_from(["web", "ticker", "long" * 9]))
def test_no_number_on_a_card_is_cut(slot, width, service) -> None:
    box = TaskBox("t", f"{service}.{slot}", service, "↑", "", Rank.MOVED, ("to n12",), "→n12")
    (row,) = boxes_on_card((box,), width, 1).rows
    assert re.findall(r"\d+", row_text(row)) in ([str(slot)], [str(slot), "12"])


def test_each_state_has_its_own_sign_also_in_ascii(observed) -> None:
    cluster = observed.cluster
    cluster.place("web", 6, "n2", cluster.now, TaskState.STARTING)
    sick = cluster.place("web", 7, "n2", cluster.now)
    cluster.tasks[sick.id] = attrs.evolve(sick, status=attrs.evolve(sick.status, cause=TaskCause.CHECK_FAILED))
    leaving = cluster.place("web", 8, "n2", cluster.now)
    cluster.tasks[leaving.id] = attrs.evolve(leaving, desired_state=TaskState.SHUTDOWN)
    cluster.emit_records()
    rows = card_rows(observed.snapshot(), "n2", 20, 5)
    assert rows == ["● web.2", "◐ web.6 starting", "! web.7 unhealthy", "▽ web.8 stopping", "● agent"]
    assert "".join(to_ascii(row[0]) for row in rows) == "*%!_*"


@pytest.mark.parametrize(("variable", "progress", "old"), [("V", "updating 1/5", 4), ("V=1", "updating 5/5", 0)])
def test_an_update_of_a_hidden_value_still_has_old_and_new_tasks(observed, variable, progress, old) -> None:
    cluster = observed.cluster
    web = next(service for service in cluster.services if service.name == "web")
    template = web.spec.task_template
    template = attrs.evolve(template, container_spec=attrs.evolve(template.container_spec, env=(variable,)))
    spec = attrs.evolve(web.spec, task_template=template)
    fourth = next(task for task in cluster.tasks.values() if task.name == "web.4")
    status = UpdateStatus(UpdateState.UPDATING, since=fourth.spec_version)
    cluster.services = (attrs.evolve(web, spec=spec, previous_spec=spec, update_status=status),)
    cluster.emit_records()
    assert observed.snapshot().service("web").text == progress
    assert sum(task.generation == "old" for task in observed.snapshot().tasks) == old


@pytest.mark.parametrize(
    ("reason", "width", "told"),
    [
        ("7 nodes do not satisfy the placement constraints", 80, "no node fits: 7 nodes do not satisfy disk==ssd"),
        ("scheduling constraints not satisfied on 7 nodes", 60, "disk==ssd not satisfied on 7 nodes"),
        ("7 nodes not ready", 80, "no node fits: 7 nodes not ready"),
    ],
)
def test_a_waiting_task_names_its_constraint_if_that_is_the_reason(observed, reason, width, told) -> None:
    snapshot = observed.snapshot()
    task = next(task for task in snapshot.tasks if task.name == "web.1")
    record = attrs.evolve(
        observed.cluster.tasks[task.id],
        spec=TaskSpec(placement=Placement(constraints=("disk==ssd",))),
        status=TaskStatus(TaskState.PENDING, error=f"no suitable node ({reason})"),  # as from Docker
    )
    task = attrs.evolve(task, state=TaskState.PENDING, error=record.status.error, why_no_node=why_no_node_fits(record))
    (row,) = WaitingRows().rows(attrs.evolve(snapshot, tasks=(task,)), "", width, 1)
    assert row_text(row) == f"waiting web.1 {told}"


def test_a_restart_on_the_same_node_shows_on_a_narrow_card(observed) -> None:
    cluster = observed.cluster
    task = cluster.place("web", 6, "n2", cluster.now)
    cluster.tasks[task.id] = attrs.evolve(task, restarts=1)
    cluster.emit_records()
    assert card_rows(observed.snapshot(), "n2", 11, 4) == ["● web.2", "● web.6", "restarted", "● agent"]
    assert card_rows(observed.snapshot(), "n2", 11, 3) == ["● web.2", "● web.6", "● agent"]


def test_a_node_that_is_only_cut_off_is_not_said_to_be_down(observed) -> None:
    observed.cluster.apply_command("partition", "n2")
    observed.cluster.count_down("n2")
    snapshot = observed.snapshot()
    assert [why_moved(move, snapshot) for move in snapshot.moves] == ["n2 is cut off"]


def test_the_task_list_does_not_scroll_when_the_selected_task_ends(observed) -> None:
    def rows() -> list[tuple[str, str]]:
        view = pane.view = View(observed.snapshot(), observed.model.log, (), observed.model.output, observed.now)
        return re.findall(r"(▸?agent.n\d) +n\d +. (\w+)", "\n".join(text_of(pane.draw(view, 100, 6))))

    cluster, pane = observed.cluster, TaskList()
    pane.use_facts(ScreenFacts(current_pane=pane.NUMBER))
    assert rows()[0] == ("▸agent.n1", "running")
    cluster.change(cluster.tasks[pane.choice.object_id], TaskState.FAILED)
    cluster.place("agent", 0, "n1", cluster.now)
    cluster.emit_records()
    assert rows() == rows() == [("agent.n1", "running"), ("▸agent.n1", "failed"), ("agent.n2", "running")]
    pane.action_move(1)
    assert rows() == [("agent.n1", "running"), ("▸agent.n2", "running"), ("agent.n3", "running")]


async def click_on(app, pilot, text: str) -> None:
    y, line = next((y, line) for y, line in enumerate(shown(app).splitlines()) if text in line)
    await pilot.click(offset=(line.index(text), y))
    await settle(app, pilot)


@pytest.mark.slow
def test_a_task_on_a_card_can_be_explained_killed_and_read(ui) -> None:
    async def scene(app, cluster, pilot):
        screen = await press(app, pilot, "right", "down")
        assert all(text in screen for text in ("▸ web.2", "K kill web.2", "─ n7 ─", "─ Services <2> ─"))
        assert "web.2 has been running on n2" in await press(app, pilot, "e")
        await press(app, pilot, "escape", "K")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "web.2")]
        await click_on(app, pilot, "ticker.1")
        await press(app, pilot, "l")
        assert [cluster.tasks[task].name for _, task in cluster.followed] == ["ticker.1"]

    ui(scene, size=(100, 30))


@pytest.mark.slow
def test_no_key_acts_on_the_node_when_its_selected_task_is_gone(ui) -> None:
    async def scene(app, cluster, pilot):
        await press(app, pilot, "right", "down")
        task = attrs.evolve(cluster.tasks[app.main_screen.target.id], desired_state=TaskState.SHUTDOWN)
        cluster.change(task, TaskState.SHUTDOWN)
        cluster.emit_records()
        await settle(app, pilot)
        await press(app, pilot, "K")
        assert cluster.ran == []
        assert "K kill n2" in await press(app, pilot, "up")

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize(("managers", "key"), [(5, "down"), (9, "right")])
def test_the_tasks_of_a_line_or_table_and_waiting_ones_can_be_selected(managers, key) -> None:
    async def scene(app, cluster, pilot):
        cluster.place("web", 6, "", cluster.now, TaskState.PENDING)
        cluster.emit_records()
        await lines_after(app, cluster, pilot)
        assert "▸ web.6 no node has been chosen yet" in await press(app, pilot, "end", key, key, key)
        for name in ("ticker.1", "web.6"):
            await click_on(app, pilot, name)
            assert app.main_screen.target.name == name

    on_cluster(scene, managers, 2)


@pytest.mark.slow
def test_the_task_list_opens_at_the_latest_change_or_the_selected_service(ui) -> None:
    async def scene(app, cluster, pilot):
        for slot in (1, 1, 2, 2, 3, 3):
            cluster.place("web", slot, f"n{slot}", cluster.now, TaskState.FAILED)
        cluster.apply_command("kill", "n4")
        await settle(app, pilot)
        screen = await press(app, pilot, "3")
        assert re.search(r"▸web.4 .* from n4: n4 went down", screen)
        assert len(re.findall(r"web\.\d +n\d +● running", screen)) == 5
        await press(app, pilot, "a")
        past = [task.past for task in app.main_screen.task_list.tasks]
        assert past == sorted(past)
        assert sum(past) >= 6
        assert "▸flaky.1" in await press(app, pilot, "2", "down", "3")

    ui(scene, size=(120, 35))
