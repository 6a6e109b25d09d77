"""The services layout as a screen for a Procfile: the selection, its output, and the keys that act on both."""

import attrs
import pytest

from swarmtui.console.keys.commands import KeyTarget
from swarmtui.console.keys.table import KEY_BY_ID
from swarmtui.console.model.exit_marks import ExitMark, marks_of
from swarmtui.console.model.observations import EventSeen, NodeLost, TaskUsage, UsageSeen
from swarmtui.console.model.output_buffer import OUTPUT_LINES_MAX, OutputBuffer
from swarmtui.console.model.services import Override, ServiceState
from swarmtui.console.panes.bars.key_labels import key_label
from swarmtui.console.panes.services.program_list import state_text
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.objects.events import Event
from swarmtui.objects.states import TaskState
from swarmtui.util.durations import clock_text
from swarmtui.wire.host_calls import Power
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.console.support.driver import press, wait_for_text


def followed(cluster) -> set[str]:
    return {cluster.tasks[task].service_name for _, task in cluster.followed}


def crash(cluster, service: str) -> None:
    task = next(task for task in cluster.tasks.values() if task.service_name == service)
    cluster.change(task, TaskState.FAILED, "task: non-zero exit (1): KeyError", exit_code=1)
    cluster.emit_records()


@pytest.mark.slow
def test_the_output_follows_the_selection_under_a_row_for_all_services(ui):
    async def scene(app, cluster, pilot):
        assert "▸   all services" in await press(app, pilot, "v")
        assert followed(cluster) == {"agent", "flaky", "ticker", "web"}
        assert "Output: flaky" in await press(app, pilot, "down", "down")
        assert followed(cluster) == {"flaky"}
        app.run_typed_command(["logs", "web"])
        assert "Output: web" in await press(app, pilot)
        assert "Output: flaky" in await press(app, pilot, "2")
        assert "Output: all services" in await press(app, pilot, "home", "R")
        assert not cluster.ran

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize(("keys", "selected"), [((), "flaky"), (("down",), "agent"), (("l",), None)])
def test_a_crash_is_selected_unless_the_user_is_busy_with_something_else(ui, keys, selected):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "v")
        await press(app, pilot, *keys)
        crash(cluster, "flaky")
        await press(app, pilot)
        crash(cluster, "ticker")  # the next R must not hit another service than the one that the user saw
        screen = await press(app, pilot)
        assert getattr(app.main_screen.service_list.chosen(), "name", None) == selected
        if selected == "flaky":
            assert "R restart flaky" in screen
            assert "── exited with code 1" in screen
            assert "Output: all services" in await press(app, pilot, "home")

    ui(scene)


def test_a_crash_is_selected_if_the_services_have_appeared_one_by_one(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "v")
        view = app.view()
        only_first = attrs.evolve(view.snapshot, services=view.snapshot.services[:1])
        app.main_screen.show(attrs.evolve(view, snapshot=only_first))
        assert "Output: agent" in await press(app, pilot)
        crash(cluster, "flaky")
        assert "Output: flaky" in await press(app, pilot)

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize("keys", [["v", "down"], ["2", "0"]], ids=["services layout", "Raft layout"])
def test_healthy_services_do_not_hide_one_with_a_problem(ui, keys):
    async def scene(app, cluster, pilot):
        await press(app, pilot, *keys)
        view = app.view()
        good = view.snapshot.service("agent")
        healthy = [good, *(attrs.evolve(good, id=str(number)) for number in range(40))]
        short = attrs.evolve(view.snapshot.service("ticker"), running=0)
        failing = attrs.evolve(view.snapshot.service("web"), trouble=Trouble("web", TroubleKind.FAILED, "why", ""))
        snapshot = attrs.evolve(view.snapshot, services=(*healthy, short, failing))
        pane = app.main_screen.service_list
        pane.draw(attrs.evolve(view, snapshot=snapshot), *pane.size)
        assert pane.top == 0
        assert pane.services[:2] == [failing, short]
        assert pane.chosen() == good

    ui(scene, (120, 36))


@pytest.mark.slow
@pytest.mark.parametrize("keys", ["right down", "3 down down", "v down", "2 down f"])
def test_escape_clears_the_outputs_filter_and_then_leads_back(ui, keys):
    async def scene(app, cluster, pilot):
        screen = app.main_screen

        def place():
            return screen.current_pane, screen.target, [pane.region for pane in screen.panes.values()]

        await press(app, pilot, *keys.split())
        before = place()
        assert "esc back" in await press(app, pilot, "l", "a", "slash", "x", "enter", "escape")
        assert screen.current_pane is screen.output_view
        await press(app, pilot, "escape")
        assert place() == before
        assert "esc back" not in await press(app, pilot, "4")

    ui(scene)


