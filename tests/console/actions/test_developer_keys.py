"""Tests the services layout, the output pane, the keys for services, custom keys and result messages."""

import asyncio
import re

import attrs
import pytest

from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.console.actions import programs
from swarmtui.console.actions.dispatch import merge_one_word_lines
from swarmtui.console.actions.up_arguments import with_up_arguments
from swarmtui.console.help_text import help_lines
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.keys.table import ALIASES, KEYS
from swarmtui.console.keys.user_keys import parse_custom_keys
from swarmtui.console.layouts import ScreenLayout, initial_layout
from swarmtui.console.model.cluster_snapshot import Banner
from swarmtui.console.model.observations import TaskUsage, UsageSeen
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.interpreter.answer import Answer
from swarmtui.interpreter.grammar import parse
from swarmtui.objects.image_label import image_label
from swarmtui.objects.specs import ContainerSpec, Runtime, TaskSpec
from swarmtui.objects.states import TaskState
from swarmtui.objects.versions import version_label
from tests.console.support.driver import until, wait_for_text
from tests.console.support.fake_nodes import fake_manifest


@pytest.mark.slow
def test_services_are_read_scaled_and_rolled_back_in_their_layout(ui, tmp_path):
    async def scene(app, cluster, pilot):
        web = [task for task in cluster.tasks.values() if task.service_name == "web"]
        cluster.emit(UsageSeen(tuple(TaskUsage(task.id, 3.0, 20 * 2**20) for task in web)))
        await pilot.press("v", "end")
        screen = await wait_for_text(app, pilot, "Output: web")
        assert re.search(r"▸ ● web +:8080 ×5 +15% 100 MB", screen)
        await pilot.press("f")
        screen = await wait_for_text(app, pilot, "127.0.0.1:8080")
        row = next(line for line in screen.splitlines() if "127.0.0.1:8080" in line)
        assert row.split()[1:7] == ["web", "5/5", "15%", "100", "MB", "0"]
        assert {task for _, task in cluster.followed} == {task.id for task in web}
        await pilot.press("f", "3")
        await wait_for_text(app, pilot, "web.1")
        await pilot.press("2")
        cluster.answers["service rollback web"] = Answer(0, ("web",))
        await pilot.press("N", "3", "enter")
        await wait_for_text(app, pilot, "web=3 done")
        await pilot.press("B")
        lines = (await wait_for_text(app, pilot, "web rolled back")).splitlines()
        assert cluster.ran == [("service", "scale", "web=3"), ("service", "rollback", "web")]
        assert "web rolled back" in lines[-2]  # above the keys
        cluster.change(web[1], TaskState.FAILED, "task: non-zero exit (1): KeyError")
        cluster.emit_records()
        await pilot.press("p")
        assert [task for _, task in cluster.followed] == [web[1].id]
        app.run_typed_command(["logs", "flaky", "ticker"])
        assert {cluster.tasks[task].service_name for _, task in cluster.followed} == {"flaky", "ticker"}

    ui(scene, (120, 35), toasts=True, directory=tmp_path)
    assert initial_layout(fake_manifest(), tmp_path) is ScreenLayout.SERVICES
    assert initial_layout(fake_manifest(), tmp_path / "another") is ScreenLayout.RAFT
    assert initial_layout(attrs.evolve(fake_manifest(), cluster_file="Procfile"), None) is ScreenLayout.SERVICES


def test_a_crashed_program_is_started_from_its_last_output_which_then_follows_it(ui):
    async def scene(app, cluster, pilot):
        flaky = next(task for task in cluster.tasks.values() if task.service_name == "flaky")
        cluster.change(flaky, TaskState.FAILED, "task: non-zero exit (1): KeyError")
        cluster.emit_records()
        app.run_typed_command(["logs", "flaky"])
        await pilot.press("p", "K")
        await wait_for_text(app, pilot, "flaky.1 has exited: R starts it")
        await pilot.press("R")
        await app.workers.wait_for_complete()
        assert cluster.ran == [("start", "flaky")]
        assert app.state.output_follower.target.kind == "service"

    ui(scene, toasts=True)


@pytest.mark.slow
def test_output_wraps_and_keeps_its_position_when_not_following(ui):
    async def scene(app, cluster, pilot):
        await pilot.press("4", "f")
        assert "LEADER" not in await wait_for_text(app, pilot, "GET / 200")
        cluster.print_lines("x" * 100 + "END")
        await wait_for_text(app, pilot, "END")
        await pilot.press("w", "s")
        before = await wait_for_text(app, pilot, "xx…")
        cluster.print_lines(*["more"] * 2950)  # the oldest lines are dropped
        assert (await wait_for_text(app, pilot, "2,950 newer")).splitlines()[4:] == before.splitlines()[4:]
        await pilot.press("end", "escape")
        assert "more" in await wait_for_text(app, pilot, "LEADER")

    ui(scene)


def test_a_fault_keeps_the_layout_and_fades_the_log_of_the_dead_node(ui):
    async def scene(app, cluster, pilot):
        def is_faded():
            return any("-faded" in ink for line in app.main_screen.log_grid._lines for _, ink in line)

        await wait_for_text(app, pilot, "[7] [7]")
        before = [widget.region for widget in app.main_screen.query(LineWidget)]
        assert not is_faded()
        cluster.apply_command("kill", "n1")
        await wait_for_text(app, pilot, "killed")
        assert [widget.region for widget in app.main_screen.query(LineWidget)] == before
        assert is_faded()

    ui(scene)


def test_the_up_arrow_selects_the_newest_event_before_the_pane_is_drawn(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1")
        app.action_show_pane(5)
        app.main_screen.action_move(-1)
        assert app.main_screen.event_stream.selected_event == app.state.model.events.events[-1]

    ui(scene)


def test_custom_keys_replace_built_in_ones(ui, tmp_path):
    (tmp_path / "config/swarmtui").mkdir(parents=True)
    (tmp_path / "config/swarmtui/keys.toml").write_text(
        'K = ""\nP = ""\n"!" = "node.drain"\n'
        'F8 = { command = "ps $NODE", label = "mine" }\nx = { command = "ps $SERVICE" }'
    )

    async def scene(app, cluster, pilot):
        await pilot.press("K", "x", "!", "f8")
        await app.workers.wait_for_complete()
        screen = await wait_for_text(app, pilot, "F8 mine")
        assert cluster.ran == [("drain", "n1"), ("ps", "n1")]
        assert "K kill" not in screen
        assert "! activate" in screen

    ui(scene)


def test_dialogs_and_messages_name_the_keys_as_they_are_bound(ui, tmp_path):
    (tmp_path / "config/swarmtui").mkdir(parents=True)
    (tmp_path / "config/swarmtui/keys.toml").write_text('R = "view.why"\n"ctrl+r" = "target.restart"\nu = ""\nm = ""')

    async def scene(app, cluster, pilot):
        def undo(*words, typed):
            return app.dispatcher._question(Invocation(words), typed, is_open=True).undo

        assert undo("kill", "n3", typed=False) == "ctrl+r starts it again with its data"
        assert undo("kill", "n3", typed=True) == "start"
        app.action_record(str(tmp_path / "recording"))
        await until(
            app,
            pilot,
            lambda: any(n.message.endswith("recording; :record stops recording") for n in app._notifications),
        )

    ui(scene)


def test_panes_and_the_help_name_the_keys_as_they_are_bound(ui, tmp_path):
    (tmp_path / "config/swarmtui").mkdir(parents=True)
    bindings = 'y = "text.copy"\nY = "pace.slower"\nZ = "view.hold"\nU = ""'
    (tmp_path / "config/swarmtui/keys.toml").write_text(bindings)

    async def scene(app, cluster, pilot):
        assert app.main_screen.service_list.empty_text() == "no services   :service create adds one"
        assert "HISTORY (Z returns to the live view)" in help_lines(read_only=False, custom_keys=app.custom_keys)
        await pilot.press("3", "x")
        await wait_for_text(app, pilot, "y copies the selection")
        await pilot.press("plus")
        await until(
            app, pilot, lambda: "already at full speed; Y slows down" in [n.message for n in app._notifications]
        )

    ui(scene)


def test_only_a_fault_after_the_console_opened_clears_the_report_of_invalid_bindings(ui, tmp_path):
    (tmp_path / "config/swarmtui").mkdir(parents=True)
    (tmp_path / "config/swarmtui/keys.toml").write_text('Z = "view.ful"')

    async def scene(app, cluster, pilot):
        view = app.view()
        for since, is_kept in ((cluster.now - 60, True), (cluster.now, False)):
            banner = Banner(("n1 killed",), settled=True, ink="good", since=since)
            app.main_screen._clear_stale_notifications(
                attrs.evolve(view, snapshot=attrs.evolve(view.snapshot, banner=banner))
            )
            assert any("view.ful" in one.message for one in app._notifications) == is_kept

    ui(scene)


@pytest.mark.parametrize(
    ("entry", "problem"),
    [
        ('x = "target.kil"', "target.kill"),
        ('hyper = "target.kill"', "invalid key 'hyper'"),
        ('"ctrl+h" = ""', "most terminals send backspace for ctrl+h"),
        ('return = ""', "send enter"),
        ('"<any>" = ""', "invalid key"),
        ('":" = ""', "cannot be rebound"),
        ("x = 3", "line 2: invalid binding for x: expected an action name"),
        ('x = { command = "a", shell = "b" }', "invalid binding for x"),
        ('x = { command = "ps $SERVIC" }', "unknown variable $SERVIC"),
        ('x = { command = "ps \'" }', "No closing quotation"),
    ],
)
def test_an_invalid_binding_is_reported_and_the_others_are_kept(entry, problem):
    keys, (said,) = parse_custom_keys(f'd = "view.detail"\n{entry}')
    assert [key.key for key in keys] == ["d"]
    assert problem in said


def test_redeploying_uses_the_project_arguments_of_the_first_up():
    first = parse(["up", "--env-file", "test.env", "--profile", "debug", "--reset", "web", "web"])
    options = UpOptions.from_arguments(first.arguments)
    assert options.selection_arguments == ("--env-file=test.env", "--profile=debug", "web")


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("up", "up --env-file=test.env --profile=debug --no-deps web"),
        ("up --build", "up --env-file=test.env --profile=debug --no-deps web --build"),
        ("up db", "up --env-file=test.env --profile=debug db"),
        ("up --env-file a.env -f a.yaml", "up --profile=debug --env-file a.env -f a.yaml"),
        ("run db migrate --profile x", "run --env-file=test.env --profile=debug db migrate --profile x"),
        ("up --help", "up --help"),
        ("up --wrong", "up --wrong"),
    ],
)
def test_a_typed_command_gets_the_project_arguments_that_it_lacks(line, expected):
    first = ("--env-file=test.env", "--profile=debug", "--no-deps", "web")
    assert with_up_arguments(tuple(line.split()), first) == tuple(expected.split())