@pytest.mark.slow
def test_the_output_is_paged_and_cleared_from_the_list(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "v", "down", "down")
        cluster.print_lines(*(f"line {number}." for number in range(100)))
        await wait_for_text(app, pilot, "line 99.")
        screen = await press(app, pilot, "pageup")
        assert "line 70." in screen
        assert "line 99." not in screen
        assert "line 99." in await press(app, pilot, "G")
        assert "line 99." not in await press(app, pilot, "z")
        await press(app, pilot, "up")
        screen = await press(app, pilot, "down")
        assert "Output: flaky" in screen
        assert "GET /" not in screen

    ui(scene)


def test_standard_error_is_not_drawn_as_a_failure(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "v", "end")
        output = app.main_screen.output_view
        position = next(at for at, (row, _) in enumerate(output._wrapped.rows) if row.error)
        assert not {"error", "bad"} & {ink for _, ink in output.row(position, 80)}

    ui(scene)


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({}, None),
        ({"state": TaskState.COMPLETE, "exit_code": 0}, "exited with code 0"),
        ({"state": TaskState.FAILED, "exit_code": 3}, "exited with code 3"),
        ({"state": TaskState.FAILED, "error": "unhealthy"}, "failed: unhealthy"),
        ({"state": TaskState.REJECTED, "error": "no such file"}, "could not start: no such file"),
        ({"state": TaskState.SHUTDOWN}, "stopped"),
        ({"override": Override.LOST, "node": "n3"}, "lost with n3"),
    ],
)
def test_every_end_of_a_task_has_a_mark(observed, changes, text):
    task = attrs.evolve(observed.snapshot().tasks[0], **changes)
    assert [mark.text for mark in marks_of([task])] == ([text] if text else [])


def test_a_loss_at_an_unknown_time_shows_no_time(observed):
    task = attrs.evolve(observed.snapshot().tasks[0], override=Override.LOST, since=0.0)
    assert [mark.has_time for mark in marks_of([task])] == [False]


def test_a_restart_is_marked_above_the_first_line_of_the_new_task(observed):
    old = attrs.evolve(observed.snapshot().tasks[0], state=TaskState.FAILED, exit_code=1, since=2.0, past=True)
    new = attrs.evolve(old, id="new", state=TaskState.RUNNING, exit_code=None, since=5.0, started_at=5.0, past=False)
    book = OutputBuffer()
    for mark in marks_of([new, old]) * 2:
        book.add_mark(mark)
    book.add(OutputLines("new", (OutputLine(4.0, "stdout", "hello"), OutputLine(4.5, "stdout", "again"))))
    book.add(OutputLines(old.id, (OutputLine(1.0, "stdout", "bye"),)))
    assert [row.text for row in book.rows] == ["bye", "exited with code 1", "restarted", "hello", "again"]


def test_a_task_that_starts_before_the_old_one_stops_is_not_marked_as_restarted(observed):
    old = attrs.evolve(observed.snapshot().tasks[0], state=TaskState.RUNNING, since=1.0)
    new = attrs.evolve(old, id="new", since=5.0, started_at=5.0)
    before, after = (attrs.evolve(old, state=TaskState.SHUTDOWN, since=time) for time in (4.0, 9.0))
    texts = [marks_of([new, one])[0].text for one in (old, after, before)]
    assert texts == ["started as a replacement", "started as a replacement", "restarted"]


def test_cleared_lines_and_marks_stay_away_when_they_are_read_again():
    book, old = OutputBuffer(), OutputLine(1.0, "stdout", "old")
    for lines in ((old,), (old, OutputLine(3.0, "stdout", "new"))):
        book.clear()
        book.reset("web")
        book.set_label("a", "web", 0)
        book.add_mark(ExitMark("a", 2.0, "stopped", "quiet"))
        book.add(OutputLines("a", lines))
    assert [row.text for row in book.rows] == ["new"]


@pytest.mark.parametrize(("is_closed", "text"), [(None, "running"), (True, "running"), (False, ":5000")])
def test_a_procfile_port_is_shown_only_if_something_listens_on_it(observed, is_closed, text):
    service = attrs.evolve(observed.snapshot().service("ticker"), ports=":5000", is_port_assigned=True)
    (task,) = observed.snapshot().tasks_by_service["ticker"]
    if is_closed is not None:
        observed.cluster.emit(UsageSeen((TaskUsage(task.id, 0.0, 0, is_closed),)))
    assert state_text(service, observed.snapshot()) == text


@pytest.mark.parametrize("power", [Power.KILLED, Power.PAUSED])
def test_a_service_whose_only_task_is_on_a_broken_node_is_not_starting(observed, power):
    (task,) = observed.snapshot().tasks_by_service["ticker"]
    observed.cluster.nodes[task.node].power = power
    observed.cluster.emit_host_report()
    snapshot = observed.snapshot()
    assert state_text(snapshot.service("ticker"), snapshot) == "0/1"


def test_a_service_is_not_stopping_while_its_replaced_task_is_unreachable(observed):
    observed.cluster.apply_command("pause", "n4")
    observed.cluster.step(4.0)
    observed.cluster.count_down("n4")
    assert state_text(observed.snapshot().service("web"), observed.snapshot()) == "5/5"
    observed.cluster.apply_command("heal")
    assert state_text(observed.snapshot().service("web"), observed.snapshot()) == "stopping"