def test_no_key_or_alias_is_bound_twice():
    keys = [*(key.key for key in KEYS), *ALIASES]
    assert len(set(keys)) == len(keys)


@pytest.mark.parametrize(
    ("words", "lines", "said"),
    [
        ("kv get ticker", ["91"], ["ticker is 91"]),
        ("kv put a b", ["91"], ["written as version 91"]),
        ("service rm web api", ["web", "api"], ["web, api removed"]),
        ("timeout n2 n3", ["n2", "n3"], ["n2, n3 timed out"]),
        ("service ls -q", ["a", "b"], ["a", "b"]),
        ("kill --help", ["Options:"], ["Options:"]),
    ],
)
def test_bare_command_output_becomes_a_sentence(words, lines, said):
    assert merge_one_word_lines(words.split(), lines) == said


def test_a_version_is_named_by_its_settings_and_its_tag():
    spec = TaskSpec(ContainerSpec(image="localhost:5000/web:1.27"), runtime=Runtime.CONTAINER)
    assert version_label(spec).startswith("1.27 ")
    assert version_label(attrs.evolve(spec, force_update=3)) == version_label(spec)
    process = TaskSpec(ContainerSpec(args=("python", "web.py")))
    shown_by_ps = image_label(process)
    labelled = TaskSpec(attrs.evolve(process.container_spec, image=shown_by_ps))
    assert shown_by_ps == f"python:{version_label(labelled)}"
    assert version_label(TaskSpec(ContainerSpec(args=("a",)))) != version_label(TaskSpec(ContainerSpec(args=("b",))))


def test_without_a_desktop_no_browser_is_started(monkeypatch):
    monkeypatch.setattr(programs, "IS_MACOS", False)
    for name in ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY"):
        monkeypatch.delenv(name, raising=False)
    assert not asyncio.run(programs.open_in_browser("about:blank"))


@pytest.mark.slow
@pytest.mark.parametrize(("key", "hint"), [("h", "H heals all faults"), ("r", "R restarts it")])
def test_a_lower_case_key_only_says_to_hold_shift(ui, key, hint):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1")
        app.paint()
        await pilot.press(key)
        await pilot.pause()
        (note,) = app._notifications
        assert note.message == f"{hint}: keys that change something are upper case, so hold Shift"
        assert not cluster.ran

    ui(scene)