@pytest.mark.slow
def test_a_restart_has_the_time_of_the_start_or_none(ui):
    async def scene(app, cluster, pilot):
        lost, ended = (task for task in cluster.tasks.values() if task.name in ("web.2", "web.3"))
        for task in (lost, ended):
            cluster.tasks[task.id] = attrs.evolve(task, restarts=1)
        cluster.step(30)
        cluster.change(cluster.tasks[ended.id], TaskState.FAILED, exit_code=1)
        cluster.apply_command("kill", app.state.live_snapshot().task(lost.id).node)
        await press(app, pilot, "v")
        output, started = app.main_screen.output_view, clock_text(lost.status.timestamp, cluster.now, utc=app.state.utc)
        rows = [output.row_fields(position) for position in range(output.count)]
        times = {label.partition("@")[0]: time.strip() for time, label, text in rows[::-1] if text == "restarted"}
        assert (times[lost.name], times[ended.name]) == (started, "")

    ui(scene)


@pytest.mark.slow
def test_the_notice_hides_a_banner_that_is_older_than_a_crash(ui):
    async def scene(app, cluster, pilot):
        data = {"signal": "resume", "task": "web.1"}
        cluster.emit(EventSeen(Event(cluster.now, "n1", 1, "fault", "", object="task0008", data=data)))
        assert "web.1 resumed" in await press(app, pilot, "v")
        cluster.step(5)
        crash(cluster, "flaky")
        assert "web.1 resumed" not in await press(app, pilot)

    ui(scene)


def test_the_line_about_a_killed_task_goes_when_the_task_is_started_again(ui):
    async def scene(app, cluster, pilot):
        data = {"signal": "kill", "task": "ticker.1"}
        cluster.emit(EventSeen(Event(cluster.now, "n1", 1, "fault", "", object="task0013", data=data)))
        cluster.step(5)
        assert "ticker.1 killed" in await press(app, pilot, "v")
        cluster.place("ticker", 1, "n1", cluster.now)
        cluster.emit_records()
        assert "ticker.1 killed" not in await press(app, pilot)

    ui(scene)


@pytest.mark.slow
def test_a_full_output_says_where_the_older_lines_are(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "v", "down", "down", "l")
        assert "swarmtui logs" not in await press(app, pilot, "home")
        cluster.print_lines("needle", *map(str, range(OUTPUT_LINES_MAX)))
        await press(app, pilot, "G")
        await wait_for_text(app, pilot, "2999")
        assert "older: swarmtui logs" in await press(app, pilot, "home")
        assert "older: swarmtui logs" in await press(app, pilot, "slash", *"needle", "enter")

    ui(scene)


@pytest.mark.slow
def test_after_down_the_key_bar_offers_to_start_the_cluster(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "v", "down")
        cluster.event("host", "host", "shutting down", what="shutdown")
        for name in cluster.nodes:
            cluster.emit(NodeLost(name, "connection refused", refused=True))
        key_bar = (await press(app, pilot)).splitlines()[-1]
        assert key_bar.startswith(" U start the cluster ")
        assert " R " not in key_bar

    ui(scene)


def test_a_partition_is_not_offered_for_a_service_without_a_task(observed):
    snapshot, target = observed.snapshot(), KeyTarget("service", "ticker")
    for running, label in ((1, "partition"), (0, "")):
        services = (attrs.evolve(snapshot.service("ticker"), running=running),)
        assert key_label(KEY_BY_ID["node.partition"], target, attrs.evolve(snapshot, services=services)) == label


def test_the_list_counts_the_failing_services_that_are_out_of_sight(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, "v")
        view, pane = app.view(), app.main_screen.service_list
        good, trouble = view.snapshot.service("ticker"), Trouble("ticker", TroubleKind.FAILED, "why", "")
        services = (attrs.evolve(good, trouble=trouble, state=ServiceState.IN_TROUBLE),) * pane.window
        pane.count = pane.load(attrs.evolve(view, snapshot=attrs.evolve(view.snapshot, services=services)))
        assert pane.title_detail()[0] == (" ✗ 1 more ", "bad")

    ui(scene)


def test_the_log_counts_the_managers_that_do_not_fit(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot)
        for height, count in ((6, 1), (8, 0)):
            lines = app.main_screen.log_grid.draw(app.view(), 60, height)
            assert [text for text, _ in lines[-1] if "more manager" in text] == [" 2 more managers "] * count

    ui(scene)


def test_a_task_that_has_ended_is_not_offered_to_be_killed(observed):
    crash(observed.cluster, "ticker")
    (task,) = observed.snapshot().tasks_by_service["ticker"]
    assert key_label(KEY_BY_ID["target.kill"], KeyTarget("task", task.name, task.id), observed.snapshot()) == ""
